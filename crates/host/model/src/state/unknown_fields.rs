//! Preserves the fields that a later version has added to the state record, or to the record of a subject.
//!
//! In memory, the unknown fields are stored as one extra state entry (a mark), so they survive every copy and merge of a record.
//! Serialization writes them back to their original place.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::marks::CHAIN;
use super::{Head, SubjectRecord};

/// Implements `Serialize` and `Deserialize` for a record type so that unknown fields are preserved. The implementations wrap the functions
/// that `#[serde(remote = "Self")]` generates.
macro_rules! preserve_unknown_fields {
    ($record:ty, $derived:literal, $mark:literal) => {
        impl<'de> Deserialize<'de> for $record {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                #[derive(Deserialize)]
                struct Fields {
                    #[serde(flatten, with = $derived)]
                    known: $record,
                    #[serde(flatten)]
                    unknown: Map<String, Value>,
                }
                let Fields { mut known, unknown } = Fields::deserialize(deserializer)?;
                if let Some(carrier) = known.carrier_mut().filter(|_| !unknown.is_empty()) {
                    carrier.state.insert($mark.to_owned(), unknown.into());
                }
                Ok(known)
            }
        }

        impl Serialize for $record {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                #[derive(Serialize)]
                struct Fields<'a> {
                    #[serde(flatten, with = $derived)]
                    known: &'a $record,
                    #[serde(flatten)]
                    unknown: Option<&'a Value>,
                }
                let mut known = Cow::Borrowed(self);
                let unknown = self.carrier().and_then(|carrier| carrier.state.get($mark));
                if let Some(carrier) = unknown.and_then(|_| known.to_mut().carrier_mut()) {
                    carrier.state.remove($mark);
                }
                let known = &known;
                Fields { known, unknown }.serialize(serializer)
            }
        }
    };
}

preserve_unknown_fields!(Head, "Head", "chain.dev/unknown-state-fields");
preserve_unknown_fields!(SubjectRecord, "SubjectRecord", "chain.dev/unknown-fields");

/// Gives access to the `SubjectRecord` whose `state` map stores the unknown fields. A `Head` uses the record of the subject `chain`.
trait Carrier {
    fn carrier(&self) -> Option<&SubjectRecord>;
    fn carrier_mut(&mut self) -> Option<&mut SubjectRecord>;
}

impl Carrier for Head {
    fn carrier(&self) -> Option<&SubjectRecord> {
        self.subjects.get(CHAIN)
    }

    fn carrier_mut(&mut self) -> Option<&mut SubjectRecord> {
        self.subjects.get_mut(CHAIN)
    }
}

impl Carrier for SubjectRecord {
    fn carrier(&self) -> Option<&SubjectRecord> {
        Some(self)
    }

    fn carrier_mut(&mut self) -> Option<&mut SubjectRecord> {
        Some(self)
    }
}

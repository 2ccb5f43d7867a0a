//! The serde deserializer for nodes. It is lenient where the meaning is unambiguous. Its errors include the position, and use the
//! file's names instead of the Rust type's names.
//!
//! - A single value is accepted for a list, and a list of one item for a single value.
//! - A word is accepted for a map with the key `name`.
//! - A list of `{name, value}` pairs is accepted for a map with arbitrary keys.
//! - Numbers and booleans may be quoted, and strings may be unquoted.

mod access;
mod error;
mod scalar;

use std::fmt;
use std::marker::PhantomData;
use std::rc::Rc;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{
    Deserialize, DeserializeOwned, Deserializer, Error, MapAccess, SeqAccess, Visitor,
};

use self::access::{Entries, Items, LocatedNode, Variant};
pub use self::error::DeserializeError;
use crate::{Entry, Kind, Node};

impl Node {
    /// Deserializes the node into a type.
    ///
    /// In a [`serde_json::Value`], scalars get their YAML 1.2 types. Long hex numbers remain strings, because they are addresses or
    /// keys.
    ///
    /// Fails at the first value that does not match the type, and reports its position.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, DeserializeError> {
        T::deserialize(LocatedNode::root(self))
    }
}

/// A special newtype name. [`CountOrList`] passes it to this deserializer to request a value that is either a number or a list.
const COUNT_OR_LIST: &str = "$count-or-list";

/// Either a count of entries, such as `3`, or a list of entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CountOrList<T> {
    /// The number of entries.
    Count(u64),
    /// The explicit entries.
    List(Vec<T>),
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for CountOrList<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_newtype_struct(COUNT_OR_LIST, CountOrListVisitor(PhantomData))
    }
}

struct CountOrListVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for CountOrListVisitor<T> {
    type Value = CountOrList<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number or a list")
    }

    /// Handles other deserializers, which do not recognize [`COUNT_OR_LIST`].
    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_any(self)
    }

    fn visit_u64<E: Error>(self, count: u64) -> Result<Self::Value, E> {
        Ok(CountOrList::Count(count))
    }

    fn visit_i64<E: Error>(self, count: i64) -> Result<Self::Value, E> {
        let count = u64::try_from(count);
        count
            .map(CountOrList::Count)
            .map_err(|_| E::custom("expected a number that is not negative"))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(CountOrList::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        let one = T::deserialize(MapAccessDeserializer::new(map))?;
        Ok(CountOrList::List(vec![one]))
    }
}

/// Reads a list such as Kubernetes' `[{name: A, value: b}]` as the entries of a map.
fn named_values(node: &Node) -> Option<Vec<Entry>> {
    let items = match &node.kind {
        Kind::List(items) if !items.is_empty() => items,
        _ => return None,
    };
    let entries = items.iter().map(|item| {
        let name = item.get("name").or_else(|| item.get("key"))?;
        let value = match item.entries().len() {
            // The entry has a `name` but no `value`. Use an empty string as the value, as Kubernetes does.
            1 => Node {
                kind: Kind::Scalar {
                    text: String::new(),
                    plain: false,
                },
                ..name.clone()
            },
            2 => item.get("value")?.clone(),
            _ => return None,
        };
        Some(Entry {
            key: name.text()?.to_owned(),
            mark: item.mark,
            value: Rc::new(value),
        })
    });
    entries.collect()
}

/// Generates the integer methods, with error messages that state the allowed range.
macro_rules! numbers {
    ($($method:ident $visit:ident $number:ty;)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
            let here = self.single();
            match here.text().and_then(scalar::integer).map(<$number>::try_from) {
                Some(Ok(number)) => visitor.$visit(number),
                _ => {
                    let wanted = match (<$number>::MIN, size_of::<$number>()) {
                        (0, 1 | 2) => format!("a number from 0 to {}", <$number>::MAX),
                        (0, _) => "a whole number of 0 or more".to_owned(),
                        _ => "a whole number".to_owned(),
                    };
                    Err(here.expected(&wanted))
                }
            }
        })*
    };
}

/// Generates methods that forward to `deserialize_any`, for types that have no YAML notation.
macro_rules! as_any {
    ($($method:ident)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
            self.deserialize_any(visitor)
        })*
    };
}

impl<'de> Deserializer<'de> for LocatedNode<'_, '_> {
    type Error = DeserializeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        self.refuse_tag()?;
        let read = match &self.node.kind {
            Kind::List(items) => visitor.visit_seq(Items::new(items, &self)),
            Kind::Map(entries) => visitor.visit_map(Entries::new(entries, &self)),
            Kind::Scalar { text, plain: false } => visitor.visit_str(text),
            Kind::Scalar { text, .. } => scalar::visit(text, visitor),
        };
        read.map_err(|fault: DeserializeError| fault.at(&self))
    }

    numbers! {
        deserialize_u8 visit_u8 u8;
        deserialize_u16 visit_u16 u16;
        deserialize_u32 visit_u32 u32;
        deserialize_u64 visit_u64 u64;
        deserialize_i8 visit_i8 i8;
        deserialize_i16 visit_i16 i16;
        deserialize_i32 visit_i32 i32;
        deserialize_i64 visit_i64 i64;
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        let here = self.single();
        match here.text().and_then(scalar::float) {
            Some(number) => visitor.visit_f64(number),
            None => Err(here.expected("a number")),
        }
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        self.deserialize_f64(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        let here = self.single();
        let quoted = |text: &str| match text {
            "true" => Some(true),
            "false" => Some(false),
            _ => None,
        };
        let said = here.node.boolean();
        match said.or_else(|| here.text().and_then(quoted)) {
            Some(value) => visitor.visit_bool(value),
            None => Err(here.expected("`true` or `false`")),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        let here = self.single();
        here.refuse_tag()?;
        match &here.node.kind {
            Kind::Scalar { text, .. } => {
                let read = visitor.visit_str(text);
                read.map_err(|fault: DeserializeError| fault.at(&here))
            }
            _ => Err(here.expected("text")),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_identifier<V: Visitor<'de>>(
        self,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        if self.node.is_null() {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        if name != COUNT_OR_LIST {
            return visitor.visit_newtype_struct(self);
        }
        match self.text().and_then(scalar::integer) {
            Some(number) => match u64::try_from(number) {
                Ok(count) => visitor.visit_u64(count),
                Err(_) => Err(self.expected("a number that is not negative, or a list")),
            },
            None => self.deserialize_seq(visitor),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        self.refuse_tag()?;
        let read = match &self.node.kind {
            Kind::List(items) => visitor.visit_seq(Items::new(items, &self)),
            _ if self.node.is_null() => visitor.visit_seq(Items::new(&[], &self)),
            _ => visitor.visit_seq(Items::only(&self)),
        };
        read.map_err(|fault: DeserializeError| fault.at(&self))
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DeserializeError> {
        let Some(entries) = named_values(self.node) else {
            return self.deserialize_struct("", &[], visitor);
        };
        self.refuse_tag()?;
        let read = visitor.visit_map(Entries::new(&entries, &self));
        read.map_err(|fault: DeserializeError| fault.at(&self))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        let here = self.single();
        here.refuse_tag()?;
        let read = match &here.node.kind {
            Kind::Map(entries) => visitor.visit_map(Entries::new(entries, &here)),
            _ if here.node.is_null() => visitor.visit_map(Entries::new(&[], &here)),
            Kind::Scalar { .. } if fields.contains(&"name") => {
                let name = Entry {
                    key: "name".to_owned(),
                    mark: here.mark,
                    value: Rc::new(here.node.clone()),
                };
                visitor.visit_map(Entries::new(&[name], &here))
            }
            _ => return Err(here.expected(&access::keys(fields))),
        };
        read.map_err(|fault: DeserializeError| fault.at(&here))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        let here = self.single();
        here.refuse_tag()?;
        let read = match &here.node.kind {
            Kind::Scalar { text, .. } if !here.node.is_null() => {
                visitor.visit_enum(Variant::word(text, &here))
            }
            Kind::Map(entries) => match entries.as_slice() {
                [only] => visitor.visit_enum(Variant::with(only, &here)),
                _ => return Err(here.expected(&access::one_of(variants))),
            },
            _ => return Err(here.expected(&access::one_of(variants))),
        };
        read.map_err(|fault: DeserializeError| fault.at(&here))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(
        self,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        visitor.visit_unit()
    }

    as_any! { deserialize_unit deserialize_bytes deserialize_byte_buf }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        self.deserialize_any(visitor)
    }
}

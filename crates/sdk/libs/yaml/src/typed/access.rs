//! Access to lists, maps and enums for serde, with the path to each node.

use std::rc::Rc;

use serde::de::value::StrDeserializer;
use serde::de::{
    DeserializeSeed, Deserializer as _, EnumAccess, Error as _, IntoDeserializer, MapAccess,
    SeqAccess, VariantAccess, Visitor,
};

use super::error::{DeserializeError, Path, quoted};
use crate::{Entry, Kind, Mark, Node};

/// A node and the path to it.
#[derive(Debug, Clone, Copy)]
pub(super) struct LocatedNode<'n, 'p> {
    pub(super) node: &'n Node,
    pub(super) path: Path<'p>,
    /// The line and column of the node's map key. If the node is not a map value, this is the position of the node itself.
    pub(super) mark: Mark,
}

impl<'n> LocatedNode<'n, '_> {
    pub(super) fn root(node: &'n Node) -> Self {
        Self {
            node,
            path: Path::Root,
            mark: node.mark,
        }
    }

    /// Unwraps a one-item list where a single value is expected.
    pub(super) fn single(self) -> Self {
        Self {
            node: self.node.single(),
            ..self
        }
    }

    /// Returns the text of a non-null scalar.
    pub(super) fn text(&self) -> Option<&'n str> {
        self.node.text()
    }

    /// Returns the error "expected `what`, found ..." for this node.
    pub(super) fn expected(&self, what: &str) -> DeserializeError {
        let found = match &self.node.kind {
            Kind::Map(_) => "a map".to_owned(),
            Kind::List(_) => "a list".to_owned(),
            Kind::Scalar { .. } if self.node.is_null() => "nothing".to_owned(),
            Kind::Scalar { text, .. } => quoted(text),
        };
        DeserializeError::custom(format!("expected {what}, found {found}")).at(self)
    }

    /// Rejects a custom tag such as `!include`. Ignoring the tag would silently drop the content that it refers to.
    pub(super) fn refuse_tag(&self) -> Result<(), DeserializeError> {
        match &self.node.tag {
            Some(tag) => {
                let message = format!("the tag {} is not supported", quoted(tag));
                Err(DeserializeError::custom(message).at(self))
            }
            None => Ok(()),
        }
    }
}

/// Formats the allowed words for a message, such as "one of a, b, c".
pub(super) fn one_of(words: &[&str]) -> String {
    match words {
        [only] => format!("`{only}`"),
        _ => format!("one of {}", words.join(", ")),
    }
}

/// Returns the text that an error message uses when a map was expected. The text shows the first of `fields` as an example.
pub(super) fn keys(fields: &[&str]) -> String {
    match fields {
        [] => "a map".to_owned(),
        [first, ..] => format!("a map, such as `{first}: …`"),
    }
}

/// The items of a list.
pub(super) struct Items<'n, 'b> {
    items: &'n [Rc<Node>],
    /// A single value that is treated as a one-item list.
    only: Option<&'n Node>,
    above: &'b LocatedNode<'n, 'b>,
    index: usize,
}

impl<'n, 'b> Items<'n, 'b> {
    pub(super) fn new(items: &'n [Rc<Node>], above: &'b LocatedNode<'n, 'b>) -> Self {
        Self {
            items,
            only: None,
            above,
            index: 0,
        }
    }

    pub(super) fn only(above: &'b LocatedNode<'n, 'b>) -> Self {
        Self {
            only: Some(above.node),
            ..Self::new(&[], above)
        }
    }
}

impl<'de> SeqAccess<'de> for Items<'_, '_> {
    type Error = DeserializeError;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, DeserializeError> {
        let (node, mark) = match (self.only.take(), self.items.split_first()) {
            (Some(only), _) => (only, self.above.mark),
            (None, Some((first, rest))) => {
                self.items = rest;
                (&**first, first.mark)
            }
            (None, None) => return Ok(None),
        };
        let path = Path::Index(&self.above.path, self.index);
        self.index = self.index.saturating_add(1);
        let item = LocatedNode { node, path, mark };
        let read = seed.deserialize(item);
        read.map(Some).map_err(|fault| fault.at(&item))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(
            self.items
                .len()
                .saturating_add(usize::from(self.only.is_some())),
        )
    }
}

/// The entries of a map.
pub(super) struct Entries<'n, 'b> {
    entries: std::slice::Iter<'n, Entry>,
    value: Option<&'n Entry>,
    above: &'b LocatedNode<'n, 'b>,
}

impl<'n, 'b> Entries<'n, 'b> {
    pub(super) fn new(entries: &'n [Entry], above: &'b LocatedNode<'n, 'b>) -> Self {
        Self {
            entries: entries.iter(),
            value: None,
            above,
        }
    }
}

impl<'de> MapAccess<'de> for Entries<'_, '_> {
    type Error = DeserializeError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, DeserializeError> {
        let Some(entry) = self.entries.next() else {
            return Ok(None);
        };
        self.value = Some(entry);
        let key: StrDeserializer<'_, DeserializeError> = entry.key.as_str().into_deserializer();
        let read = seed.deserialize(key);
        read.map(Some).map_err(|fault| {
            // Report an unknown map key at the key's own line and column. Use the path of the enclosing map as the error's path.
            let here = LocatedNode {
                mark: entry.mark,
                ..*self.above
            };
            fault.at(&here)
        })
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, DeserializeError> {
        let Some(entry) = self.value.take() else {
            return Err(DeserializeError::custom("a value without a key"));
        };
        let value = LocatedNode {
            node: &entry.value,
            path: Path::Key(&self.above.path, &entry.key),
            mark: entry.mark,
        };
        seed.deserialize(value).map_err(|fault| fault.at(&value))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.entries.len())
    }
}

/// An enum value. In YAML, it is either the variant's name, or a map from the variant's name to its data.
pub(super) struct Variant<'n, 'b> {
    word: &'n str,
    value: Option<&'n Entry>,
    above: &'b LocatedNode<'n, 'b>,
}

impl<'n, 'b> Variant<'n, 'b> {
    pub(super) fn word(word: &'n str, above: &'b LocatedNode<'n, 'b>) -> Self {
        Self {
            word,
            value: None,
            above,
        }
    }

    pub(super) fn with(entry: &'n Entry, above: &'b LocatedNode<'n, 'b>) -> Self {
        Self {
            word: &entry.key,
            value: Some(entry),
            above,
        }
    }

    fn value(&self) -> Result<LocatedNode<'n, '_>, DeserializeError> {
        let Some(entry) = self.value else {
            let message = format!("{} requires a value", quoted(self.word));
            return Err(DeserializeError::custom(message).at(self.above));
        };
        Ok(LocatedNode {
            node: &entry.value,
            path: Path::Key(&self.above.path, &entry.key),
            mark: entry.mark,
        })
    }
}

impl<'de> EnumAccess<'de> for Variant<'_, '_> {
    type Error = DeserializeError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Self), DeserializeError> {
        let word: StrDeserializer<'_, DeserializeError> = self.word.into_deserializer();
        let chosen = seed
            .deserialize(word)
            .map_err(|fault| fault.at(self.above))?;
        Ok((chosen, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, '_> {
    type Error = DeserializeError;

    fn unit_variant(self) -> Result<(), DeserializeError> {
        match self.value {
            Some(entry) if !entry.value.is_null() => {
                let message = format!("{} does not take a value", quoted(self.word));
                Err(DeserializeError::custom(message).at(self.above))
            }
            _ => Ok(()),
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(
        self,
        seed: T,
    ) -> Result<T::Value, DeserializeError> {
        seed.deserialize(self.value()?)
    }

    fn tuple_variant<V: Visitor<'de>>(
        self,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        self.value()?.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DeserializeError> {
        self.value()?.deserialize_struct("", fields, visitor)
    }
}

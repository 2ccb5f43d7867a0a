//! Encodes maps from strings to messages the way Go does, always writing both the key and the value.
//!
//! prost omits a map value that equals its default. Fabric 1.x decodes the missing value as a nil pointer, and crashes. Default values
//! are common here: a capability has no fields, and a read set lists unchanged elements with only their version, which is often 0.

use std::collections::BTreeMap;

use prost::Message;
use prost::bytes::{Buf, BufMut};
use prost::encoding::{
    DecodeContext, WireType, btree_map, encode_key, encode_varint, encoded_len_varint, key_len,
    message, string,
};

/// Returns the encoded length of one entry, without its tag and length prefix.
fn entry_len<M: Message>(name: &String, value: &M) -> usize {
    string::encoded_len(1, name) + message::encoded_len(2, value)
}

/// Writes all entries of `map` as field `tag`, sorted by key.
pub fn encode<M: Message>(tag: u32, map: &BTreeMap<String, M>, buf: &mut impl BufMut) {
    for (name, value) in map {
        encode_key(tag, WireType::LengthDelimited, buf);
        encode_varint(entry_len(name, value) as u64, buf);
        string::encode(1, name, buf);
        message::encode(2, value, buf);
    }
}

/// Returns the number of bytes that [`encode`] writes.
pub fn encoded_len<M: Message>(tag: u32, map: &BTreeMap<String, M>) -> usize {
    map.iter()
        .map(|(name, value)| {
            let len = entry_len(name, value);
            key_len(tag) + encoded_len_varint(len as u64) + len
        })
        .sum()
}

/// Decodes one entry into `map`. A missing value becomes `M::default()`.
pub fn merge<M: Message + Default>(
    wire_type: WireType,
    map: &mut BTreeMap<String, M>,
    buf: &mut impl Buf,
    ctx: DecodeContext,
) -> Result<(), prost::DecodeError> {
    prost::encoding::check_wire_type(WireType::LengthDelimited, wire_type)?;
    btree_map::merge(string::merge, message::merge, map, buf, ctx)
}

/// Returns whether a scalar has its default value, which the encoding omits.
pub fn is_default<T: Default + PartialEq>(scalar: &T) -> bool {
    *scalar == T::default()
}

/// Implements [`prost::Message`] for a struct. Declare each field as `kind name = number`, where `kind` is `map` (a map of messages),
/// `uint64` or `string`.
macro_rules! impl_message_with_maps {
    (@encode map, $field:expr, $tag:literal, $buf:ident) => {
        $crate::message_map::encode($tag, &$field, $buf)
    };
    (@encode $kind:ident, $field:expr, $tag:literal, $buf:ident) => {
        if !$crate::message_map::is_default(&$field) {
            ::prost::encoding::$kind::encode($tag, &$field, $buf)
        }
    };
    (@len map, $field:expr, $tag:literal) => {
        $crate::message_map::encoded_len($tag, &$field)
    };
    (@len $kind:ident, $field:expr, $tag:literal) => {
        if $crate::message_map::is_default(&$field) { 0 } else { ::prost::encoding::$kind::encoded_len($tag, &$field) }
    };
    (@merge map, $field:expr, $wire:ident, $buf:ident, $ctx:ident) => {
        $crate::message_map::merge($wire, &mut $field, $buf, $ctx)
    };
    (@merge $kind:ident, $field:expr, $wire:ident, $buf:ident, $ctx:ident) => {
        ::prost::encoding::$kind::merge($wire, &mut $field, $buf, $ctx)
    };
    ($message:ident { $($kind:ident $field:ident = $tag:literal),+ $(,)? }) => {
        impl ::prost::Message for $message {
            fn encode_raw(&self, buf: &mut impl ::prost::bytes::BufMut) {
                $($crate::message_map::impl_message_with_maps!(@encode $kind, self.$field, $tag, buf);)+
            }

            fn merge_field(
                &mut self,
                tag: u32,
                wire_type: ::prost::encoding::WireType,
                buf: &mut impl ::prost::bytes::Buf,
                ctx: ::prost::encoding::DecodeContext,
            ) -> Result<(), ::prost::DecodeError> {
                match tag {
                    $($tag => $crate::message_map::impl_message_with_maps!(
                        @merge $kind, self.$field, wire_type, buf, ctx
                    ).map_err(|mut error| {
                        error.push(stringify!($message), stringify!($field));
                        error
                    }),)+
                    _ => ::prost::encoding::skip_field(wire_type, tag, buf, ctx),
                }
            }

            fn encoded_len(&self) -> usize {
                0 $(+ $crate::message_map::impl_message_with_maps!(@len $kind, self.$field, $tag))+
            }

            fn clear(&mut self) {
                *self = Self::default();
            }
        }
    };
}

pub(crate) use impl_message_with_maps;

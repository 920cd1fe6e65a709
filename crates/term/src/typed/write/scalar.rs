//! Writes the values that serde's data model lacks and that pass through it as a string or as
//! bytes: atoms, charlists and encoded terms.

use bytes::BufMut;
use serde::ser::{self, Serialize};

use super::Writer;
use crate::SerializeError;
use crate::encode::put_integer;
use crate::typed::refuse::refuse;

/// The kind of term that a string or bytes are written as.
#[derive(Debug, Clone, Copy)]
pub(in crate::typed) enum Scalar {
    Atom,
    Charlist,
    /// The bytes are an encoded term, and are copied unchanged.
    Term,
}

/// A serializer that takes one string or byte slice, and writes it as the given [`Scalar`].
pub(in crate::typed) struct ScalarWriter<'a, 'b>(pub(super) &'a mut Writer<'b>, pub(super) Scalar);

impl ScalarWriter<'_, '_> {
    fn wanted(&self) -> &'static str {
        match self.1 {
            Scalar::Atom => "a string (as_atom, atom_keys, keyword)",
            Scalar::Charlist => "a string (charlist)",
            Scalar::Term => "a term",
        }
    }
}

impl ser::Serializer for ScalarWriter<'_, '_> {
    fn serialize_str(self, text: &str) -> Result<(), SerializeError> {
        let ScalarWriter(writer, scalar) = self;
        match scalar {
            Scalar::Atom => writer.atom(text),
            Scalar::Charlist => {
                let mut list = writer.begin_list();
                for letter in text.chars() {
                    put_integer(u32::from(letter).into(), writer.out);
                    list.count += 1;
                }
                writer.end_list(&list)
            }
            Scalar::Term => Err(SerializeError::Helper("a term")),
        }
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<(), SerializeError> {
        match self.1 {
            Scalar::Term => self.0.out.put_slice(bytes),
            _ => return Err(SerializeError::Helper(self.wanted())),
        }
        Ok(())
    }

    fn serialize_bool(self, value: bool) -> Result<(), SerializeError> {
        self.serialize_str(if value { "true" } else { "false" })
    }

    fn serialize_none(self) -> Result<(), SerializeError> {
        self.0.serialize_none()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), SerializeError> {
        value.serialize(self)
    }

    fn serialize_unit_variant(
        self,
        _name: &'static str,
        _index: u32,
        variant: &'static str,
    ) -> Result<(), SerializeError> {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _name: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        value.serialize(self)
    }

    /// Returns `false`, so that a `Term` serializes as its encoded bytes instead of a string.
    fn is_human_readable(&self) -> bool {
        false
    }

    refuse!(ScalarWriter::wanted; i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char unit unit_struct newtype_variant
        seq tuple tuple_struct tuple_variant map structure struct_variant);
}

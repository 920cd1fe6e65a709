//! Writes the contents of lists, tuples and maps.

use serde::ser::{self, Serialize};

use super::scalar::{Scalar, ScalarWriter};
use super::{Open, Writer};
use crate::SerializeError;
use crate::typed::STRUCT;

/// The serializer for the contents of a list, a tuple or a map.
pub(in crate::typed) struct Compound<'a, 'b> {
    pub(in crate::typed) writer: &'a mut Writer<'b>,
    pub(in crate::typed) open: Open,
    /// The number of elements that a tuple has announced. Lists and maps do not use it.
    pub(in crate::typed) announced: usize,
    pub(in crate::typed) atom_keys: bool,
}

impl Compound<'_, '_> {
    fn element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), SerializeError> {
        self.open.count += 1;
        value.serialize(&mut *self.writer)
    }

    fn end_tuple(self) -> Result<(), SerializeError> {
        if self.open.count == self.announced {
            Ok(())
        } else {
            Err(SerializeError::Arity {
                announced: self.announced,
                written: self.open.count,
            })
        }
    }

    /// Writes a key with `write`, and records its position for the check for duplicates.
    fn key(
        &mut self,
        write: impl FnOnce(&mut Writer<'_>) -> Result<(), SerializeError>,
    ) -> Result<(), SerializeError> {
        let begin = self.writer.out.len();
        write(self.writer)?;
        self.writer.keys.push(begin..self.writer.out.len());
        self.open.count += 1;
        Ok(())
    }

    pub(in crate::typed) fn named(&mut self, key: &str) -> Result<(), SerializeError> {
        self.key(|writer| writer.atom(key))
    }

    fn field<T: Serialize + ?Sized>(
        &mut self,
        key: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.named(key)?;
        match key {
            // Write the value of `__struct__` as an atom, as Elixir requires. serde passes it as a
            // string if it is the tag of an enum whose variants are Elixir structs.
            STRUCT => value.serialize(ScalarWriter(self.writer, Scalar::Atom)),
            _ => value.serialize(&mut *self.writer),
        }
    }
}

impl ser::SerializeSeq for Compound<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_element<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.element(value)
    }

    fn end(self) -> Result<(), SerializeError> {
        self.writer.end_list(&self.open)
    }
}

impl ser::SerializeTuple for Compound<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_element<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.element(value)
    }

    fn end(self) -> Result<(), SerializeError> {
        self.end_tuple()
    }
}

macro_rules! tuple_of_fields {
    ($($name:ident),*) => {
        $(impl ser::$name for Compound<'_, '_> {
            type Ok = ();
            type Error = SerializeError;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), SerializeError> {
                self.element(value)
            }

            fn end(self) -> Result<(), SerializeError> {
                self.end_tuple()
            }
        })*
    };
}

tuple_of_fields!(SerializeTupleStruct, SerializeTupleVariant);

impl ser::SerializeMap for Compound<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), SerializeError> {
        let atoms = self.atom_keys;
        self.key(|writer| {
            if atoms {
                key.serialize(ScalarWriter(writer, Scalar::Atom))
            } else {
                key.serialize(writer)
            }
        })
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), SerializeError> {
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Result<(), SerializeError> {
        self.writer.end_map(&self.open)
    }
}

macro_rules! map_of_fields {
    ($($name:ident),*) => {
        $(impl ser::$name for Compound<'_, '_> {
            type Ok = ();
            type Error = SerializeError;

            fn serialize_field<T: Serialize + ?Sized>(
                &mut self,
                key: &'static str,
                value: &T,
            ) -> Result<(), SerializeError> {
                self.field(key, value)
            }

            fn end(self) -> Result<(), SerializeError> {
                self.writer.end_map(&self.open)
            }
        })*
    };
}

map_of_fields!(SerializeStruct, SerializeStructVariant);

//! Writes keyword lists, `[{atom, value}]`.

use bytes::BufMut;
use serde::ser::{self, Serialize};

use super::scalar::{Scalar, ScalarWriter};
use super::{Open, Writer};
use crate::typed::KEYWORD as WANTED;
use crate::typed::refuse::refuse;
use crate::{SerializeError, tag};

/// A serializer that writes a sequence of pairs, a map or a struct as a keyword list.
pub(in crate::typed) struct KeywordWriter<'a, 'b>(pub(super) &'a mut Writer<'b>);

pub(in crate::typed) struct KeywordList<'a, 'b> {
    writer: &'a mut Writer<'b>,
    open: Open,
}

fn wanted<T>(_writer: &T) -> &'static str {
    WANTED
}

impl<'a, 'b> ser::Serializer for KeywordWriter<'a, 'b> {
    type SerializeSeq = KeywordList<'a, 'b>;
    type SerializeMap = KeywordList<'a, 'b>;
    type SerializeStruct = KeywordList<'a, 'b>;

    fn serialize_none(self) -> Result<(), SerializeError> {
        self.0.serialize_none()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), SerializeError> {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _name: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        value.serialize(self)
    }

    fn serialize_seq(self, _length: Option<usize>) -> Result<KeywordList<'a, 'b>, SerializeError> {
        let open = self.0.begin_list();
        let writer = self.0;
        Ok(KeywordList { writer, open })
    }

    fn serialize_map(self, length: Option<usize>) -> Result<KeywordList<'a, 'b>, SerializeError> {
        self.serialize_seq(length)
    }

    fn serialize_struct(
        self,
        _name: &'static str,
        length: usize,
    ) -> Result<KeywordList<'a, 'b>, SerializeError> {
        self.serialize_seq(Some(length))
    }

    refuse!(wanted; bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str bytes unit unit_struct unit_variant
        newtype_variant tuple tuple_struct tuple_variant struct_variant);
}

impl KeywordList<'_, '_> {
    fn key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), SerializeError> {
        self.open.count += 1;
        self.writer.out.put_slice(&[tag::SMALL_TUPLE, 2]);
        key.serialize(ScalarWriter(self.writer, Scalar::Atom))
    }
}

impl ser::SerializeSeq for KeywordList<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_element<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
    ) -> Result<(), SerializeError> {
        value.serialize(PairWriter(self))
    }

    fn end(self) -> Result<(), SerializeError> {
        self.writer.end_list(&self.open)
    }
}

impl ser::SerializeMap for KeywordList<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), SerializeError> {
        self.key(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), SerializeError> {
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Result<(), SerializeError> {
        self.writer.end_list(&self.open)
    }
}

impl ser::SerializeStruct for KeywordList<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        key: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.key(key)?;
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Result<(), SerializeError> {
        self.writer.end_list(&self.open)
    }
}

/// A serializer that writes one pair of a keyword list.
struct PairWriter<'l, 'a, 'b>(&'l mut KeywordList<'a, 'b>);

struct Pair<'l, 'a, 'b> {
    list: &'l mut KeywordList<'a, 'b>,
    elements: usize,
}

impl<'l, 'a, 'b> ser::Serializer for PairWriter<'l, 'a, 'b> {
    type SerializeTuple = Pair<'l, 'a, 'b>;

    fn serialize_tuple(self, length: usize) -> Result<Pair<'l, 'a, 'b>, SerializeError> {
        match length {
            2 => Ok(Pair {
                list: self.0,
                elements: 0,
            }),
            _ => Err(SerializeError::Helper(WANTED)),
        }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, _value: &T) -> Result<(), SerializeError> {
        Err(SerializeError::Helper(WANTED))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _name: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        value.serialize(self)
    }

    refuse!(wanted; bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str bytes none unit unit_struct unit_variant
        newtype_variant seq tuple_struct tuple_variant map structure struct_variant);
}

impl ser::SerializeTuple for Pair<'_, '_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_element<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.elements += 1;
        match self.elements {
            1 => self.list.key(value),
            _ => value.serialize(&mut *self.list.writer),
        }
    }

    fn end(self) -> Result<(), SerializeError> {
        match self.elements {
            2 => Ok(()),
            written => Err(SerializeError::Arity {
                announced: 2,
                written,
            }),
        }
    }
}

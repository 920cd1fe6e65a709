//! Reads records, `{name, field, …}`, as structs.

use serde::de::{self, Error as _, Visitor};

use super::Reader;
use super::parts::Elements;
use crate::typed::Failed;

/// Reads a tuple whose first element is the name of the struct.
pub(in crate::typed) struct RecordReader<'a, 'de>(pub(in crate::typed) &'a mut Reader<'de>);

impl<'de> RecordReader<'_, 'de> {
    fn read<T>(
        self,
        name: &'static str,
        fields: impl FnOnce(&mut Elements<'_, 'de>) -> Result<T, Failed>,
    ) -> Result<T, Failed> {
        let (reader, wanted) = (self.0, Wanted(name));
        let start = reader.position();
        let arity = reader.arity(&wanted)?;
        reader.enter(start, arity.into())?;
        let mut elements = Elements::of_tuple(reader, arity);
        let tag = elements.next(|reader| {
            let tag = reader.reread(reader.position());
            match reader.atom(&wanted)? == name {
                true => Ok(()),
                false => Err(tag.mismatch(&wanted)),
            }
        })?;
        tag.ok_or_else(|| Failed::invalid_length(0, &wanted).at(start))?;
        let value = fields(&mut elements).map_err(|error| error.at(start))?;
        elements.finish(start)?;
        reader.leave();
        Ok(value)
    }
}

struct Wanted(&'static str);

impl de::Expected for Wanted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the record {}", self.0)
    }
}

impl<'de> de::Deserializer<'de> for RecordReader<'_, 'de> {
    type Error = Failed;

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Failed> {
        Err(Failed::custom("a Record must contain a struct"))
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.read(name, |fields| visitor.visit_seq(fields))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _length: usize,
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.deserialize_newtype_struct(name, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.deserialize_newtype_struct(name, visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit unit_struct seq tuple map enum identifier ignored_any
    }
}

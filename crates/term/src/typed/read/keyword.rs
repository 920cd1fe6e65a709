//! Reads keyword lists, `[{atom, value}]`.

use serde::de::{self, DeserializeSeed, SeqAccess, Visitor};

use super::Reader;
use super::parts::{Elements, Name};
use crate::typed::{Failed, KEYWORD as WANTED};

/// Reads a list of pairs as such, or as a map.
pub(in crate::typed) struct KeywordReader<'a, 'de>(pub(in crate::typed) &'a mut Reader<'de>);

impl<'de> de::Deserializer<'de> for KeywordReader<'_, 'de> {
    type Error = Failed;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        if self.0.is_list() {
            self.0.list(|elements| visitor.visit_seq(Pairs(elements)))
        } else {
            Err(self.0.mismatch(&visitor))
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        if self.0.is_list() {
            self.0.list(|elements| visitor.visit_map(Pairs(elements)))
        } else {
            Err(self.0.mismatch(&visitor))
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failed> {
        self.deserialize_map(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        if self.0.take_atom("nil") {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failed> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        self.0.deserialize_ignored_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq
        tuple tuple_struct enum identifier
    }
}

struct Pairs<'e, 'a, 'de>(&'e mut Elements<'a, 'de>);

impl<'de> SeqAccess<'de> for Pairs<'_, '_, 'de> {
    type Error = Failed;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Failed> {
        self.0.next(|reader| seed.deserialize(PairReader(reader)))
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self.0)
    }
}

impl<'de> de::MapAccess<'de> for Pairs<'_, '_, 'de> {
    type Error = Failed;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Failed> {
        self.0.next(|reader| {
            reader.pair(&WANTED)?;
            seed.deserialize(Name(reader))
        })
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Failed> {
        self.0.again(|reader| seed.deserialize(reader))
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self.0)
    }
}

struct PairReader<'a, 'de>(&'a mut Reader<'de>);

impl<'de> de::Deserializer<'de> for PairReader<'_, 'de> {
    type Error = Failed;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        self.0.pair(&visitor)?;
        let mut parts = PairParts {
            reader: self.0,
            taken: 0,
        };
        let value = visitor.visit_seq(&mut parts)?;
        match parts.taken {
            2 => Ok(value),
            _ => Err(de::Error::invalid_length(2, &WANTED)),
        }
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

struct PairParts<'a, 'de> {
    reader: &'a mut Reader<'de>,
    taken: u8,
}

impl<'de> SeqAccess<'de> for &mut PairParts<'_, 'de> {
    type Error = Failed;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Failed> {
        let taken = self.taken;
        self.taken += u8::from(taken < 2);
        match taken {
            0 => seed.deserialize(Name(self.reader)).map(Some),
            1 => seed.deserialize(&mut *self.reader).map(Some),
            _ => Ok(None),
        }
    }

    fn size_hint(&self) -> Option<usize> {
        Some(2)
    }
}

//! Reads keyword lists, `[{atom, value}]`.

use std::borrow::Cow;
use std::collections::HashSet;

use serde::de::{self, DeserializeSeed, SeqAccess, Visitor};

use super::Reader;
use super::parts::{Elements, Name};
use crate::typed::{Failed, KEYWORD as WANTED};

/// Reads a keyword list as a sequence of pairs, a map or a struct.
pub(in crate::typed) struct KeywordReader<'a, 'de> {
    pub(in crate::typed) reader: &'a mut Reader<'de>,
    /// Whether a map gets only the first value of a key. A struct always does.
    pub(in crate::typed) first_wins: bool,
}

impl<'de> de::Deserializer<'de> for KeywordReader<'_, 'de> {
    type Error = Failed;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        if self.reader.is_list() {
            self.reader
                .list(|elements| visitor.visit_seq(Pairs(elements)))
        } else {
            Err(self.reader.mismatch(&visitor))
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        if self.reader.is_list() {
            let seen = self.first_wins.then(HashSet::new);
            self.reader
                .list(|elements| visitor.visit_map(Entries { elements, seen }))
        } else {
            Err(self.reader.mismatch(&visitor))
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failed> {
        let first_wins = true;
        KeywordReader { first_wins, ..self }.deserialize_map(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failed> {
        if self.reader.take_atom("nil") {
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
        self.reader.deserialize_ignored_any(visitor)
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

struct Entries<'e, 'a, 'de> {
    elements: &'e mut Elements<'a, 'de>,
    /// The keys so far, if later values of a key are skipped.
    seen: Option<HashSet<Cow<'de, str>>>,
}

impl<'de> de::MapAccess<'de> for Entries<'_, '_, 'de> {
    type Error = Failed;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Failed> {
        let mut is_new = |reader: &mut Reader<'de>| {
            reader.pair(&WANTED)?;
            let key = reader.reread(reader.position()).atom(&WANTED);
            if let (Some(seen), Ok(key)) = (&mut self.seen, key)
                && !seen.insert(key)
            {
                reader.raw()?;
                reader.raw()?;
                return Ok(false);
            }
            Ok(true)
        };
        while let Some(is_new) = self.elements.next(&mut is_new)? {
            if is_new {
                let key = self.elements.again(|reader| seed.deserialize(Name(reader)));
                return key.map(Some);
            }
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Failed> {
        self.elements.again(|reader| seed.deserialize(reader))
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self.elements)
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

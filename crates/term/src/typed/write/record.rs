//! Writes structs as records, `{name, field, …}`.

use serde::ser::{self, Serialize, SerializeTuple as _};

use super::Writer;
use super::compound::Compound;
use crate::SerializeError;
use crate::typed::refuse::refuse;

const WANTED: &str = "a struct that skips no field (Record)";

/// A serializer that writes a struct as a record.
pub(in crate::typed) struct RecordWriter<'a, 'b>(pub(super) &'a mut Writer<'b>);

pub(in crate::typed) struct Fields<'a, 'b>(Compound<'a, 'b>);

fn wanted<T>(_writer: &T) -> &'static str {
    WANTED
}

impl<'a, 'b> ser::Serializer for RecordWriter<'a, 'b> {
    type SerializeStruct = Fields<'a, 'b>;
    type SerializeTupleStruct = Compound<'a, 'b>;

    fn serialize_some<T: Serialize + ?Sized>(self, _value: &T) -> Result<(), SerializeError> {
        Err(SerializeError::Helper(WANTED))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        let mut tuple = self.serialize_tuple_struct(name, 1)?;
        tuple.serialize_element(value)?;
        tuple.end()
    }

    fn serialize_tuple_struct(
        self,
        name: &'static str,
        length: usize,
    ) -> Result<Compound<'a, 'b>, SerializeError> {
        self.0.serialize_tuple_variant("", 0, name, length)
    }

    fn serialize_struct(
        self,
        name: &'static str,
        length: usize,
    ) -> Result<Fields<'a, 'b>, SerializeError> {
        self.serialize_tuple_struct(name, length).map(Fields)
    }

    refuse!(wanted; bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str bytes none unit unit_struct
        unit_variant newtype_variant seq tuple tuple_variant map struct_variant);
}

impl ser::SerializeStruct for Fields<'_, '_> {
    type Ok = ();
    type Error = SerializeError;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        _key: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.0.serialize_element(value)
    }

    /// Refuses to skip a field. A record's fields are identified by position, so the later ones
    /// would end up in the wrong positions.
    fn skip_field(&mut self, _key: &'static str) -> Result<(), SerializeError> {
        Err(SerializeError::Helper(WANTED))
    }

    fn end(self) -> Result<(), SerializeError> {
        ser::SerializeTuple::end(self.0)
    }
}

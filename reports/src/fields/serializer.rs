//! Serialises a value to a [`Field`] with the structure of its JSON.
//!
//! `serde_json::to_value` would sort the fields, and allocate each name. A trace has millions of them.

use serde::ser::{self, Serialize, Serializer};
use serde_json::Error;

use super::field::{Field, Text};

/// Room for the fields of most events after flattening, so that their list rarely grows.
const FIELDS_RESERVED: usize = 12;

type Serialized = Result<Field, Error>;

pub(super) struct ToField;

/// The parts of a list or an object so far.
pub(super) struct Parts<T> {
    /// The name of the enum's variant that they are the content of, if any.
    variant: Option<&'static str>,
    parts: Vec<T>,
}

fn start<T>(variant: Option<&'static str>, capacity: usize) -> Result<Parts<T>, Error> {
    let parts = Vec::with_capacity(capacity);
    Ok(Parts { variant, parts })
}

fn tagged(variant: Option<&'static str>, content: Field) -> Serialized {
    Ok(match variant {
        Some(name) => Field::Object(vec![(name.into(), content)]),
        None => content,
    })
}

/// Defines the methods for values without parts.
macro_rules! scalars {
    ($($method:ident($($argument:tt: $type:ty),*) => $field:expr;)*) => {$(
        fn $method(self, $($argument: $type),*) -> Serialized {
            Ok($field)
        }
    )*};
}

impl Serializer for ToField {
    type Ok = Field;
    type Error = Error;
    type SerializeSeq = Parts<Field>;
    type SerializeTuple = Parts<Field>;
    type SerializeTupleStruct = Parts<Field>;
    type SerializeTupleVariant = Parts<Field>;
    type SerializeMap = Parts<(Text, Field)>;
    type SerializeStruct = Parts<(Text, Field)>;
    type SerializeStructVariant = Parts<(Text, Field)>;

    scalars! {
        serialize_bool(value: bool) => Field::Bool(value);
        serialize_i8(value: i8) => Field::Number(value.into());
        serialize_i16(value: i16) => Field::Number(value.into());
        serialize_i32(value: i32) => Field::Number(value.into());
        serialize_i64(value: i64) => Field::Number(value.into());
        serialize_u8(value: u8) => Field::Number(value.into());
        serialize_u16(value: u16) => Field::Number(value.into());
        serialize_u32(value: u32) => Field::Number(value.into());
        serialize_u64(value: u64) => Field::Number(value.into());
        serialize_f32(value: f32) => f64::from(value).into();
        serialize_f64(value: f64) => value.into();
        serialize_char(value: char) => value.to_string().into();
        serialize_str(value: &str) => value.to_owned().into();
        serialize_bytes(bytes: &[u8]) => bytes.serialize(ToField)?;
        serialize_none() => Field::Null;
        serialize_unit() => Field::Null;
        serialize_unit_struct(_: &'static str) => Field::Null;
        serialize_unit_variant(_: &'static str, _: u32, name: &'static str) => Field::Text(name.into());
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Serialized {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Serialized {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Serialized {
        tagged(Some(variant), value.serialize(self)?)
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Parts<Field>, Error> {
        start(None, length.unwrap_or(0))
    }

    fn serialize_tuple(self, length: usize) -> Result<Parts<Field>, Error> {
        start(None, length)
    }

    fn serialize_tuple_struct(self, _: &str, length: usize) -> Result<Parts<Field>, Error> {
        start(None, length)
    }

    fn serialize_tuple_variant(
        self,
        _: &str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Parts<Field>, Error> {
        start(Some(variant), length)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self::SerializeMap, Error> {
        start(None, FIELDS_RESERVED)
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Self::SerializeStruct, Error> {
        start(None, FIELDS_RESERVED)
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Self::SerializeStructVariant, Error> {
        start(Some(variant), FIELDS_RESERVED)
    }
}

/// Implements serde's traits for the kinds of lists and structs, which differ only in their names.
macro_rules! compounds {
    ($($trait:ident::$add:ident($($name:ident)?) of $part:ty => $field:path;)*) => {$(
        impl ser::$trait for Parts<$part> {
            type Ok = Field;
            type Error = Error;

            fn $add<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result<(), Error> {
                let part = value.serialize(ToField)?;
                $(let part = ($name.into(), part);)?
                self.parts.push(part);
                Ok(())
            }

            fn end(self) -> Serialized {
                tagged(self.variant, $field(self.parts))
            }
        }
    )*};
}

compounds! {
    SerializeSeq::serialize_element() of Field => Field::List;
    SerializeTuple::serialize_element() of Field => Field::List;
    SerializeTupleStruct::serialize_field() of Field => Field::List;
    SerializeTupleVariant::serialize_field() of Field => Field::List;
    SerializeStruct::serialize_field(name) of (Text, Field) => Field::Object;
    SerializeStructVariant::serialize_field(name) of (Text, Field) => Field::Object;
}

impl ser::SerializeMap for Parts<(Text, Field)> {
    type Ok = Field;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.parts
            .push((key.serialize(ToField)?.into_text(), Field::Null));
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        let (_, field) = self.parts.last_mut().expect("a key precedes its value");
        *field = value.serialize(ToField)?;
        Ok(())
    }

    fn end(self) -> Serialized {
        Ok(Field::Object(self.parts))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[derive(serde::Serialize)]
    enum Shape {
        Unit,
        Newtype(Option<u64>),
        Tuple(i8, f64),
        Struct {
            z: (bool, char),
            a: BTreeMap<i32, ()>,
        },
    }

    #[test]
    fn a_field_has_the_json_of_its_value() {
        let shapes = [
            Shape::Unit,
            Shape::Newtype(None),
            Shape::Newtype(Some(u64::MAX)),
            Shape::Tuple(-1, 2.0),
            Shape::Tuple(0, f64::NAN),
            Shape::Struct {
                z: (true, '"'),
                a: [(7, ())].into(),
            },
        ];
        let field = shapes.serialize(ToField).unwrap();
        assert_eq!(
            serde_json::to_string(&field).unwrap(),
            serde_json::to_string(&shapes).unwrap()
        );
    }
}

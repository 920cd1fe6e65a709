//! Serializes and deserializes types of other crates as their Elixir counterparts.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A Rust type that has a counterpart in Elixir. The [module](super) lists them. `Option` and `Vec`
/// of such types implement it, too.
pub trait AsElixir: Sized {
    /// Writes the value as its counterpart.
    ///
    /// # Errors
    /// Fails if the counterpart cannot hold the value.
    fn serialize_as_elixir<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>;

    /// Reads the counterpart.
    ///
    /// # Errors
    /// Fails if the term has another type, or if this type cannot hold the value.
    fn deserialize_as_elixir<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error>;
}

/// Writes a field that has `#[serde(with = "beamlink::term::elixir")]`.
///
/// # Errors
/// Fails if Elixir's type cannot hold the value.
pub fn serialize<T: AsElixir, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    value.serialize_as_elixir(to)
}

/// Reads a field that has `#[serde(with = "beamlink::term::elixir")]`.
///
/// # Errors
/// Fails if the term has another type, or if `T` cannot hold the value.
pub fn deserialize<'de, T: AsElixir, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    T::deserialize_as_elixir(from)
}

/// A wrapper that serializes and deserializes a value as its Elixir counterpart. Use it for the
/// arguments and results of calls.
///
/// ```
/// use beamlink::term::{Term, elixir::Elixir, to_term};
///
/// assert_eq!(to_term(&Elixir(1..=3))?, Term::parse_elixir("1..3")?);
/// # Ok::<(), beamlink::Error>(())
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Elixir<T>(pub T);

impl<T: AsElixir> Serialize for Elixir<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.0.serialize_as_elixir(to)
    }
}

impl<'de, T: AsElixir> Deserialize<'de> for Elixir<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        T::deserialize_as_elixir(from).map(Elixir)
    }
}

struct Borrowed<'a, T>(&'a T);

impl<T: AsElixir> Serialize for Borrowed<'_, T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.0.serialize_as_elixir(to)
    }
}

impl<T: AsElixir> AsElixir for Option<T> {
    fn serialize_as_elixir<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.as_ref().map(Borrowed).serialize(to)
    }

    fn deserialize_as_elixir<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Option::deserialize(from)?.map(|Elixir(value)| value))
    }
}

impl<T: AsElixir> AsElixir for Vec<T> {
    fn serialize_as_elixir<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.iter().map(Borrowed))
    }

    fn deserialize_as_elixir<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let values = Vec::deserialize(from)?.into_iter();
        Ok(values.map(|Elixir(value)| value).collect())
    }
}

/// Implements [`AsElixir`] by the conversions between a type and its counterpart.
macro_rules! as_elixir {
    ($($native:ty => $elixir:ty),+ $(,)?) => {
        $(impl $crate::elixir::AsElixir for $native {
            fn serialize_as_elixir<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                let value = <$elixir>::try_from(Clone::clone(self));
                serde::Serialize::serialize(&value.map_err(serde::ser::Error::custom)?, to)
            }

            fn deserialize_as_elixir<'de, D: serde::Deserializer<'de>>(
                from: D,
            ) -> Result<Self, D::Error> {
                let value: $elixir = serde::Deserialize::deserialize(from)?;
                value.try_into().map_err(serde::de::Error::custom)
            }
        })+
    };
}
pub(super) use as_elixir;

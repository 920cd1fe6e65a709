//! Arguments of functions: tuples of Rust on one side, lists of terms on the other.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::term::{DeserializeError, SerializeError, Term, from_term, to_term};

/// A value that can be passed as the argument list of a remote function.
///
/// It is implemented for `Vec<Term>`, and for tuples of up to eight `Serialize` values. Write `()`
/// for no arguments, and `(value,)` for one.
#[diagnostic::on_unimplemented(note = "arguments are a tuple: `()`, `(one,)` or `(one, two)`")]
pub trait IntoArguments {
    /// Converts this value into one term for each argument.
    ///
    /// # Errors
    /// Fails if a value cannot be represented as a term.
    fn into_arguments(self) -> Result<Vec<Term>, SerializeError>;
}

/// The argument list of an exported function: a tuple of up to eight `Deserialize` values.
pub trait FromArguments: Sized + Send {
    /// The number of arguments.
    const ARITY: usize;

    /// Deserializes the arguments. The slice must contain [`FromArguments::ARITY`] terms; a shorter
    /// slice may cause a panic.
    ///
    /// # Errors
    /// Fails if an argument does not have the expected type.
    fn from_arguments(arguments: &[Term]) -> Result<Self, DeserializeError>;
}

impl IntoArguments for Vec<Term> {
    fn into_arguments(self) -> Result<Vec<Term>, SerializeError> {
        Ok(self)
    }
}

impl IntoArguments for () {
    fn into_arguments(self) -> Result<Vec<Term>, SerializeError> {
        Ok(Vec::new())
    }
}

impl FromArguments for () {
    const ARITY: usize = 0;

    fn from_arguments(_: &[Term]) -> Result<(), DeserializeError> {
        Ok(())
    }
}

/// Converts an argument. The path of an error ends with its `number`, which counts from 1.
fn argument<T: DeserializeOwned>(term: &Term, number: usize) -> Result<T, DeserializeError> {
    from_term(term).map_err(|mut error| {
        let of = if error.path.is_empty() { "" } else { " of " };
        error.path = format!("{}{of}argument {number}", error.path);
        error
    })
}

macro_rules! tuples {
    ($($arity:literal: $($name:ident $at:tt),*;)*) => {
        $(
            impl<$($name: Serialize),*> IntoArguments for ($($name,)*) {
                fn into_arguments(self) -> Result<Vec<Term>, SerializeError> {
                    Ok(vec![$(to_term(&self.$at)?),*])
                }
            }

            impl<$($name: DeserializeOwned + Send),*> FromArguments for ($($name,)*) {
                const ARITY: usize = $arity;

                fn from_arguments(arguments: &[Term]) -> Result<Self, DeserializeError> {
                    Ok(($(argument::<$name>(&arguments[$at], $at + 1)?,)*))
                }
            }
        )*
    };
}

tuples! {
    1: A 0;
    2: A 0, B 1;
    3: A 0, B 1, C 2;
    4: A 0, B 1, C 2, D 3;
    5: A 0, B 1, C 2, D 3, E 4;
    6: A 0, B 1, C 2, D 3, E 4, F 5;
    7: A 0, B 1, C 2, D 3, E 4, F 5, G 6;
    8: A 0, B 1, C 2, D 3, E 4, F 5, G 6, H 7;
}

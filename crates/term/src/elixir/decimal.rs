//! The struct of the library Decimal, which Ecto uses for `:decimal` columns.

use std::fmt;
use std::str::FromStr;

use num_bigint::{BigInt, BigUint, Sign};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::ValueError;
use crate::Term;

/// `%Decimal{}`: a coefficient of any size times a power of ten, NaN, or an infinity.
///
/// It carries a number exactly, and does no arithmetic. As in Elixir, `1.0` and `1.00` are not
/// `==`. The conversion to `rust_decimal::Decimal` fails rather than rounds.
///
/// ```
/// use beamlink::term::elixir::Decimal;
///
/// let price: Decimal = "19.90".parse()?;
/// assert_eq!(price, Decimal::new(1990, -2));
/// assert_eq!(price.to_string(), "19.90");
/// # Ok::<(), beamlink::Error>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Decimal {
    is_negative: bool,
    coefficient: Coefficient,
    exponent: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Coefficient {
    Finite(BigUint),
    Infinite,
    NaN,
}

impl Decimal {
    /// Returns `coefficient` times ten to the power of `exponent`.
    pub fn new(coefficient: impl Into<BigInt>, exponent: i64) -> Decimal {
        let (sign, magnitude) = coefficient.into().into_parts();
        Decimal {
            is_negative: sign == Sign::Minus,
            coefficient: Coefficient::Finite(magnitude),
            exponent,
        }
    }

    /// Returns the coefficient with its sign, and the exponent. NaN and infinities have none.
    pub fn parts(&self) -> Option<(BigInt, i64)> {
        let Coefficient::Finite(magnitude) = &self.coefficient else {
            return None;
        };
        let magnitude = BigInt::from(magnitude.clone());
        let sign = if self.is_negative { -1 } else { 1 };
        Some((magnitude * sign, self.exponent))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Elixir.Decimal", expecting = "a Decimal")]
struct Fields {
    sign: i8,
    coef: Term,
    exp: i64,
}

impl Serialize for Decimal {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let coef = match &self.coefficient {
            Coefficient::Finite(magnitude) => Term::integer(magnitude.clone().into()),
            Coefficient::Infinite => Term::atom("inf"),
            Coefficient::NaN => Term::atom("NaN"),
        };
        let (sign, exp) = (if self.is_negative { -1 } else { 1 }, self.exponent);
        Fields { sign, coef, exp }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Decimal {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Decimal, D::Error> {
        let Fields { sign, coef, exp } = Fields::deserialize(from)?;
        let coefficient = match coef {
            Term::Int(small) => small.try_into().ok().map(Coefficient::Finite),
            Term::Big(big) => big.try_into().ok().map(Coefficient::Finite),
            Term::Atom(atom) if atom.as_str() == "inf" => Some(Coefficient::Infinite),
            Term::Atom(atom) if atom.as_str() == "NaN" => Some(Coefficient::NaN),
            _ => None,
        };
        match (coefficient, sign) {
            (Some(coefficient), 1 | -1) => Ok(Decimal {
                is_negative: sign < 0,
                coefficient,
                exponent: exp,
            }),
            _ => Err(de::Error::custom("a Decimal has an invalid sign or coef")),
        }
    }
}

/// Formats the number like Elixir's `Decimal.to_string/1`.
impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_negative { "-" } else { "" })?;
        let digits = match &self.coefficient {
            Coefficient::Finite(magnitude) => magnitude.to_string(),
            Coefficient::Infinite => return f.write_str("Infinity"),
            Coefficient::NaN => return f.write_str("NaN"),
        };
        let adjusted = i128::from(self.exponent) + digits.len() as i128 - 1;
        if self.exponent == 0 {
            f.write_str(&digits)
        } else if self.exponent < 0 && adjusted >= 0 {
            let (whole, fraction) = digits.split_at(adjusted as usize + 1);
            write!(f, "{whole}.{fraction}")
        } else if self.exponent < 0 && adjusted >= -6 {
            write!(f, "0.{}{digits}", "0".repeat((-adjusted - 1) as usize))
        } else {
            let (first, rest) = digits.split_at(1);
            let point = if rest.is_empty() { "" } else { "." };
            write!(f, "{first}{point}{rest}E{adjusted:+}")
        }
    }
}

/// Parses a string like Elixir's `Decimal.new/1`, such as `-1.50`, `1e-3`, `NaN` or `Infinity`.
impl FromStr for Decimal {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Decimal, ValueError> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let parts = match &*unsigned.to_ascii_lowercase() {
            "inf" | "infinity" => Some((Coefficient::Infinite, 0)),
            "nan" => Some((Coefficient::NaN, 0)),
            number => finite(number),
        };
        let invalid = ValueError("the string is not a decimal number such as -1.50 or 1e-3");
        let (coefficient, exponent) = parts.ok_or(invalid)?;
        Ok(Decimal {
            is_negative: text.starts_with('-'),
            coefficient,
            exponent,
        })
    }
}

fn finite(number: &str) -> Option<(Coefficient, i64)> {
    let (number, exponent) = number.split_once('e').unwrap_or((number, "0"));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = [whole, fraction].concat();
    // Check the digits here, because the parser of `BigUint` would also accept a sign and
    // underscores.
    if !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let exponent = exponent.parse::<i128>().ok()?;
    let exponent = exponent.checked_sub(fraction.len() as i128)?;
    let coefficient = Coefficient::Finite(digits.parse().ok()?);
    Some((coefficient, exponent.try_into().ok()?))
}

#[cfg(feature = "rust_decimal")]
super::native::as_elixir!(rust_decimal::Decimal => Decimal);

#[cfg(feature = "rust_decimal")]
impl From<rust_decimal::Decimal> for Decimal {
    fn from(number: rust_decimal::Decimal) -> Decimal {
        Decimal {
            is_negative: number.is_sign_negative(),
            ..Decimal::new(number.mantissa(), -i64::from(number.scale()))
        }
    }
}

#[cfg(feature = "rust_decimal")]
impl TryFrom<Decimal> for rust_decimal::Decimal {
    type Error = ValueError;

    fn try_from(number: Decimal) -> Result<rust_decimal::Decimal, ValueError> {
        let exact = || {
            let (coefficient, exponent) = number.parts()?;
            let mut mantissa = i128::try_from(coefficient).ok()?;
            let mut scale = exponent.checked_neg()?;
            if mantissa == 0 {
                scale = scale.clamp(0, rust_decimal::Decimal::MAX_SCALE.into());
            }
            while scale < 0 {
                (mantissa, scale) = (mantissa.checked_mul(10)?, scale + 1);
            }
            let mut scale = u32::try_from(scale).ok()?;
            loop {
                match rust_decimal::Decimal::try_from_i128_with_scale(mantissa, scale) {
                    Ok(exact) => return Some(exact),
                    Err(_) if mantissa % 10 != 0 => return None,
                    Err(_) => (mantissa, scale) = (mantissa / 10, scale.checked_sub(1)?),
                }
            }
        };
        let mut exact = exact().ok_or(ValueError(
            "rust_decimal holds only finite numbers of up to 28 digits: round the Decimal first",
        ))?;
        exact.set_sign_negative(number.is_negative);
        Ok(exact)
    }
}

//! Reads Kubernetes quantities.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::core::v1::PersistentVolumeClaimSpec, apimachinery::pkg::api::resource::Quantity,
};

/// A size below this many bytes is assumed to have the wrong unit.
pub(crate) const PLAUSIBLE: u64 = 1 << 20;

/// Parses a size into bytes, rounding a fraction of one byte up to 1. Returns `None` for zero, which Kubernetes treats as unset.
#[must_use]
pub fn bytes(quantity: &Quantity) -> Option<u64> {
    let size = milli(&quantity.0).filter(|size| *size > 0)?;
    u64::try_from((size / 1_000).max(1)).ok()
}

/// The memory among a container's requests or limits, in bytes.
#[must_use]
pub fn memory(resources: Option<&BTreeMap<String, Quantity>>) -> Option<u64> {
    bytes(resources?.get("memory")?)
}

/// The size that a claim requests.
#[must_use]
pub fn requested_size(claim: &PersistentVolumeClaimSpec) -> Option<&Quantity> {
    claim.resources.as_ref()?.requests.as_ref()?.get("storage")
}

/// Parses a quantity into thousandths. Returns `None` if it is invalid or overflows.
#[must_use]
pub fn milli(text: &str) -> Option<i128> {
    let split = text
        .find(|c: char| !c.is_ascii_digit() && c != '.')
        .unwrap_or(text.len());
    let (number, suffix) = text.split_at(split);
    let (numerator, denominator): (i128, i128) = match suffix {
        "n" => (1, 1_000_000),
        "u" => (1, 1_000),
        "m" => (1, 1),
        "" => (1_000, 1),
        "k" => (1_000_000, 1),
        "M" => (1_000_000_000, 1),
        "G" => (1_000_000_000_000, 1),
        "T" => (1_000_000_000_000_000, 1),
        "P" => (1_000_000_000_000_000_000, 1),
        "Ki" => (1_000 << 10, 1),
        "Mi" => (1_000 << 20, 1),
        "Gi" => (1_000 << 30, 1),
        "Ti" => (1_000 << 40, 1),
        "Pi" => (1_000 << 50, 1),
        "E" => (10_i128.pow(21), 1),
        "Ei" => (1_000 << 60, 1),
        _ => {
            let exponent: i32 = suffix.strip_prefix(['e', 'E'])?.parse().ok()?;
            let power = 10_i128.checked_pow(exponent.unsigned_abs())?;
            if exponent < 0 {
                (1_000, power)
            } else {
                (power.checked_mul(1_000)?, 1)
            }
        }
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let scale = 10_i128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    digits
        .checked_mul(numerator)?
        .checked_div(denominator.checked_mul(scale)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_in_every_notation() {
        for (text, size) in [
            ("1.5Gi", Some(3 << 29)),
            ("129M", Some(129_000_000)),
            ("129e6", Some(129_000_000)),
            ("2000m", Some(2)),
            ("256m", Some(1)),
            ("0", None),
            ("1gb", None),
            ("1e99", None),
        ] {
            assert_eq!(bytes(&Quantity(text.to_owned())), size, "{text}");
        }
    }
}

//! Multiplies the generator of BLS12-381's group G1 by a secret scalar, with a precomputed table.
//!
//! `bls12_381` has no constant-time table. Its double-and-add takes about 5 ms per key in WebAssembly, which doubles the time
//! to generate a chain of 100 nodes. The table needs 64 additions instead of 255 additions and 255 doublings.

use std::sync::LazyLock;

use bls12_381::{G1Affine, G1Projective, Scalar};
use subtle::{ConditionallySelectable as _, ConstantTimeEq as _};

/// The number of hexadecimal digits in a scalar.
const DIGITS: usize = 64;

/// Row `i` holds `digit * 16^i * generator` for each digit from 0 to 15.
static TABLE: LazyLock<Vec<[G1Affine; 16]>> = LazyLock::new(|| {
    let mut base = G1Projective::generator();
    let mut table = vec![[G1Affine::identity(); 16]; DIGITS];
    for row in &mut table {
        let mut multiples = [G1Projective::identity(); 16];
        let mut sum = G1Projective::identity();
        for multiple in &mut multiples {
            *multiple = sum;
            sum += base;
        }
        G1Projective::batch_normalize(&multiples, row);
        base = sum;
    }
    table
});

/// Precomputes the table of multiples of the generator. This function runs at build time, so the table is stored in the WebAssembly
/// component.
pub fn warm() {
    LazyLock::force(&TABLE);
}

/// Returns `scalar * generator`. Neither branches nor memory accesses depend on the scalar.
pub fn multiply(scalar: &Scalar) -> G1Affine {
    let digits = scalar
        .to_bytes()
        .into_iter()
        .flat_map(|byte| [byte & 0xf, byte >> 4]);
    let mut sum = G1Projective::identity();
    for (row, digit) in TABLE.iter().zip(digits) {
        let mut selected = G1Affine::identity();
        for (multiple, index) in row.iter().zip(0_u8..) {
            selected.conditional_assign(multiple, index.ct_eq(&digit));
        }
        sum = sum.add_mixed(&selected);
    }
    sum.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_agrees_with_the_library() {
        let edges = [Scalar::zero(), Scalar::one(), -Scalar::one()];
        let small = [15, 16, 17, u64::MAX].map(Scalar::from);
        let large = (1..=32).map(|byte| Scalar::from_bytes_wide(&[byte; 64]));
        for scalar in edges.into_iter().chain(small).chain(large) {
            let expected = G1Affine::from(G1Affine::generator() * scalar);
            assert_eq!(multiply(&scalar), expected, "{scalar:?}");
        }
    }
}

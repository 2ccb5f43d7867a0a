//! Generates cryptographic keys from a source of random bytes that the caller provides.
//!
//! A plugin has no random generator, so it gets random bytes from the host. Bytes that do not form a valid key are discarded and drawn
//! again (rejection sampling), which keeps the distribution uniform. A source that never yields a valid key causes an error instead of
//! an endless loop.

use thiserror::Error;
use zeroize::{Zeroize, Zeroizing};

/// A function that returns the requested number of random bytes.
pub type EntropySource<'a> = dyn FnMut(u32) -> Vec<u8> + 'a;

/// The maximum number of attempts to generate a valid key. After that, the entropy source is considered broken. With a working source,
/// fewer than one in 2^32 attempts gives an invalid key.
const MAX_DRAWS: u32 = 64;

/// An error from generating a key from random bytes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EntropyError {
    /// The source returned the wrong number of bytes.
    #[error("entropy source returned {got} bytes instead of {wanted}")]
    Length {
        /// The number of bytes requested.
        wanted: usize,
        /// The number of bytes returned.
        got: usize,
    },
    /// The source never returned a valid key, for example because it always returns the same bytes.
    #[error("entropy source produced no valid key in {MAX_DRAWS} attempts")]
    NoValidKey,
}

/// Requests `N` random bytes and passes them to the callback (`accept`). Repeats this until the callback returns a value, and returns
/// that value.
///
/// Fails if the source returns the wrong number of bytes, or if the callback rejects every attempt.
pub fn draw<const N: usize, T>(
    source: &mut EntropySource<'_>,
    mut accept: impl FnMut(&[u8; N]) -> Option<T>,
) -> Result<T, EntropyError> {
    for _ in 0..MAX_DRAWS {
        let mut drawn = source(u32::try_from(N).unwrap_or(u32::MAX));
        let got = drawn.len();
        let candidate = <[u8; N]>::try_from(drawn.as_slice()).map(Zeroizing::new);
        drawn.zeroize();
        let candidate = candidate.map_err(|_| EntropyError::Length { wanted: N, got })?;
        if let Some(accepted) = accept(&candidate) {
            return Ok(accepted);
        }
    }
    Err(EntropyError::NoValidKey)
}

#[cfg(test)]
#[allow(clippy::indexing_slicing)]
mod tests {
    use super::*;

    #[test]
    fn draws_until_accepted() {
        let mut next = 0u8;
        let mut source = |n: u32| {
            next += 1;
            vec![next; n as usize]
        };
        let drawn = draw(&mut source, |b: &[u8; 2]| (b[0] == 3).then_some(*b));
        assert_eq!(drawn, Ok([3, 3]));
    }

    #[test]
    fn refuses_a_wrong_length() {
        let drawn = draw(&mut |_| vec![0; 3], |b: &[u8; 2]| Some(*b));
        assert_eq!(drawn, Err(EntropyError::Length { wanted: 2, got: 3 }));
    }

    #[test]
    fn a_source_without_valid_keys_ends() {
        let drawn: Result<(), _> = draw(&mut |n| vec![0; n as usize], |_: &[u8; 2]| None);
        assert_eq!(drawn, Err(EntropyError::NoValidKey));
    }
}

//! Derives pseudorandom bytes from a seed, for calls in which the host provides no entropy. Each block is SHA-256 of the seed and a
//! counter.

use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

/// Returns a deterministic entropy source. `seed` must have at least 32 random bytes and must be used only once.
pub fn source(seed: &[u8]) -> impl FnMut(u32) -> Vec<u8> + use<> {
    let seed = Zeroizing::new(seed.to_vec());
    let mut counter = 0_u64;
    move |length| {
        // A short seed would produce a weak key. Return no bytes, so that the caller fails.
        if seed.len() < 32 {
            return Vec::new();
        }
        let length = usize::try_from(length).unwrap_or_default();
        let mut bytes = Vec::with_capacity(length + 32);
        while bytes.len() < length {
            let block = Sha256::new()
                .chain_update(seed.as_slice())
                .chain_update(counter.to_be_bytes())
                .finalize();
            bytes.extend(<[u8; 32]>::from(block));
            counter += 1;
        }
        bytes.truncate(length);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_goes_on_and_is_the_same_for_one_seed() {
        let (mut one, mut same) = (source(&[1; 32]), source(&[1; 32]));
        let first = one(40);
        assert_eq!((first.len(), &first), (40, &same(40)));
        assert_ne!(one(40), first);
        assert_ne!(source(&[2; 32])(40), first);
        assert!(source(&[])(4).is_empty());
    }
}

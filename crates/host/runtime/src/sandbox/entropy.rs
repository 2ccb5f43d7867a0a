//! Provides random bytes to plugins, with a separate stream for each plugin and subject.

use chain_diagnostic::Diagnose;
use sha2::{Digest, Sha256};

/// The maximum number of bytes per request. The next request continues the stream.
const MAX_REQUEST: u32 = 1 << 20;

/// A stream of random bytes: SHA-256 in counter mode over a 32-byte seed from the host.
#[derive(Clone)]
pub struct Entropy {
    seed: [u8; 32],
    counter: u64,
    rest: Vec<u8>,
}

/// Why a request for random bytes was refused. The call then fails, because a plugin that continued would generate predictable keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Diagnose)]
pub enum EntropyRefusal {
    /// The request was made outside `provision`.
    #[error("it requested {0} random bytes, but randomness is only available in `provision`")]
    #[hint(
        "this is a bug in the \
         plugin: generate random values in `provision` and keep them; in an operation, use the `seed` of the request"
    )]
    Phase(u32),
    /// The request exceeds the size limit.
    #[error("it requested {0} random bytes in one call, but the limit is {MAX_REQUEST}")]
    #[hint(
        "this is a bug in the plugin: \
         split the request into several calls, which each return different bytes"
    )]
    Length(u32),
}

impl Entropy {
    /// Derives the random stream for one plugin instance and one subject. `run` is the random seed of the current command.
    pub fn stream(run: &[u8; 32], plugin: &str, instance: &str, subject: &str) -> Self {
        let mut hash = Sha256::new();
        hash.update(run);
        for part in [plugin, instance, subject] {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part.as_bytes());
        }
        Self {
            seed: hash.finalize().into(),
            counter: 0,
            rest: Vec::new(),
        }
    }

    /// Returns the next `length` bytes.
    pub fn take(&mut self, length: usize) -> Vec<u8> {
        while self.rest.len() < length {
            let mut hash = Sha256::new();
            hash.update(self.seed);
            hash.update(self.counter.to_be_bytes());
            self.counter += 1;
            self.rest.extend_from_slice(&hash.finalize());
        }
        let rest = self.rest.split_off(length);
        std::mem::replace(&mut self.rest, rest)
    }
}

/// Returns the next bytes of a guest's stream. `stream` is `None` outside `provision`.
pub(super) fn draw(stream: Option<&mut Entropy>, length: u32) -> Result<Vec<u8>, EntropyRefusal> {
    match stream {
        Some(stream) if length <= MAX_REQUEST => Ok(stream.take(length as usize)),
        Some(_) => Err(EntropyRefusal::Length(length)),
        None => Err(EntropyRefusal::Phase(length)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream() -> Entropy {
        Entropy::stream(&[7; 32], "kms_sm", "kms", "node/node0")
    }

    #[test]
    fn the_bytes_of_a_stream_never_change() {
        let drawn = draw(Some(&mut stream()), 40).unwrap();
        assert_eq!(
            hex::encode(drawn),
            "593fedb107f4c341bd50242429b3a04c9e0f0f9c5f6dce6906adcae6adf379bc9b4e65b6f2dea4e4"
        );
    }

    #[test]
    fn a_request_of_any_length_goes_on_where_the_last_one_ended() {
        let whole = draw(Some(&mut stream()), 10_000).unwrap();
        assert_eq!(whole.len(), 10_000);
        let mut pieces = stream();
        let lengths = [4096, 0, 1, 4097, 1806];
        let joined: Vec<u8> = lengths
            .into_iter()
            .flat_map(|length| draw(Some(&mut pieces), length).unwrap())
            .collect();
        assert!(joined == whole);
    }

    #[test]
    fn what_cannot_be_given_is_refused_and_never_empty() {
        assert_eq!(draw(None, 32), Err(EntropyRefusal::Phase(32)));
        let most = draw(Some(&mut stream()), MAX_REQUEST).unwrap();
        assert_eq!(most.len(), 1 << 20);
        assert_eq!(
            draw(Some(&mut stream()), MAX_REQUEST + 1),
            Err(EntropyRefusal::Length(MAX_REQUEST + 1))
        );
    }
}

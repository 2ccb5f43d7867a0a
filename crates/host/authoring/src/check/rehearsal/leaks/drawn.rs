//! Splits the random bytes that a plugin received into short pieces. The leak check searches the public output for each piece.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Phase;

use chain_render::manifest::leak::Scanner;
use chain_render::run::Outcome;
use chain_runtime::Entropy;

/// How many random bytes to check for each subject, from the start of its random stream. Later bytes are usually padding or noise, and
/// rarely a key.
const DRAWN: usize = 1024;
/// The length, in bytes, of each piece of random data to search for. Pieces overlap, and start every [`STEP`] bytes. Any 32-byte key from
/// the random stream therefore contains at least one complete piece.
const PIECE: usize = 16;
const STEP: usize = 8;

/// The random bytes that the host offered to a plugin, by subject ID. The plugin may have used them to generate keys.
pub struct Drawn(Vec<(String, Vec<u8>)>);

impl Drawn {
    /// Recomputes a plugin's entropy streams for a run with this seed.
    pub fn new(plugin: &str, outcome: &Outcome, seed: &[u8; 32]) -> Self {
        let mut all = Vec::new();
        for service in outcome
            .services
            .iter()
            .filter(|service| service.plugin.name() == plugin)
        {
            let kinds = service.plugin.descriptor.on.get(&Phase::Provision);
            let provisioned = |kind: &String| kinds.is_some_and(|kinds| kinds.contains(kind));
            let subjects = outcome.subjects.iter();
            for subject in subjects.filter(|subject| !subject.foreign && provisioned(&subject.kind))
            {
                let mut stream = Entropy::stream(seed, plugin, &service.instance, &subject.id);
                all.push((subject.id.clone(), stream.take(DRAWN)));
            }
        }
        Self(all)
    }
}

/// The pieces of a plugin's random bytes that must stay secret. Pieces that appear in a public item, such as a certificate, are excluded.
pub struct Pieces<'a>(Vec<(&'a str, &'a [u8])>);

impl<'a> Pieces<'a> {
    /// Splits the plugin's random bytes into pieces. Drops the pieces that appear in a public item (`public`), such as a certificate.
    pub fn new<'p>(drawn: &'a Drawn, public: impl Iterator<Item = &'p [u8]>) -> Self {
        let cut = |(about, bytes): &'a (String, Vec<u8>)| {
            let pieces = bytes.windows(PIECE).step_by(STEP);
            pieces.map(move |piece| (about.as_str(), piece))
        };
        let pieces: Vec<(&str, &[u8])> = drawn.0.iter().flat_map(cut).collect();
        let numbered = pieces.iter().enumerate();
        let scanner =
            Scanner::new(numbered.map(|(number, (_, piece))| (number.to_string(), *piece)));
        let mut seen = BTreeSet::new();
        for bytes in public {
            seen.extend(scanner.all_in(bytes));
            // PEM wraps base64 across lines, so also search without whitespace.
            let joined = bytes.iter().filter(|byte| !byte.is_ascii_whitespace());
            let joined: Vec<u8> = joined.copied().collect();
            seen.extend(scanner.all_in(&joined));
        }
        let numbered = pieces.iter().enumerate();
        let secret = numbered.filter(|(number, _)| !seen.contains(number.to_string().as_str()));
        Self(secret.map(|(_, piece)| *piece).collect())
    }

    /// Returns each piece of random bytes, paired with a description for error messages.
    pub fn named(&self) -> impl Iterator<Item = (String, &'a [u8])> {
        self.0
            .iter()
            .map(|(about, piece)| (format!("random bytes generated for {about}"), *piece))
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn what_is_made_public_is_not_looked_for() {
        let bytes = Entropy::stream(&[7; 32], "ca", "ca", "org/a").take(DRAWN);
        let drawn = Drawn(vec![("org/a".to_owned(), bytes.clone())]);
        let all = Pieces::new(&drawn, std::iter::empty()).0.len();
        assert_eq!(all, 127);
        // Put 32 of the random bytes into a PEM certificate. These bytes contain three overlapping pieces, which then no longer count as
        // secret.
        let certificate = [b"before", &bytes[64..96], b"after"].concat();
        let mut pem = STANDARD.encode(certificate);
        pem.insert(20, '\n');
        let left = Pieces::new(&drawn, [pem.as_bytes()].into_iter());
        assert_eq!(left.0.len(), all - 3);
    }
}

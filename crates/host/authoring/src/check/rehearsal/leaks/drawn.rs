//! The random bytes that a plugin draws, in pieces that can be looked for.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Phase;

use chain_render::manifest::leak::Scanner;
use chain_render::run::Outcome;
use chain_runtime::Entropy;

/// Bytes that are looked at of each stream: what is drawn later is padding and noise, seldom a key.
const DRAWN: usize = 1024;
/// Bytes of a piece, and from one piece to the next: a key of 32 bytes has a whole one, wherever in the stream it begins.
const PIECE: usize = 16;
const STEP: usize = 8;

/// What a plugin can have drawn, by subject.
pub struct Drawn(Vec<(String, Vec<u8>)>);

impl Drawn {
    /// The streams of a plugin in a run with this seed.
    pub fn new(plugin: &str, outcome: &Outcome, seed: &[u8; 32]) -> Self {
        let mut all = Vec::new();
        for service in outcome
            .services
            .iter()
            .filter(|it| it.plugin.name() == plugin)
        {
            let kinds = service.plugin.descriptor.on.get(&Phase::Provision);
            let provisioned = |kind: &String| kinds.is_some_and(|kinds| kinds.contains(kind));
            let subjects = outcome.subjects.iter();
            for subject in subjects.filter(|it| !it.foreign && provisioned(&it.kind)) {
                let mut stream = Entropy::stream(seed, plugin, &service.instance, &subject.id);
                all.push((subject.id.clone(), stream.take(DRAWN)));
            }
        }
        Self(all)
    }
}

/// Pieces of what was drawn, without those that stand in public items.
pub struct Pieces<'a>(Vec<(&'a str, &'a [u8])>);

impl<'a> Pieces<'a> {
    /// Cuts what was drawn into pieces, and leaves out those that somebody made public.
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
            // The lines of PEM cut its base64 into parts.
            let joined = bytes.iter().filter(|byte| !byte.is_ascii_whitespace());
            let joined: Vec<u8> = joined.copied().collect();
            seen.extend(scanner.all_in(&joined));
        }
        let numbered = pieces.iter().enumerate();
        let secret = numbered.filter(|(number, _)| !seen.contains(number.to_string().as_str()));
        Self(secret.map(|(_, piece)| *piece).collect())
    }

    /// The pieces with the names that messages give them.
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
        // A certificate in PEM with 32 of the bytes somewhere in it: three pieces.
        let certificate = [b"before", &bytes[64..96], b"after"].concat();
        let mut pem = STANDARD.encode(certificate);
        pem.insert(20, '\n');
        let left = Pieces::new(&drawn, [pem.as_bytes()].into_iter());
        assert_eq!(left.0.len(), all - 3);
    }
}

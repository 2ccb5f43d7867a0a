//! Finds secrets of the chain in objects that are not Secrets.
//!
//! The scanner searches every string of such an object for every provisioned secret in raw, hex (either case) and Base64 (any
//! alignment) form. It also searches the decoded `binaryData`. A Bloom filter over the secrets' first bytes lets one pass find all of
//! them. `plugin check` scans facts, files and log lines in the same way.

use std::collections::{BTreeSet, HashMap};
use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::problem::Problem;
use chain_model::object::{Object, text};

/// The minimum length of a secret to search for. A shorter secret could match by chance.
pub const MIN_SECRET_LENGTH: usize = 8;
/// The number of leading bytes by which patterns are indexed.
const PREFIX_LENGTH: usize = 8;

/// How a secret is encoded in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SecretEncoding {
    Raw,
    Hex,
    HexUpper,
    /// Base64 of the secret after skipping this many bytes. Skipping 0, 1 or 2 bytes covers every alignment within a longer text.
    Base64(usize),
}

impl SecretEncoding {
    const ALL: [Self; 6] = [
        Self::Raw,
        Self::Hex,
        Self::HexUpper,
        Self::Base64(0),
        Self::Base64(1),
        Self::Base64(2),
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Raw => "raw",
            Self::Hex | Self::HexUpper => "hex",
            Self::Base64(_) => "base64",
        }
    }

    /// Returns how many bytes of the secret are needed to produce the first [`PREFIX_LENGTH`] encoded bytes.
    fn start(self) -> usize {
        match self {
            Self::Raw => PREFIX_LENGTH,
            Self::Hex | Self::HexUpper => PREFIX_LENGTH / 2,
            Self::Base64(skip) => skip + PREFIX_LENGTH / 4 * 3,
        }
    }

    fn encode(self, bytes: &[u8]) -> Vec<u8> {
        match self {
            Self::Raw => bytes.trim_ascii().to_vec(),
            Self::Hex => hex::encode(bytes).into_bytes(),
            Self::HexUpper => hex::encode_upper(bytes).into_bytes(),
            Self::Base64(skip) => {
                // Encode only complete 3-byte groups, because their encoding does not depend on the surrounding bytes.
                let inner = bytes.get(skip..).unwrap_or_default();
                let whole = inner.get(..inner.len() / 3 * 3).unwrap_or_default();
                STANDARD.encode(whole).into_bytes()
            }
        }
    }
}

struct Secret<'a> {
    name: String,
    bytes: &'a [u8],
}

/// An occurrence of a secret outside a Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leak {
    /// The path of the value, such as `spec.containers[a].env[PASSWORD].value`. Empty for plain text.
    pub path: String,
    /// The name of the secret, never its bytes.
    pub secret: String,
    /// The encoding that was found: `raw`, `hex` or `base64`.
    pub encoding: &'static str,
}

/// One segment of the path to a value.
#[derive(Clone, Copy)]
enum Step<'v> {
    Key(&'v str),
    /// A list entry, identified by its `name` or else by its index.
    Entry(&'v str, usize),
}

fn path_text(steps: &[Step<'_>]) -> String {
    let mut path = String::new();
    for step in steps {
        match *step {
            Step::Key(key) if path.is_empty() => path.push_str(key),
            Step::Key(key) => path.extend([".", key]),
            Step::Entry("", index) => path.extend(["[", &index.to_string(), "]"]),
            Step::Entry(name, _) => path.extend(["[", name, "]"]),
        }
    }
    path
}

/// The index of a secret, and one of its encodings.
type Pattern = (usize, SecretEncoding);

/// The encoded secrets that start with the same bytes. There may be many, because all PEM keys and certificates have the same start.
#[derive(Default)]
struct Candidates {
    secrets: Vec<Pattern>,
    /// The full encoded secrets, sorted. They are computed only when a scan first finds their prefix, because a secret can be as large
    /// as a whole database.
    texts: OnceLock<Vec<(Vec<u8>, Pattern)>>,
}

impl Candidates {
    /// Returns the patterns that `text` starts with.
    fn at_start_of(&self, text: &[u8], all: &[Secret<'_>]) -> Vec<Pattern> {
        let mut left: &[_] = self.texts.get_or_init(|| {
            let encode =
                |pattern: &Pattern| Some((pattern.1.encode(all.get(pattern.0)?.bytes), *pattern));
            let mut texts: Vec<_> = self.secrets.iter().filter_map(encode).collect();
            texts.sort_by(|a, b| a.0.cmp(&b.0));
            texts
        });
        let (mut found, mut at) = (Vec::new(), PREFIX_LENGTH);
        // Invariant: all remaining candidates match `text` up to `at`.
        while !left.is_empty() {
            let (whole, longer) =
                left.split_at(left.partition_point(|candidate| candidate.0.len() <= at));
            found.extend(whole.iter().map(|candidate| candidate.1));
            let from = longer.partition_point(|candidate| candidate.0.get(at) < text.get(at));
            let to = longer.partition_point(|candidate| candidate.0.get(at) <= text.get(at));
            left = longer.get(from..to).unwrap_or_default();
            at += 1;
        }
        found
    }
}

/// An index of secrets to search for.
pub struct Scanner<'a> {
    secrets: Vec<Secret<'a>>,
    /// The candidates, by the first bytes of their encoded form.
    prefixes: HashMap<u64, Candidates>,
    /// A Bloom filter with two bits per prefix. It rules out most positions without a lookup in `prefixes`.
    filter: Vec<u64>,
}

impl<'a> Scanner<'a> {
    /// Builds an index of secrets. Each secret comes with the name to use in messages.
    pub fn new(secrets: impl IntoIterator<Item = (String, &'a [u8])>) -> Self {
        let mut scanner = Self {
            secrets: Vec::new(),
            prefixes: HashMap::new(),
            filter: Vec::new(),
        };
        for (name, bytes) in secrets {
            let trimmed = bytes.trim_ascii();
            if trimmed.len() < MIN_SECRET_LENGTH {
                continue;
            }
            for encoding in SecretEncoding::ALL {
                let of = if encoding == SecretEncoding::Raw {
                    trimmed
                } else {
                    bytes
                };
                scanner.add(encoding, of.get(..encoding.start()).unwrap_or(of));
            }
            scanner.secrets.push(Secret { name, bytes });
        }
        // Size the Bloom filter at one 64-bit word per prefix. About one position in a thousand is then a false positive.
        let words = scanner.prefixes.len().next_power_of_two().max(1024);
        scanner.filter = vec![0; words];
        for prefix in scanner.prefixes.keys() {
            let (word, mask) = filter_bits(*prefix, words);
            if let Some(slot) = scanner.filter.get_mut(word) {
                *slot |= mask;
            }
        }
        scanner
    }

    /// Adds one encoding of a secret to the prefix index. `beginning` holds the first bytes of the secret. The caller must push the
    /// secret to `self.secrets` afterward, because the index entry refers to the next free position there.
    fn add(&mut self, encoding: SecretEncoding, beginning: &[u8]) {
        let text = match encoding {
            SecretEncoding::Raw => beginning.to_vec(),
            encoding => encoding.encode(beginning),
        };
        let Some(prefix) = text.first_chunk::<PREFIX_LENGTH>() else {
            return;
        };
        self.prefixes
            .entry(u64::from_le_bytes(*prefix))
            .or_default()
            .secrets
            .push((self.secrets.len(), encoding));
    }

    /// Returns whether there are no secrets to search for.
    pub fn is_empty(&self) -> bool {
        self.secrets.is_empty()
    }

    /// Scans an object, unless it is a Secret.
    pub fn scan(&self, object: &Object) -> Vec<Problem> {
        if object.kind() == "Secret" {
            return Vec::new();
        }
        let problem = |leak: Leak| Problem::Leak {
            object: object.display(),
            path: leak.path,
            secret: leak.secret,
            encoding: leak.encoding.to_owned(),
        };
        self.in_value(&object.value)
            .into_iter()
            .map(problem)
            .collect()
    }

    /// Scans all keys and strings in a JSON value.
    pub fn in_value(&self, value: &Value) -> Vec<Leak> {
        let mut leaks = Vec::new();
        if !self.is_empty() {
            self.walk(value, &mut Vec::new(), &mut leaks);
        }
        leaks
    }

    /// Scans a text or a file, and returns the first leak.
    pub fn in_bytes(&self, bytes: &[u8]) -> Option<Leak> {
        let (secret, encoding) = self.find(bytes)?;
        Some(leak(&[], secret, encoding))
    }

    /// Returns the names of all secrets that occur in a text or a file.
    pub fn all_in(&self, bytes: &[u8]) -> BTreeSet<&str> {
        self.matches(bytes).map(|(secret, _)| secret).collect()
    }

    fn walk<'v>(&self, value: &'v Value, path: &mut Vec<Step<'v>>, leaks: &mut Vec<Leak>) {
        match value {
            Value::Object(map) => {
                for (key, value) in map {
                    path.push(Step::Key(key));
                    if let Some((secret, encoding)) = self.find(key.as_bytes()) {
                        leaks.push(leak(path, secret, encoding));
                    }
                    self.walk(value, path, leaks);
                    path.pop();
                }
            }
            Value::Array(list) => {
                for (index, value) in list.iter().enumerate() {
                    path.push(Step::Entry(text(value, &["name"]), index));
                    self.walk(value, path, leaks);
                    path.pop();
                }
            }
            Value::String(text) => {
                let mut found = self.find(text.as_bytes());
                if let (None, Some(Step::Key("binaryData"))) = (found, path.first()) {
                    let raw = STANDARD.decode(text).unwrap_or_default();
                    found = self.find(&raw);
                }
                if let Some((secret, encoding)) = found {
                    leaks.push(leak(path, secret, encoding));
                }
            }
            _ => {}
        }
    }

    fn find(&self, text: &[u8]) -> Option<(&str, SecretEncoding)> {
        self.matches(text).next()
    }

    /// Returns the name and encoding of every occurrence of a secret in `text`.
    fn matches(&self, text: &[u8]) -> impl Iterator<Item = (&str, SecretEncoding)> {
        let (mut found, mut rest) = (Vec::new(), text);
        let filter = self.filter.as_slice();
        while let (Some(prefix), [_, later @ ..]) = (rest.first_chunk(), rest) {
            let prefix = u64::from_le_bytes(*prefix);
            let (word, mask) = filter_bits(prefix, filter.len());
            if filter.get(word).is_some_and(|bits| bits & mask == mask)
                && let Some(candidates) = self.prefixes.get(&prefix)
            {
                found.extend(candidates.at_start_of(rest, &self.secrets));
            }
            rest = later;
        }
        let named = |(index, encoding): Pattern| Some((&*self.secrets.get(index)?.name, encoding));
        found.into_iter().filter_map(named)
    }
}

fn leak(path: &[Step<'_>], secret: &str, encoding: SecretEncoding) -> Leak {
    Leak {
        path: path_text(path),
        secret: secret.to_owned(),
        encoding: encoding.name(),
    }
}

/// Returns the word index and bit mask of a prefix in the filter. `words` must be a power of two.
fn filter_bits(prefix: u64, words: usize) -> (usize, u64) {
    let hash = prefix.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let word = usize::try_from(hash >> 32).unwrap_or_default() & (words - 1);
    (word, 1 << (hash >> 58) | 1 << ((hash >> 52) & 63))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const KEY: &[u8] = b"\x01\x02secret key of thirty-two bytes";

    fn scan(value: Value) -> Vec<String> {
        let scanner = Scanner::new([("node-0/kms.key".to_owned(), KEY)]);
        let object = Object {
            cluster: String::new(),
            value,
        };
        scanner
            .scan(&object)
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    fn map(text: String) -> Value {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"f": text}})
    }

    #[test]
    fn a_secret_is_found_raw_in_hex_and_in_base64_at_any_alignment() {
        for (text, encoding) in [
            (format!("x{}", hex::encode(KEY)), "hex"),
            (format!("0x{}", hex::encode_upper(KEY)), "hex"),
            (STANDARD.encode(KEY), "base64"),
            (STANDARD.encode([b"a", KEY, b"tail"].concat()), "base64"),
            (STANDARD.encode([b"ab", KEY].concat()), "base64"),
        ] {
            assert_eq!(
                scan(map(text)),
                [format!(
                    "configmap/c: data.f contains the chain's secret node-0/kms.key ({encoding}); anyone with read access to the namespace could read it"
                )]
            );
        }
        let raw = String::from_utf8(KEY.to_vec()).unwrap();
        assert_eq!(scan(map(format!("key: {raw}\n"))).len(), 1);
        let binary = json!({"kind": "ConfigMap", "binaryData": {"f": STANDARD.encode([&[0xff][..], KEY].concat())}});
        assert_eq!(scan(binary).len(), 1);
    }

    #[test]
    fn secrets_may_hold_secrets_and_other_text_is_fine() {
        assert!(scan(json!({"kind": "Secret", "data": {"f": STANDARD.encode(KEY)}})).is_empty());
        assert!(scan(map("nothing here".repeat(1000))).is_empty());
    }

    #[test]
    fn a_place_in_a_list_is_told_by_its_name() {
        let pod = json!({"kind": "Pod", "spec": {"containers": [
            {"name": "a", "args": ["--key", hex::encode(KEY)], "env": [{"name": "KEY", "value": hex::encode(KEY)}]},
        ]}});
        let scanner = Scanner::new([("key".to_owned(), KEY)]);
        let leaks = scanner.in_value(&pod);
        let paths: Vec<&str> = leaks.iter().map(|leak| leak.path.as_str()).collect();
        assert_eq!(
            paths,
            [
                "spec.containers[a].args[1]",
                "spec.containers[a].env[KEY].value"
            ]
        );
    }

    #[test]
    fn all_secrets_of_a_text_are_found() {
        let other = b"another secret of the chain";
        let scanner = Scanner::new([
            ("key".to_owned(), KEY),
            ("other".to_owned(), &other[..]),
            ("none".to_owned(), &b"that stands nowhere"[..]),
        ]);
        let text = format!("{} {}", STANDARD.encode(other), hex::encode(KEY));
        assert!(
            scanner
                .all_in(text.as_bytes())
                .into_iter()
                .eq(["key", "other"])
        );
        assert_eq!(scanner.in_bytes(b"nothing of theirs"), None);
    }

    #[test]
    fn secrets_that_begin_alike_are_told_apart() {
        let keys: Vec<String> = (0..200)
            .map(|number| format!("-----BEGIN KEY-----{number}"))
            .collect();
        let named = keys.iter().enumerate();
        let scanner = Scanner::new(named.map(|(at, key)| (at.to_string(), key.as_bytes())));
        let found = |text: &str| Vec::from_iter(scanner.all_in(text.as_bytes()));
        assert_eq!(found("a -----BEGIN KEY-----173"), ["1", "17", "173"]);
        assert_eq!(found("-----BEGIN KEY-----9x"), ["9"]);
        assert!(found("-----BEGIN CERTIFICATE-----1 -----BEGIN KEY-----").is_empty());
    }

    #[test]
    fn short_secrets_are_not_looked_for() {
        let scanner = Scanner::new([("pw".to_owned(), &b"admin"[..])]);
        assert!(scanner.is_empty());
    }
}

//! Simulates the version that a Besu node reports, and which validator versions are compatible.

use serde_json::Value;

use super::snapshot::{items, text};

/// The Besu container of a pod.
#[derive(Clone)]
pub struct Besu {
    version: String,
    identity: Option<String>,
    has_flag: bool,
}

impl Besu {
    pub fn of(pod: &Value) -> Option<Self> {
        let mut containers = items(&pod["spec"]["containers"]);
        let container = containers.find(|container| container["name"] == "besu")?;
        let (_, tag) = text(&container["image"]).rsplit_once(':')?;
        let argument =
            |prefix| items(&container["args"]).find_map(|word| text(word).strip_prefix(prefix));
        Some(Self {
            version: if tag.contains('.') { tag } else { "26.11.2" }.to_owned(),
            identity: argument("--identity=").map(|identity| format!("{identity}/")),
            has_flag: argument("--Xbft-legacy-protocol-encoding=") == Some("true"),
        })
    }

    pub fn client_name(&self) -> String {
        let identity = self.identity.as_deref().unwrap_or_default();
        format!(
            "besu/{identity}v{}/linux-x86_64/openjdk-java-21",
            self.version
        )
    }

    fn is_from(&self, release: [u32; 2]) -> bool {
        let numbers = self
            .version
            .split('.')
            .map_while(|part| part.parse::<u32>().ok());
        numbers.take(2).ge(release)
    }

    /// Returns `false` if Besu would exit because of an unknown flag.
    pub fn starts(&self) -> bool {
        !self.has_flag || self.is_from([26, 6])
    }

    /// Returns three flags that describe which consensus message encodings this Besu version supports. The flags mean, in order: reads both
    /// encodings, writes the legacy encoding, and writes the current encoding. Nodes can produce blocks together only if one of the flags
    /// is true for all of them.
    pub fn groups(&self) -> [bool; 3] {
        let writes_legacy = self.has_flag || !self.is_from([26, 1]);
        [self.is_from([26, 6]), writes_legacy, !writes_legacy]
    }
}

//! Loads the published test vectors from `tests/fixtures/cita-cloud/vectors.json`.

use serde_json::Value;

const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

/// Returns the entry named `key` in the JSON file of test vectors.
pub fn vector(key: &str) -> Value {
    let all: Value = serde_json::from_str(VECTORS).unwrap();
    all[key].clone()
}

/// Returns the `cases` array of the entry named `key` in the JSON file of test vectors.
pub fn cases(key: &str) -> Vec<Value> {
    vector(key)["cases"].as_array().unwrap().clone()
}

/// Returns a string field.
pub fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap()
}

/// Decodes a hex field of exactly `N` bytes, with an optional `0x` prefix.
pub fn bytes<const N: usize>(value: &Value, key: &str) -> [u8; N] {
    let hexed = text(value, key);
    let digits = hexed.strip_prefix("0x").unwrap_or(hexed);
    hex::decode(digits).unwrap().try_into().unwrap()
}

/// A reference file (golden file) that the `runner_k8s` tool wrote for one node in a test scenario.
pub struct GoldenFile {
    pub scenario: String,
    pub node: usize,
    pub nodes: usize,
    pub text: String,
}

/// Returns every golden file named `name`, across all scenarios and nodes.
pub fn golden_files(name: &str) -> Vec<GoldenFile> {
    let scenarios = vector("golden_seed_runner_k8s")["scenarios"].clone();
    let mut found = Vec::new();
    for (scenario, written) in scenarios.as_object().unwrap() {
        let files = written["files"].as_object().unwrap();
        let of_nodes: Vec<(usize, &Value)> = files
            .iter()
            .filter_map(|(path, text)| {
                let path = path.strip_prefix("cita-cloud/test-chain/node")?;
                let (index, file) = path.split_once('/')?;
                (file == name).then(|| (index.parse().unwrap(), text))
            })
            .collect();
        let nodes = of_nodes.len();
        found.extend(of_nodes.into_iter().map(|(node, text)| GoldenFile {
            scenario: scenario.clone(),
            node,
            nodes,
            text: text.as_str().unwrap().to_owned(),
        }));
    }
    assert!(!found.is_empty(), "no golden file called {name}");
    found
}

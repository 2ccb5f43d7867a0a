//! Reads `beach.yaml`, the configuration file of a fictional older tool:
//!
//! ```yaml
//! beach:
//!   name: demo
//!   circles: [inner, outer]
//!   nodes: [ann, bob, cem]
//! ```

use chain_plugin_sdk::descriptor::Format;
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{Blob, Convert, Diagnostics, error, yaml};
use serde::Deserialize;

/// Name of the format.
const BEACH: &str = "beach";

/// Returns the format for the plugin descriptor.
pub fn format() -> Format {
    Format {
        name: BEACH.into(),
        detect: vec!["beach.yaml".into()],
        keys: vec![BEACH.into()],
        read: true,
        ..Format::default()
    }
}

/// Converts `beach.yaml` to a chain spec.
pub struct BeachReader;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    beach: Beach,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Beach {
    name: String,
    circles: Vec<String>,
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Node {
    name: String,
}

impl Convert for BeachReader {
    fn read(_format: &str, files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
        let mut found = Err(vec![error(BEACH, "", "no input file")]);
        for file in files {
            found = read(&file);
        }
        let Beach {
            name,
            circles,
            nodes,
        } = found?;
        let nodes: Vec<_> = nodes
            .iter()
            .map(|node| json!({"name": node.name}))
            .collect();
        let chain = json!({
            "metadata": {"name": name},
            "spec": {"stack": "pebble", "nodes": nodes, "circles": circles},
        });
        Ok((chain.to_string(), vec![]))
    }
}

/// Parses the file. The host has already decoded the text and preserved its line numbers, so errors can cite them.
fn read(file: &Blob) -> Result<Beach, Diagnostics> {
    let refuse = |line: usize, what: String| {
        let message = format!("{}, line {line}: {what}", file.name);
        vec![error(BEACH, "", message)]
    };
    let text = String::from_utf8_lossy(&file.bytes);
    let tree =
        yaml::Node::parse(&text).map_err(|cause| refuse(cause.mark.line, cause.to_string()))?;
    let File { beach } = tree
        .read()
        .map_err(|cause| refuse(cause.mark.line, cause.to_string()))?;
    Ok(beach)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, String> {
        let file = Blob {
            name: "beach.yaml".into(),
            bytes: text.into(),
        };
        BeachReader::read(BEACH, vec![file])
            .map(|(chain, _)| chain)
            .map_err(|faults| faults[0].message.clone())
    }

    #[test]
    fn a_word_stands_for_an_entry_with_that_name() {
        let chain = read("beach: {name: demo, circles: inner, nodes: [ann, {name: bob}]}").unwrap();
        assert!(chain.contains(r#""circles":["inner"]"#), "{chain}");
        assert!(
            chain.contains(r#"[{"name":"ann"},{"name":"bob"}]"#),
            "{chain}"
        );
    }

    #[test]
    fn what_does_not_fit_is_told_with_its_line() {
        let fault = read("beach:\n  name: demo\n  circels: 2\n").unwrap_err();
        assert!(fault.starts_with("beach.yaml, line 3: "), "{fault}");
    }
}

//! Mermaid flowchart output, which Markdown viewers can display.

use std::fmt::Write as _;

use super::{colors, remarks};
use chain_commands::network_graph::{Health, NetworkGraph};

/// The Mermaid class name of each health state.
const CLASSES: [(Health, &str); 5] = [
    (Health::Ready, "ready"),
    (Health::Starting, "starting"),
    (Health::Silent, "silent"),
    (Health::Failed, "failed"),
    (Health::Stopped, "stopped"),
];

/// Renders the graph as a Mermaid flowchart.
pub fn render(graph: &NetworkGraph) -> String {
    let mut text = "graph LR\n".to_owned();
    let is_grouped = graph.groups.len() > 1;
    for (at, group) in graph.groups.iter().enumerate() {
        if is_grouped {
            let _ = writeln!(text, "  subgraph g{at}[\"{}\"]", quoted(&group.name));
        }
        let nodes = graph.nodes.iter().enumerate();
        for (number, node) in nodes.filter(|(_, node)| node.group == at) {
            let lines = std::iter::once(node.name.clone()).chain(remarks(node));
            let lines: Vec<String> = lines.map(|line| quoted(&line)).collect();
            let class = CLASSES.iter().find(|(health, _)| *health == node.health);
            let class = class.map_or("", |(_, name)| name);
            let _ = writeln!(text, "  n{number}[\"{}\"]:::{class}", lines.join("<br>"));
        }
        if is_grouped {
            text.push_str("  end\n");
        }
    }
    for (one, other) in &graph.links {
        let _ = writeln!(text, "  n{one} --- n{other}");
    }
    for (health, class) in CLASSES {
        if graph.nodes.iter().any(|node| node.health == health) {
            let (fill, ink) = colors(health);
            let _ = writeln!(
                text,
                "  classDef {class} fill:{fill},color:{ink},stroke:none"
            );
        }
    }
    text
}

/// Escapes text for a quoted Mermaid label. Characters that could be markup become numeric entity codes.
fn quoted(text: &str) -> String {
    let mut quoted = String::new();
    for character in text.chars() {
        if character.is_alphanumeric() || " -_.,:/".contains(character) {
            quoted.push(character);
        } else if !character.is_control() {
            let _ = write!(quoted, "#{};", u32::from(character));
        }
    }
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_the_cluster_are_no_markup() {
        insta::assert_snapshot!(render(&super::super::sample()), @r#"
        graph LR
          subgraph g0["org1"]
          n0["p0.org1<br>a 12, leader"]:::ready
          n1["p1.org1"]:::ready
          end
          subgraph g1["org2"]
          n2["p0.org2<br>Err#34;#60;b#62;#38;"]:::failed
          end
          n0 --- n1
          classDef ready fill:#0f7a55,color:#ffffff,stroke:none
          classDef failed fill:#c0362c,color:#ffffff,stroke:none
        "#);
    }
}

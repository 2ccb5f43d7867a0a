//! Graphviz DOT output.

use std::fmt::Write as _;

use super::{colors, remarks};
use chain_commands::network_graph::NetworkGraph;

/// Renders the graph as DOT.
pub fn render(graph: &NetworkGraph) -> String {
    let mut text = format!("graph \"{}\" {{\n", quoted(&graph.name));
    text.push_str("  layout=circo;\n");
    text.push_str(
        "  node [shape=box, style=\"rounded,filled\", fontname=\"sans-serif\", penwidth=0];\n",
    );
    text.push_str("  edge [color=\"#5a6761\"];\n");
    let is_grouped = graph.groups.len() > 1;
    for (at, group) in graph.groups.iter().enumerate() {
        if is_grouped {
            let name = quoted(&group.name);
            let _ = writeln!(
                text,
                "  subgraph \"cluster_{at}\" {{\n    label=\"{name}\";"
            );
        }
        let nodes = graph.nodes.iter().enumerate();
        for (number, node) in nodes.filter(|(_, node)| node.group == at) {
            let lines = std::iter::once(node.name.clone()).chain(remarks(node));
            let lines: Vec<String> = lines.map(|line| quoted(&line)).collect();
            let (fill, ink) = colors(node.health);
            let _ = writeln!(
                text,
                "    n{number} [label=\"{}\", fillcolor=\"{fill}\", fontcolor=\"{ink}\"];",
                lines.join("\\n")
            );
        }
        if is_grouped {
            text.push_str("  }\n");
        }
    }
    for (one, other) in &graph.links {
        let _ = writeln!(text, "  n{one} -- n{other};");
    }
    text.push_str("}\n");
    text
}

/// Escapes text for a quoted DOT string, and removes control characters.
fn quoted(text: &str) -> String {
    let text: String = text
        .chars()
        .filter(|character| !character.is_control())
        .collect();
    text.replace('\\', "\\\\").replace('"', "\\\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_the_cluster_stay_within_their_quotes() {
        insta::assert_snapshot!(render(&super::super::sample()), @r##"
        graph "trade \"x\"" {
          layout=circo;
          node [shape=box, style="rounded,filled", fontname="sans-serif", penwidth=0];
          edge [color="#5a6761"];
          subgraph "cluster_0" {
            label="org1";
            n0 [label="p0.org1\na 12, leader", fillcolor="#0f7a55", fontcolor="#ffffff"];
            n1 [label="p1.org1", fillcolor="#0f7a55", fontcolor="#ffffff"];
          }
          subgraph "cluster_1" {
            label="org2";
            n2 [label="p0.org2\nErr\"<b>&", fillcolor="#c0362c", fontcolor="#ffffff"];
          }
          n0 -- n1;
        }
        "##);
        assert_eq!(quoted("a\\\"\n"), "a\\\\\\\"");
    }
}

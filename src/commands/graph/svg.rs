//! SVG output: the same ring layout as in the dashboard, with light and dark themes.

use std::fmt::Write as _;

use super::remarks;
use chain_commands::network_graph::{Health, NetworkGraph, Node, Place, SIZE};

/// With this many nodes or more, names are drawn radially and details appear only in the tooltip.
const SPOKES: usize = 25;

/// The style sheet. It follows the viewer's light or dark preference.
const STYLE: &str = "svg{color-scheme:light dark;font:22px system-ui,sans-serif;background:#fff;color:#18211d}\
text{fill:currentColor}.more{fill:#5a6761;font-size:18px}.spokes text{font-size:15px}\
path{fill:none;stroke:currentColor;stroke-width:1.6;opacity:.28}.many path{opacity:.1}\
.body{fill:#0f7a55}.halo{fill:none;stroke:#0f7a55;stroke-width:4;opacity:.55}\
.starting .body{fill:#f0c36d}.silent .body,.failed .body{fill:#c0362c}.stopped .body{fill:#b4bdb9}\
@media(prefers-color-scheme:dark){svg{background:#111715;color:#e6ece9}.more{fill:#9aa8a2}\
.ready .body{fill:#45c99c}.halo{stroke:#45c99c}.silent .body,.failed .body{fill:#ff7d70}}";

/// Renders the graph as an SVG document.
pub fn render(graph: &NetworkGraph) -> String {
    let is_crowded = graph.nodes.len() >= SPOKES;
    let ring = match (is_crowded, graph.links.len() > 80) {
        (true, _) => "spokes many",
        (false, true) => "many",
        (false, false) => "few",
    };
    // Leave room for the names: all around the ring if it is crowded, or else on both sides.
    let view = if is_crowded {
        "-60 -60 1120 1120"
    } else {
        "-110 0 1220 1000"
    };
    let mut text = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"{view}\" role=\"img\" class=\"{ring}\">\n\
         <title>{}</title>\n<style>{STYLE}</style>\n",
        escaped(&graph.name)
    );
    for (one, other) in &graph.links {
        if let (Some(from), Some(to)) = (graph.nodes.get(*one), graph.nodes.get(*other)) {
            let _ = writeln!(text, "<path d=\"{}\"/>", chord(from.place, to.place));
        }
    }
    for node in &graph.nodes {
        draw(&mut text, node, is_crowded);
    }
    text.push_str("</svg>\n");
    text
}

/// Returns the path of a link that curves toward the center, as in the dashboard.
fn chord(from: Place, to: Place) -> String {
    let middle = SIZE / 2.0;
    let bend = |a: f64, b: f64| middle + (f64::midpoint(a, b) - middle) * 0.4;
    format!(
        "M{} {}Q{:.1} {:.1} {} {}",
        from.x,
        from.y,
        bend(from.x, to.x),
        bend(from.y, to.y),
        to.x,
        to.y
    )
}

fn draw(text: &mut String, node: &Node, is_crowded: bool) {
    let Place { x, y, angle } = node.place;
    let class = match node.health {
        Health::Ready => "ready",
        Health::Starting => "starting",
        Health::Silent => "silent",
        Health::Failed => "failed",
        Health::Stopped => "stopped",
    };
    let radius = if is_crowded { 9 } else { 17 };
    let remarks = remarks(node);
    let title: Vec<&str> = std::iter::once(&node.name)
        .chain(&remarks)
        .map(String::as_str)
        .collect();
    let _ = write!(
        text,
        "<g class=\"{class}\"><title>{}</title>",
        escaped(&title.join("\n"))
    );
    if node.leads() {
        let _ = write!(
            text,
            "<circle class=\"halo\" cx=\"{x}\" cy=\"{y}\" r=\"{}\"/>",
            radius + 7
        );
    }
    let _ = write!(
        text,
        "<circle class=\"body\" cx=\"{x}\" cy=\"{y}\" r=\"{radius}\"/>"
    );
    let (sin, cos) = angle.to_radians().sin_cos();
    let is_left = cos < -0.01;
    let anchor = match (is_crowded, is_left) {
        (false, _) if cos.abs() < 0.3 => "middle",
        (_, true) => "end",
        (_, false) => "start",
    };
    let away = if is_crowded { 18.0 } else { 32.0 };
    let (x, y) = (x + away * cos, y + away * sin);
    if is_crowded {
        let turn = if is_left { angle + 180.0 } else { angle };
        let _ = write!(
            text,
            "<text x=\"{x:.1}\" y=\"{:.1}\" text-anchor=\"{anchor}\" transform=\"rotate({turn} {x:.1} {y:.1})\">{}</text>",
            y + 5.0,
            escaped(&node.name)
        );
    } else {
        // Position the lines as one block beside, above or below the node.
        let lines = u32::try_from(remarks.len()).unwrap_or_default();
        let height = 22.0 * f64::from(lines);
        let first = y + 8.0 - height / 2.0 + sin * (height / 2.0 + 8.0);
        let _ = write!(
            text,
            "<text x=\"{x:.1}\" y=\"{first:.1}\" text-anchor=\"{anchor}\">{}",
            escaped(&node.name)
        );
        for remark in &remarks {
            let remark = escaped(remark);
            let _ = write!(
                text,
                "<tspan class=\"more\" x=\"{x:.1}\" dy=\"22\">{remark}</tspan>"
            );
        }
        text.push_str("</text>");
    }
    text.push_str("</g>\n");
}

/// Escapes text for use as the content of an XML element.
fn escaped(text: &str) -> String {
    let is_text = |character: &char| !character.is_control() || *character == '\n';
    let text: String = text.chars().filter(is_text).collect();
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_the_cluster_are_no_markup() {
        let drawing = render(&super::super::sample());
        assert!(drawing.contains("Err\"&lt;b&gt;&amp;"), "{drawing}");
        assert!(!drawing.contains("<b>"), "{drawing}");
        assert_eq!(drawing.matches("<path").count(), 1);
        assert_eq!(drawing.matches("class=\"halo\"").count(), 1, "who leads");
        assert_eq!(drawing.matches("<g ").count(), 3);
    }

    #[test]
    fn many_names_stand_like_spokes() {
        let mut graph = super::super::sample();
        let node = graph.nodes[1].clone();
        graph.nodes.extend(std::iter::repeat_n(node, SPOKES));
        let drawing = render(&graph);
        assert!(
            drawing.contains("rotate(30 ") && drawing.contains("rotate(330 "),
            "{drawing}"
        );
    }
}

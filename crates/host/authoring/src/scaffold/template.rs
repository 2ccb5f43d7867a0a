//! Fills in the templates of a new project.

use std::collections::BTreeMap;

/// The values of a template, by placeholder name.
pub type Values = BTreeMap<&'static str, String>;

/// Fills in a template by replacing each `{{name}}` with its value. A multi-line value gets the indentation of its placeholder. A line that
/// becomes empty is removed. The lines between `{{#name}}` and `{{/}}` are included only if `values` contains `name`.
pub fn fill(template: &str, values: &Values) -> String {
    let mut out = String::new();
    let mut is_hidden = false;
    for line in template.lines() {
        let condition = line
            .strip_prefix("{{#")
            .and_then(|rest| rest.strip_suffix("}}"));
        if condition.is_some() || line == "{{/}}" {
            is_hidden = condition.is_some_and(|name| !values.contains_key(name));
            continue;
        }
        if is_hidden {
            continue;
        }
        if !line.contains("{{") {
            out.push_str(line);
            out.push('\n');
            continue;
        }
        let filled = fill_line(line, values);
        if filled.trim().is_empty() {
            continue;
        }
        for line in filled.split('\n') {
            out.push_str(line.trim_end());
            out.push('\n');
        }
    }
    out
}

fn fill_line(line: &str, values: &Values) -> String {
    let indent: String = line.chars().take_while(|c| *c == ' ').collect();
    let next_line = format!("\n{indent}");
    let (mut filled, mut rest) = (String::new(), line);
    while let Some((before, place)) = rest.split_once("{{") {
        let Some((name, after)) = place.split_once("}}") else {
            break;
        };
        filled.push_str(before);
        match values.get(name) {
            // Strip the final newline, because a value may be a filled template, which ends with one.
            Some(value) => {
                let value = value.strip_suffix('\n').unwrap_or(value);
                filled.push_str(&value.replace('\n', &next_line));
            }
            // An unknown placeholder stays visible in the output.
            None => filled.extend(["{{", name, "}}"]),
        }
        rest = after;
    }
    filled + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(template: &str, values: &[(&'static str, &str)]) -> String {
        let values = values
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()));
        fill(template, &values.collect())
    }

    #[test]
    fn a_value_of_several_lines_is_indented_like_its_place() {
        let text = filled("a {\n    b: {{b}},\n}\n", &[("b", "[\n    1,\n]")]);
        assert_eq!(text, "a {\n    b: [\n        1,\n    ],\n}\n");
    }

    #[test]
    fn a_line_without_a_value_is_left_out_and_an_empty_line_of_a_value_stays() {
        let template = "one\n  {{none}}\n  {{part}}\nlast";
        let text = filled(template, &[("none", ""), ("part", "two\n\n")]);
        assert_eq!(text, "one\n  two\n\nlast\n");
    }

    #[test]
    fn a_place_that_nobody_fills_stays_visible() {
        assert_eq!(filled("{{a}} {{b}}", &[("a", "1")]), "1 {{b}}\n");
    }
}

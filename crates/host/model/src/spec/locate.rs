//! Finds the line of a value in a YAML file by its JSON pointer, for error messages.

use std::path::PathBuf;

use plugin_yaml::Node;

/// Returns the 1-based line of the value at `pointer` in `text`. If the value is missing, uses its nearest existing ancestor.
pub(crate) fn line_of(text: &str, pointer: &str) -> Option<usize> {
    let tree = Node::parse(text).ok()?;
    tree.find(pointer).map(|mark| mark.line)
}

/// A file that a spec came from.
#[derive(Debug, Clone, Default)]
pub struct Source {
    /// The file's path, or `None` if the spec came only from flags.
    pub path: Option<PathBuf>,
    /// The file's contents. Empty if the spec was converted from another tool's format.
    pub text: String,
}

impl Source {
    /// Returns the file and line of a value, such as `chain.yaml:7`. Returns `None` if the file does not set the value. `pointer` is a JSON
    /// pointer into the stack plugin's input, such as `/nodes/0`, so it has no `/spec` prefix.
    pub fn place(&self, pointer: &str) -> Option<String> {
        let path = self.path.as_ref()?;
        let pointer = match pointer {
            "/chain" => "/metadata/name".to_owned(),
            "/namespace" => "/metadata/namespace".to_owned(),
            _ => format!("/spec{pointer}"),
        };
        let tree = Node::parse(&self.text).ok()?;
        let mut parts = pointer.split('/').skip(1);
        tree.get(parts.next()?)?.single().get(parts.next()?)?;
        let line = tree.find(&pointer)?.line;
        Some(format!("{}:{line}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "kind: Chain\nspec:\n  nodes:\n    - name: a\n    - name: b\n      options: {x: 1}\n  services:\n    kms:\n      options:\n        port: many\n";

    #[test]
    fn a_value_is_found_by_its_pointer() {
        assert_eq!(line_of(FILE, "/spec/services/kms/options/port"), Some(10));
        assert_eq!(line_of(FILE, "/spec/nodes/1/options/x"), Some(6));
        assert_eq!(line_of(FILE, "/kind"), Some(1));
    }

    #[test]
    fn what_is_missing_is_shown_at_its_nearest_ancestor() {
        assert_eq!(line_of(FILE, "/spec/services/kms/image"), Some(8));
        assert_eq!(line_of(FILE, "/nowhere"), None);
        assert_eq!(line_of("", "/spec/nodes"), None);
    }

    #[test]
    fn a_stack_points_into_the_file() {
        let source = Source {
            path: Some("chain.yaml".into()),
            text: FILE.to_owned(),
        };
        let place = |pointer: &str| source.place(pointer);
        assert_eq!(place("/nodes/1/name").as_deref(), Some("chain.yaml:5"));
        assert_eq!(place("/nodes/7"), Some("chain.yaml:3".to_owned()));
        // These values come from a flag, or are not set.
        assert_eq!(place("/orgs/0"), None);
        assert_eq!(place("/chain"), None);
        assert_eq!(Source::default().place("/nodes"), None);
    }
}

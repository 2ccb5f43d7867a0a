//! Frees the content of files that no pod mounts.
//!
//! Plugins render such files for `--output-dir`. They can be large in total, such as a peer list for each node.

use std::collections::HashSet;

use super::input::Part;
use chain_runtime::contract::Content;

/// Frees the contents of rendered files that no pod mounts. Keeps the empty file entries, so that invalid file names are still
/// reported.
pub fn free(parts: &mut [Part]) {
    let references = parts.iter().flat_map(|part| part.rendered.references());
    let names: HashSet<String> = references.map(|reference| reference.name.clone()).collect();
    let is_tree = |name: &&String| name.is_empty() || name.ends_with('/');
    let trees: Vec<&String> = names.iter().filter(is_tree).collect();
    for file in parts.iter_mut().flat_map(|part| &mut part.rendered.files) {
        if let Content::Bytes(bytes) = &mut file.content
            && !names.contains(&file.name)
            && !trees.iter().any(|tree| file.name.starts_with(*tree))
        {
            *bytes = Vec::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{binding, file, part};
    use super::*;

    #[test]
    fn what_any_plugin_binds_by_name_or_as_a_tree_keeps_its_content() {
        let mut maker = part("net", "node-0");
        maker.rendered.files = ["a", "tree/b", "c"].map(|name| file(name, "x")).into();
        let mut taker = part("vote", "node-1");
        taker.rendered.bindings = ["a", "tree/"]
            .map(|name| binding("vote", "/p", "net", "node-0", name))
            .into();
        let mut parts = [maker, taker];
        free(&mut parts);
        let files = parts[0].rendered.files.iter();
        let freed = files.filter(|rendered| rendered.content == Content::Bytes(Vec::new()));
        assert_eq!(
            freed.map(|rendered| &rendered.name).collect::<Vec<_>>(),
            ["c"]
        );
    }
}

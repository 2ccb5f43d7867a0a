//! Tests that the host's copies of mounted files count toward the memory limit for rendering.

use super::*;
use crate::budget::Budget;
use crate::manifest::fixture::part;

/// Assembles 20 nodes that each have their own namespace and mount the same file of the chain.
fn assemble_copies(bytes: &[u8], limit: u64) -> Result<(), Vec<Problem>> {
    let (mut layout, mut parts) = (layout(20), parts(20));
    for subject in layout.subjects.iter_mut().skip(1) {
        subject.namespace = format!("space{}", subject.ordinal);
    }
    for part in parts.iter_mut().filter(|part| part.owner.role == "net") {
        let mount = binding("net", "/shared", "net", "chain", "shared");
        part.rendered.bindings.push(mount);
    }
    let mut shared = part("net", "chain");
    shared.rendered.files.push(File {
        content: Content::Bytes(bytes.to_vec()),
        ..file("shared", "")
    });
    parts.push(shared);
    let (secrets, budget) = (Scanner::new([]), Budget::new(limit));
    crate::manifest::assemble_within(&layout, parts, &secrets, &budget).map(drop)
}

#[test]
fn each_namespace_is_charged_for_its_copy_of_a_file() {
    // Test two file sizes. The larger file does not fit into one `ConfigMap`, so it is stored as a compressed archive.
    for size in [400_000, 1_100_000] {
        let bytes = super::large_files::incompressible(size);
        assemble_copies(&bytes, 21 * size as u64).unwrap();
        let problems = assemble_copies(&bytes, 10 * size as u64).unwrap_err();
        let [problem] = problems.as_slice() else {
            panic!("{problems:?}");
        };
        assert!(problem.to_string().contains("GiB of memory"), "{problem}");
    }
}

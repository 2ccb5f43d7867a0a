//! Checks the relative links in all Markdown files, and the documentation paths in all text files.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::LazyLock;

use regex::Regex;

use super::{ROOT, assert_none, is_markdown, pages, text_files};

/// Returns the lines outside fenced code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut in_block = false;
    text.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        in_block ^= is_fence;
        !in_block && !is_fence
    })
}

/// Returns the anchors that GitHub generates for the headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for line in prose(text).filter(|line| line.starts_with('#')) {
        let mut slug = line
            .trim_start_matches('#')
            .trim()
            .to_lowercase()
            .replace(' ', "-");
        slug.retain(|character| character.is_alphanumeric() || "-_".contains(character));
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !all.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    all
}

/// Returns the relative targets of inline links, link definitions and HTML attributes.
fn targets(text: &str) -> Vec<String> {
    static LINK: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"`[^`]*`|(?:\]\(|^\[[^\]^]+\]: +|(?:src|href)=")([^\s)"]+)"#).unwrap()
    });
    // The pattern also matches code spans, but captures no link target for them. So text that looks like a link is skipped inside a code
    // span.
    let matches = prose(text).flat_map(|line| LINK.captures_iter(line));
    matches
        .filter_map(|captures| Some(captures.get(1)?.as_str().to_owned()))
        .filter(|target| !target.contains(':'))
        .collect()
}

/// Checks a link, and describes the problem if the linked file or heading is missing. `target` is relative to the file that contains the
/// link (`from`).
fn broken(from: &Path, target: &str) -> Option<String> {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() {
        from.to_path_buf()
    } else {
        from.with_file_name(file)
    };
    if !path.exists() {
        return Some(format!("{target}: no such file"));
    }
    let is_found =
        anchor.is_empty() || anchors(&std::fs::read_to_string(path).unwrap()).contains(anchor);
    (!is_found).then(|| format!("{target}: no such heading"))
}

#[test]
fn relative_links_and_anchors_resolve() {
    let (mut checked, mut problems) = (0, Vec::new());
    for page in text_files().iter().filter(|file| is_markdown(&file.path)) {
        for target in targets(&page.text) {
            let problem = broken(&Path::new(ROOT).join(&page.path), &target);
            problems.extend(problem.map(|problem| format!("{}: {problem}", page.path)));
            checked += 1;
        }
    }
    assert_none(&problems);
    assert!(checked >= 150, "checked only {checked} links");
}

#[test]
fn documentation_paths_in_the_code_exist() {
    // Skip paths that follow a slash. They are part of a URL, or of a longer path that the compiler checks.
    let mention = Regex::new(r"(?:^|[^\w/-])(docs/[\w/.-]+\.md(?:#[\w-]+)?)").unwrap();
    let top_level = Path::new(ROOT).join("README.md");
    let (mut checked, mut problems) = (0, Vec::new());
    for file in text_files() {
        for line in file.text.lines().filter(|line| line.contains("docs/")) {
            for found in mention.captures_iter(line) {
                let problem = broken(&top_level, &found[1]);
                problems.extend(problem.map(|problem| format!("{}: {problem}", file.path)));
                checked += 1;
            }
        }
    }
    assert_none(&problems);
    assert!(checked >= 30, "checked only {checked} paths");
}

#[test]
fn user_pages_do_not_link_to_rust_files() {
    let mut problems = Vec::new();
    for page in pages() {
        if page.path.to_lowercase().contains("contributing") {
            continue;
        }
        for target in targets(&page.text) {
            let file = Path::new(target.split('#').next().unwrap());
            if file.extension().is_some_and(|extension| extension == "rs") {
                problems.push(format!("{}: {target}", page.path));
            }
        }
    }
    assert_none(&problems);
}

#[test]
fn the_index_links_to_every_page() {
    let read = |path: &str| std::fs::read_to_string(Path::new(ROOT).join(path)).unwrap();
    let mut linked = targets(&read("CONTRIBUTING.md"));
    let index = "docs/README.md";
    linked.extend(
        targets(&read(index))
            .iter()
            .map(|target| format!("docs/{target}")),
    );
    let paths = pages().into_iter().map(|page| page.path);
    let unlisted =
        paths.filter(|path| path.starts_with("docs/") && path != index && !linked.contains(path));
    assert_none(
        &unlisted
            .map(|path| format!("{index} does not link to {path}"))
            .collect::<Vec<_>>(),
    );
}

#[test]
fn missing_files_and_headings_are_detected() {
    let text = "# Release 6.7: `run`\n## Twice\n## Twice\n```sh\n# comment [a](fenced.md)\n```\n\
        [a](#release-67-run) [`b`](page.md#twice-1) `[c](code.md)` [d](https://example.com/page.md)\n\
        [e](#comment) <img src=\"missing.png\">\n[f]: missing.md\n";
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("page.md");
    std::fs::write(&page, text).unwrap();
    let problems: Vec<_> = targets(text)
        .iter()
        .filter_map(|target| broken(&page, target))
        .collect();
    assert_eq!(
        problems,
        [
            "#comment: no such heading",
            "missing.png: no such file",
            "missing.md: no such file"
        ]
    );
}

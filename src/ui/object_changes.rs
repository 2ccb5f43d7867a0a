//! Formats changes to Kubernetes objects like `diff -u` of two folders with one file per object.

use similar::TextDiff;

use super::{color, sanitize};

/// The number of context lines around a change, as in `diff -u`.
const CONTEXT: usize = 3;

/// An object's YAML before and after a change. A side is empty if the object does not exist there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangedFile {
    /// The file name shown in the diff header.
    pub name: String,
    /// The object before the change.
    pub live: String,
    /// The object after the change.
    pub merged: String,
}

/// Renders a unified diff. If `is_terminal` is set, removes control characters, which a file in a `ConfigMap` may contain.
pub fn render(files: &[ChangedFile], is_terminal: bool, colored: bool) -> String {
    let mut out = String::new();
    for ChangedFile { name, live, merged } in files {
        let (from, to) = (format!("LIVE/{name}"), format!("MERGED/{name}"));
        out.push_str(&color::paint(
            &format!("diff -u -N {from} {to}"),
            color::CYAN,
            colored,
        ));
        out.push('\n');
        let text = TextDiff::from_lines(live, merged)
            .unified_diff()
            .context_radius(CONTEXT)
            .header(&from, &to)
            .to_string();
        if !is_terminal && !colored {
            out.push_str(&text);
            continue;
        }
        for line in sanitize::text(&text).lines() {
            let code = match line.as_bytes().first() {
                Some(b'-') => Some(color::RED),
                Some(b'+') => Some(color::GREEN),
                Some(b'@') => Some(color::CYAN),
                _ => None,
            };
            match code {
                Some(code) => out.push_str(&color::paint(line, code, colored)),
                None => out.push_str(line),
            }
            out.push('\n');
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_told_as_diff_tells_it() {
        let file = |live: &str, merged: &str| ChangedFile {
            name: "v1.Service.team.c-0".to_owned(),
            live: live.to_owned(),
            merged: merged.to_owned(),
        };
        let files = [file("a: 1\nb: 2\n", "a: 1\nb: 3\u{7}\n")];
        let plain = render(&files, false, false);
        assert_eq!(
            plain,
            "diff -u -N LIVE/v1.Service.team.c-0 MERGED/v1.Service.team.c-0\n\
             --- LIVE/v1.Service.team.c-0\n+++ MERGED/v1.Service.team.c-0\n@@ -1,2 +1,2 @@\n a: 1\n-b: 2\n+b: 3\u{7}\n"
        );
        assert_eq!(render(&files, true, false), plain.replace('\u{7}', ""));
        assert!(render(&files, true, true).contains("\u{1b}[31m-b: 2\u{1b}[0m\n"));
        let new = render(&[file("", "a: 1\n")], false, false);
        assert!(new.contains("@@ -0,0 +1 @@\n+a: 1\n"), "{new}");
    }
}

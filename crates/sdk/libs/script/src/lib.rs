//! Embeds the scripts of pods without their comments. A change to a script restarts its pods, and an edit of a comment must not.

/// Like `include_str!`, but omits empty lines and lines that hold only a comment. A comment starts with `#` or `//`, and `#!` stays.
/// The macro does not parse the script, so it also omits such a line from a here-document or a string.
#[macro_export]
macro_rules! include {
    ($($path:literal),+) => {{
        const SOURCE: &str = concat!($(include_str!($path)),+);
        const CODE: &([u8; SOURCE.len()], usize) = &$crate::strip(SOURCE.as_bytes());
        const TEXT: &str = $crate::text(CODE.0.split_at(CODE.1).0);
        TEXT
    }};
}

/// Copies the lines of `source` that hold code. Returns the buffer, and the number of bytes in it.
#[allow(clippy::indexing_slicing, reason = "the compiler evaluates it")]
pub const fn strip<const N: usize>(source: &[u8]) -> ([u8; N], usize) {
    let (mut code, mut length, mut line, mut index) = ([0; N], 0, 0, 0);
    while index < N {
        code[length] = source[index];
        (length, index) = (length + 1, index + 1);
        if source[index - 1] == b'\n' || index == N {
            match code.split_at(length).0.split_at(line).1.trim_ascii() {
                [b'#', b'!', ..] => line = length,
                [] | [b'#', ..] | [b'/', b'/', ..] => length = line,
                _ => line = length,
            }
        }
    }
    (code, length)
}

/// Converts the result of [`strip`].
///
/// # Panics
/// Stops the compilation if the script is not UTF-8.
#[allow(clippy::panic, reason = "the compiler evaluates it")]
pub const fn text(code: &[u8]) -> &str {
    match str::from_utf8(code) {
        Ok(text) => text,
        Err(_) => panic!("the script is not UTF-8"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_comments_and_empty_lines_are_omitted() {
        const SOURCE: &str = "#!/bin/sh\n# é\n\n\techo ${#1} '#'\n\t// why\n \nexit\n#";
        let (code, length) = super::strip::<{ SOURCE.len() }>(SOURCE.as_bytes());
        assert_eq!(
            super::text(&code[..length]),
            "#!/bin/sh\n\techo ${#1} '#'\nexit\n"
        );
    }
}

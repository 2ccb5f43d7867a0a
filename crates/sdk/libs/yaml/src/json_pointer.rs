//! Escaping of keys in JSON pointers (RFC 6901).

/// Escapes a key for use as one segment of a JSON pointer.
pub fn escape(key: &str) -> String {
    key.replace('~', "~0").replace('/', "~1")
}

/// Returns the key that one segment of a JSON pointer refers to.
pub fn unescape(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_follow_rfc_6901() {
        for (key, segment) in [("a/b", "a~1b"), ("m~n", "m~0n"), ("~1", "~01"), ("", "")] {
            assert_eq!(escape(key), segment);
            assert_eq!(unescape(segment), key);
        }
    }
}

//! Assertions about the output of commands and operations.

/// Assertions about text. A failed assertion shows the expected part and the whole text.
pub trait TextAssertions {
    /// Panics unless the text contains `part`.
    fn assert_contains(&self, part: &str);
    /// Panics if the text contains `part`.
    fn assert_lacks(&self, part: &str);
    /// Panics unless the text starts with `prefix`.
    fn assert_starts_with(&self, prefix: &str);
    /// Panics unless the text ends with `suffix`.
    fn assert_ends_with(&self, suffix: &str);
    /// Panics unless every line ends with `suffix`.
    fn assert_lines_end_with(&self, suffix: &str);
}

impl TextAssertions for str {
    #[track_caller]
    fn assert_contains(&self, part: &str) {
        assert!(self.contains(part), "expected {part:?} in:\n{self}");
    }

    #[track_caller]
    fn assert_lacks(&self, part: &str) {
        assert!(!self.contains(part), "unexpected {part:?} in:\n{self}");
    }

    #[track_caller]
    fn assert_starts_with(&self, prefix: &str) {
        assert!(self.starts_with(prefix), "no prefix {prefix:?} in:\n{self}");
    }

    #[track_caller]
    fn assert_ends_with(&self, suffix: &str) {
        assert!(self.ends_with(suffix), "no suffix {suffix:?} in:\n{self}");
    }

    #[track_caller]
    fn assert_lines_end_with(&self, suffix: &str) {
        let is_met = self.lines().all(|line| line.ends_with(suffix));
        assert!(is_met, "a line does not end with {suffix:?} in:\n{self}");
    }
}

//! The output of the client's console, `geth --exec '<expression>' attach`.

/// Returns whether the console output is an error message. The console exits with 0 even after an error.
#[must_use]
pub fn failed(answer: &str) -> bool {
    let answer = answer.trim_start();
    [
        "Error:",
        "Fatal:",
        "err:",
        "TypeError:",
        "ReferenceError:",
        "SyntaxError:",
    ]
    .iter()
    .any(|mark| answer.starts_with(mark))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_told_apart() {
        assert!(failed("Error: the method does not exist\n"));
        assert!(!failed("true"));
    }
}

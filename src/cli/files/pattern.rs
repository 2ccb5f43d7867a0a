//! Matches file names against the wildcards `*` and `?`.
//!
//! This is hand-written because the `glob` crate also gives a meaning to `[` and `**`, which are literal or redundant here.

/// Returns whether `name` matches `pattern`, in which `*` matches any characters and `?` matches exactly one.
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    let (pattern, name): (Vec<char>, Vec<char>) =
        (pattern.chars().collect(), name.chars().collect());
    // `fitting[n]` is true if the first `n` characters of the name match the pattern so far.
    let mut fitting = vec![true];
    fitting.resize(name.len() + 1, false);
    for wanted in pattern {
        let mut next = vec![false; name.len() + 1];
        let mut any = false;
        for (at, fits) in fitting.iter().enumerate() {
            any |= fits;
            let letter = at.checked_sub(1).and_then(|at| name.get(at));
            let before = at.checked_sub(1).and_then(|at| fitting.get(at)) == Some(&true);
            if let Some(next) = next.get_mut(at) {
                *next = match wanted {
                    '*' => any,
                    '?' => before,
                    _ => before && letter == Some(&wanted),
                };
            }
        }
        fitting = next;
    }
    fitting.last() == Some(&true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_those_of_a_shell() {
        for (pattern, name, is) in [
            ("*.yaml", "a.yaml", true),
            ("*.yaml", "a.yml", false),
            ("?.yaml", "a.yaml", true),
            ("?.yaml", ".yaml", false),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-b-b", false),
            ("*", "x", true),
        ] {
            assert_eq!(matches_pattern(pattern, name), is, "{pattern} {name}");
        }
    }
}

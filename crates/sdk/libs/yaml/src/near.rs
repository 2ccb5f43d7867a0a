//! Suggestions for mistyped words.

/// Returns the word in `known` that is closest to `word`, if the edit distance is at most one plus a quarter of its length.
pub fn near<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let all = known
        .into_iter()
        .map(|known| (edit_distance(word, known), known));
    let near = all.filter(|(edit_distance, known)| *edit_distance <= 1 + known.len() / 4);
    near.min().map(|(_, known)| known)
}

/// Counts the letters to add, remove, change or swap with the next letter (optimal string alignment). Ignores ASCII case.
fn edit_distance(word: &str, known: &str) -> usize {
    // No known word is that long, and the computation takes quadratic time.
    let length = word.chars().count();
    if length > 64 {
        return length;
    }
    strsim::osa_distance(&word.to_ascii_lowercase(), &known.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::near;

    #[test]
    fn a_slip_of_the_hand_is_known() {
        let known = ["name", "peers", "orderers", "mspId"];
        for (typed, meant) in [
            ("nmae", Some("name")),
            ("Peers", Some("peers")),
            ("orderer", Some("orderers")),
            ("msp_id", Some("mspId")),
            ("colour", None),
            ("", None),
        ] {
            assert_eq!(near(typed, known), meant, "{typed}");
        }
    }
}

//! Suggestions for mistyped words.

/// Returns the known word that is closest to `word`. A known word qualifies only if the edit distance is at most one plus a quarter of
/// the known word's length.
pub fn near<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let all = known
        .into_iter()
        .map(|known| (edit_distance(word, known), known));
    let near = all.filter(|(edit_distance, known)| *edit_distance <= 1 + known.len() / 4);
    near.min().map(|(_, known)| known)
}

/// Returns the number of edits that turn one word into the other (optimal string alignment). An edit adds, removes or changes a letter,
/// or swaps two adjacent letters. Ignores ASCII case.
fn edit_distance(word: &str, known: &str) -> usize {
    // Skip the computation for a very long word, because it takes quadratic time. No known word is that long anyway.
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

//! `istanbul-validator-config.toml`: the validators, as the generator of extra data and the helper
//! scripts of the original read them.
//!
//! A vanity and a list with one quoted address a line. Scripts find addresses by lines that hold
//! `0x` after the word `validators`, so the layout is part of the format.

use crate::address::Address;

/// Returns the content of the file, byte for byte as qubernetes writes it.
#[must_use]
pub fn render(validators: &[Address]) -> String {
    let lines: String = validators.iter().map(|v| format!("\"{v}\",\n")).collect();
    format!("vanity = \"0x00\"\nvalidators = [\n{lines}]\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{addresses, cases};

    #[test]
    fn the_layout_matches_qubernetes() {
        let validators = addresses(&cases("istanbul_extraData")[0], "validators");
        let text = render(&validators);
        assert!(text.starts_with(
            "vanity = \"0x00\"\nvalidators = [\n\"0xd8Dba507e85F116b1f7e231cA8525fC9008A6966\",\n"
        ));
        assert!(text.ends_with(",\n]\n"));
    }
}

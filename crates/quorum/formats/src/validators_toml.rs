//! `istanbul-validator-config.toml`, the validator list for the extra data generator and the helper scripts of qubernetes.
//!
//! The file has a vanity value and a list with one quoted address per line. The scripts search for lines that contain `0x` after the
//! word `validators`, so the layout is part of the format.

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

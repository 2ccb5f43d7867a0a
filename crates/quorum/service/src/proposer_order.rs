//! Works around a bug in GoQuorum's QBFT: nodes can disagree on the order in which validators propose.
//!
//! A node sorts the validators by the bytes of their addresses until its first restart. After that, it loads the list from its database and
//! sorts it by checksummed text, where `F` comes before `c`. Restarted and non-restarted nodes then reject each other's proposals. To avoid
//! the bug, the plugin generates only node keys whose addresses sort the same way in both orders.

use quorum_formats::address::Address;

/// The number of leading hex digits of an address that are checked for a stable sort order. Two addresses rarely share that many leading
/// digits, so later digits rarely affect the order.
const DECIDING_DIGITS: usize = 5;

/// Returns whether the first digits of the checksummed address contain no capital letter. Such addresses sort in the same order whether
/// they are compared as bytes or as text.
pub fn is_stable(address: Address) -> bool {
    let text = address.to_string();
    let mut digits = text.chars().skip("0x".len()).take(DECIDING_DIGITS);
    !digits.any(|digit| digit.is_ascii_uppercase())
}

/// Returns whether sorting these addresses by their bytes gives a different order than sorting them by their checksummed text.
pub fn is_ambiguous(validators: &[String]) -> bool {
    let parsed = validators.iter().filter_map(|text| text.parse().ok());
    let mut addresses: Vec<Address> = parsed.collect();
    addresses.sort_unstable();
    !addresses.iter().map(ToString::to_string).is_sorted()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_capital_letter_can_change_the_order() {
        // These validators come from a real network that had the bug. After a node restarted, the other nodes rejected all its proposals.
        let validators = [
            "0x158edAdE77157FFAa469f4a596EEa0231F0c8F1f",
            "0xc9540EAF6709bA917C1b366C0A0834e7b6B05d06",
            "0xF230a2AEe906031e4d6add878264e722903FD4b3",
        ];
        let stable = validators.map(|address| is_stable(address.parse().unwrap()));
        assert_eq!(stable, [true, true, false]);
        let validators = validators.map(str::to_ascii_lowercase);
        assert!(is_ambiguous(&validators));
        assert!(!is_ambiguous(&validators[..2]));
    }
}

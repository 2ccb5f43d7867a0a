//! Converts names in any writing system to ASCII, which DNS, Kubernetes and certificates require.
//!
//! The result depends only on the name and never changes. Precomposed accents and combining marks give the same result. Different names
//! give different results. ASCII names are returned unchanged.

use std::borrow::Cow;
use std::fmt::Write as _;

use idna::AsciiDenyList;
use idna::uts46::{DnsLength, Hyphens, Uts46};

/// The maximum length of a generated label. A longer label is truncated and ends with a hash of the full name.
const MAX_LABEL: usize = 30;

/// Converts a domain name to ASCII (IDNA, Punycode): `磨坊.example` becomes `xn--ykqx41d.example`. Returns `None` if the name is invalid.
pub fn domain(name: &str) -> Option<Cow<'_, str>> {
    if name.is_ascii() {
        return Some(Cow::Borrowed(name));
    }
    Uts46::new()
        .to_ascii(
            name.as_bytes(),
            AsciiDenyList::EMPTY,
            Hyphens::Allow,
            DnsLength::Ignore,
        )
        .ok()
}

/// Converts a name to one DNS label that starts with a letter and has no consecutive hyphens: `磨坊` becomes `xn-ykqx41d`. An ASCII name
/// is returned unchanged, even if it is not a valid label.
pub fn label(name: &str) -> Cow<'_, str> {
    if name.is_ascii() {
        return Cow::Borrowed(name);
    }
    let written = domain(name).unwrap_or_else(|| Cow::Owned(format!("xn-{:08x}", hash(name))));
    let mut made = String::new();
    for c in written.chars() {
        match c {
            'a'..='z' | '0'..='9' => made.push(c),
            'A'..='Z' => made.push(c.to_ascii_lowercase()),
            _ if made.is_empty() || made.ends_with('-') => {}
            _ => made.push('-'),
        }
    }
    if !made.starts_with(|c: char| c.is_ascii_lowercase()) {
        made.insert_str(0, "xn-");
    }
    if made.len() > MAX_LABEL {
        made.truncate(MAX_LABEL - 9);
        // Writing into a String cannot fail.
        let _ = write!(made, "-{:08x}", hash(&written));
    }
    Cow::Owned(made.replace("--", "-").trim_end_matches('-').to_owned())
}

/// Computes the FNV-1a hash, which is short and stable. It need not resist attacks.
fn hash(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash: u32, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ascii_is_left_alone() {
        for name in ["org1", "GreenMill", "my org", ""] {
            assert_eq!(label(name), name);
            assert_eq!(domain(name).unwrap(), name);
        }
    }

    #[test]
    fn a_name_is_written_as_dns_writes_it() {
        assert_eq!(domain("bücher.example").unwrap(), "xn--bcher-kva.example");
        assert_eq!(label("Bücher"), "xn-bcher-kva");
        assert_eq!(label("bücher.example"), "xn-bcher-kva-example");
    }

    #[test]
    fn accents_typed_either_way_are_one_name() {
        assert_eq!(label("Mu\u{308}ller"), label("M\u{fc}ller"));
        assert_ne!(label("Müller"), label("Muller"));
    }

    #[test]
    fn what_is_made_is_a_label_and_its_own() {
        let long = "北京市朝阳区人民银行第一分行联盟链组织";
        let names = [
            "磨坊",
            "粮仓",
            "磨坊1",
            "1磨坊",
            "磨 坊",
            "é",
            "🌾",
            "\u{200d}",
            "مطحنة",
            "３",
            long,
            &long[3..],
        ];
        let made: std::collections::BTreeSet<String> =
            names.iter().map(|name| label(name).into_owned()).collect();
        assert_eq!(made.len(), names.len(), "{made:?}");
        for name in &made {
            let inside = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
            assert!(
                name.starts_with(|c: char| c.is_ascii_lowercase())
                    && name.len() <= MAX_LABEL
                    && !name.ends_with('-')
                    && !name.contains("--")
                    && name.chars().all(inside),
                "{name}"
            );
        }
    }
}

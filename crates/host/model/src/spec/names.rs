//! Validates names and quantities by the rules of Kubernetes. Each check returns an error message, or `None` for valid input.
//!
//! The quantity parser is hand-written because `k8s-openapi` keeps a quantity as text.

/// The maximum length of a chain name. This leaves room for node and object suffixes within 52 characters.
pub const MAX_CHAIN_NAME: usize = 40;

/// Returns an error message unless `name` is a DNS-1035 label of at most `most` characters.
pub fn invalid_label(name: &str, most: usize) -> Option<String> {
    if name.is_empty() {
        return Some("it is empty".to_owned());
    }
    if name.len() > most {
        return Some(format!(
            "it has {} characters; the limit is {most}",
            name.len()
        ));
    }
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        return Some("it must start with a lowercase letter".to_owned());
    }
    if name.ends_with('-') {
        return Some("it must not end with `-`".to_owned());
    }
    name.chars()
        .find(|c| !(c.is_ascii_lowercase() || c.is_ascii_digit() || *c == '-'))
        .map(|c| format!("`{c}` is not a lowercase letter, digit or `-`"))
}

/// Returns an error message unless `name` is a DNS-1123 subdomain (dots allowed), as required for a PVC, storage class or Secret.
pub fn invalid_subdomain(name: &str) -> Option<String> {
    if name.is_empty() || name.len() > 253 {
        return Some("it must have 1 to 253 characters".to_owned());
    }
    let fine = |part: &str| {
        !part.is_empty()
            && part
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
            && !part.starts_with('-')
            && !part.ends_with('-')
    };
    (!name.split('.').all(fine))
        .then(|| "only lowercase letters, digits, `-` and `.` are allowed".to_owned())
}

/// Returns an error message unless `name` is valid as a map key under `connectSecrets`. The resulting Secret is named `CHAIN-NAME`.
pub fn invalid_connect_secret(name: &str) -> Option<String> {
    let is_reserved = name.starts_with("vault-");
    invalid_label(name, 63).or_else(|| {
        is_reserved
            .then(|| "names that start with `vault-` are reserved for key Secrets".to_owned())
    })
}

/// Returns an error message unless `name` is a valid namespace name.
pub fn invalid_namespace(name: &str) -> Option<String> {
    if name.len() > 63 || name.contains('.') {
        return Some("expected at most 63 lowercase letters, digits and `-`".to_owned());
    }
    invalid_subdomain(name)
}

/// Returns whether `namespace` is a Kubernetes system namespace.
pub fn is_system_namespace(namespace: &str) -> bool {
    ["kube-system", "kube-public", "kube-node-lease"].contains(&namespace)
}

/// Returns an error message if `image` is empty or has characters that image references do not allow. See [`super::image`] for full
/// validation.
pub fn invalid_image(image: &str) -> Option<String> {
    let fine = |c: char| c.is_ascii_alphanumeric() || "._-/:@".contains(c);
    (image.is_empty() || !image.chars().all(fine)).then(|| {
        "expected letters, digits, `.`, `_`, `-`, `/`, `:` and `@`, such as registry.example/name:v1".to_owned()
    })
}

/// The quantity suffixes and their multipliers.
const SUFFIXES: [(&str, f64); 16] = [
    ("", 1.0),
    ("n", 1e-9),
    ("u", 1e-6),
    ("m", 1e-3),
    ("k", 1e3),
    ("M", 1e6),
    ("G", 1e9),
    ("T", 1e12),
    ("P", 1e15),
    ("E", 1e18),
    ("Ki", 1024.0),
    ("Mi", 1_048_576.0),
    ("Gi", 1_073_741_824.0),
    ("Ti", 1_099_511_627_776.0),
    ("Pi", 1_125_899_906_842_624.0),
    ("Ei", 1_152_921_504_606_846_976.0),
];

/// Returns an error message unless `text` is a Kubernetes quantity, such as `10Gi`, `500m`, `1.5` or `2e3`.
pub fn invalid_quantity(text: &str) -> Option<String> {
    quantity(text)
        .is_none()
        .then(|| "expected a quantity such as 10Gi, 500m or 2".to_owned())
}

/// Parses a Kubernetes quantity, or returns `None` if it is invalid. The result is precise enough to compare handwritten quantities.
pub fn quantity(text: &str) -> Option<f64> {
    let number = text.strip_prefix(['+', '-']).unwrap_or(text);
    let end = number
        .find(|c: char| !(c.is_ascii_digit() || c == '.'))
        .unwrap_or(number.len());
    let (digits, suffix) = number.split_at(end);
    if !digits.contains(|c: char| c.is_ascii_digit()) || digits.matches('.').count() > 1 {
        return None;
    }
    if let Some(exponent) = suffix.strip_prefix(['e', 'E'])
        && exponent.parse::<i16>().is_ok()
    {
        return text.parse().ok();
    }
    let value: f64 = text.strip_suffix(suffix)?.parse().ok()?;
    let (_, unit) = SUFFIXES.iter().find(|(known, _)| *known == suffix)?;
    Some(value * unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_lower_case_and_short() {
        assert_eq!(invalid_label("test-chain", 40), None);
        assert!(invalid_label("Test", 40).unwrap().contains("lowercase"));
        assert!(invalid_label("1chain", 40).is_some());
        assert!(invalid_label("chain_a", 40).unwrap().contains('_'));
        assert!(invalid_label("chain-", 40).is_some());
        assert!(invalid_label(&"a".repeat(41), 40).unwrap().contains("41"));
    }

    #[test]
    fn quantities_are_those_of_kubernetes() {
        for fine in [
            "10Gi", "500m", "1.5", ".5", "2e3", "1E6", "0", "+1", "64M", "5k",
        ] {
            assert_eq!(invalid_quantity(fine), None, "{fine}");
        }
        for wrong in [
            "10G1", "5foo", "64Mb", "", "Gi", "1.2.3", "ten", "1 Gi", "--1", "1e",
        ] {
            assert!(invalid_quantity(wrong).is_some(), "{wrong}");
        }
        assert_eq!(quantity("1.5Ki"), Some(1536.0));
        assert_eq!(quantity("-2e3"), Some(-2000.0));
        assert_eq!(quantity("0e400"), Some(0.0));
        assert_eq!(quantity("3e-1"), quantity("0.3"));
        assert!(quantity("999m") < quantity("1"));
    }

    #[test]
    fn namespaces_and_images_are_checked() {
        assert_eq!(invalid_namespace("1st-team"), None);
        for wrong in ["Foo_Bar", "a b", "a.b", "-a", ""] {
            assert!(invalid_namespace(wrong).is_some(), "{wrong}");
        }
        assert_eq!(
            invalid_image("registry.example:5000/a/b_c:v1@sha256:00"),
            None
        );
        assert!(invalid_image("bad image").is_some());
    }

    #[test]
    fn claims_may_have_dots_but_no_underscore() {
        assert_eq!(invalid_subdomain("data.local-pvc"), None);
        assert!(invalid_subdomain("cluster0_pvc").is_some());
        assert!(invalid_subdomain("a..b").is_some());
    }
}

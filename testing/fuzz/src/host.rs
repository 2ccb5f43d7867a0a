//! The parsers of the host that do not depend on its other modules.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::included::challenge::Challenge;
use crate::included::reference::OciReference;
use crate::included::{image, link, names, pattern};
use crate::{Parser, check_text, grammar, text_seeds};

/// Checks that a glob pattern matches the same names as the equivalent regular expression. The fuzz input is `PATTERN/NAME`.
pub const GLOB: Parser = Parser {
    seeds: || text_seeds(&["*.y*ml/chain.yaml", "a*b?c*/a-b-bäc", "**[?]/x[1]"]),
    check: |input| {
        check_text(input, |text| {
            let (glob, name) = text.split_once('/').unwrap_or((text, ""));
            let translate = |character| match character {
                '*' => ".*".to_owned(),
                '?' => ".".to_owned(),
                _ => format!("\\x{{{:x}}}", u32::from(character)),
            };
            let expected = grammar(&glob.chars().map(translate).collect::<String>()).is_match(name);
            assert_eq!(pattern::matches_pattern(glob, name), expected);
            expected
        })
    },
};

/// Checks that the parser follows the Kubernetes grammar for quantities, such as `500m`. Also checks that every parsed value can be
/// compared.
pub const KUBERNETES_QUANTITY: Parser = Parser {
    seeds: || text_seeds(&["10Gi", "500m", "+1.5", "-.5E", "0e300", "12.5E-30"]),
    check: |input| check_text(input, check_quantity),
};

fn check_quantity(text: &str) -> bool {
    static QUANTITY: LazyLock<Regex> = LazyLock::new(|| {
        grammar(r"[+-]?(?:\d+\.?\d*|\.\d+)(?:[numkMGTPE]|[KMGTPE]i|[eE]([+-]?\d+))?")
    });
    let is_valid = QUANTITY.captures(text).is_some_and(|groups| {
        groups
            .get(1)
            .is_none_or(|exponent| exponent.as_str().parse::<i16>().is_ok())
    });
    let parsed = names::quantity(text);
    assert_eq!(parsed.is_some(), is_valid);
    assert!(!parsed.is_some_and(f64::is_nan));
    if let (Some(value), Ok(expected)) = (parsed, text.parse::<f64>()) {
        assert!(
            value.total_cmp(&expected).is_eq(),
            "{value} is not {expected}"
        );
    }
    is_valid
}

const TAG: &str = r"\w[\w.-]{0,127}";

/// Checks that every accepted image matches the grammar of image references. For names without a registry, also checks the reverse: every
/// name that matches the grammar is accepted.
pub const IMAGE_REFERENCE: Parser = Parser {
    seeds: || {
        let pinned = format!("[::1]:5000/a@sha256:{}", "0a".repeat(32));
        text_seeds(&[
            "besu:25.1",
            "Registry.Example:5000/a/b__c--d:V1_x",
            "localhost:80/a.b",
            &pinned,
        ])
    },
    check: |input| check_text(input, check_image),
};

fn check_image(text: &str) -> bool {
    static IMAGE: LazyLock<Regex> = LazyLock::new(|| {
        let label = "[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?";
        let registry = format!(r"(?:{label}(?:\.{label})*|\[[a-fA-F0-9:.]+\])(?::\d+)?");
        let component = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
        let digest = r"[\w+.-]+:[a-fA-F0-9]{32,}";
        grammar(&format!(
            "(?:{registry}/)?{component}(?:/{component})*(?::{TAG})?(?:@{digest})?"
        ))
    });
    let is_accepted = image::invalid_image_reference(text).is_none();
    if is_accepted || (text.len() <= 255 && !text.contains(['/', '@'])) {
        assert_eq!(is_accepted, IMAGE.is_match(text));
    }
    if image::invalid_image_prefix(text).is_none() {
        assert!(IMAGE.is_match(&format!("{text}name")));
    }
    is_accepted
}

/// Checks that an accepted OCI reference is unchanged after it is printed and parsed again. Also checks that no part of the reference can
/// change the path of a registry URL.
pub const OCI_REFERENCE: Parser = Parser {
    seeds: || {
        let pinned = format!("oci://[::1]:5000/plugin:v1@sha256:{}", "0a".repeat(32));
        text_seeds(&[
            "oci://registry.example/team/my_plugin:1.0-rc",
            "localhost:5000/a.b:latest",
            &pinned,
        ])
    },
    check: |input| check_text(input, check_oci_reference),
};

fn check_oci_reference(text: &str) -> bool {
    static URL: LazyLock<Regex> = LazyLock::new(|| {
        grammar(&format!(
            r"[\w.:\[\]-]+(/[a-z0-9][a-z0-9._-]*)+ ({TAG}|sha256:[0-9a-f]{{64}})"
        ))
    });
    let Ok(parsed) = OciReference::parse_parts(text) else {
        return false;
    };
    assert!(URL.is_match(&format!(
        "{}/{} {}",
        parsed.registry,
        parsed.repository,
        parsed.version()
    )));
    assert_eq!(OciReference::parse_parts(&parsed.to_string()), Ok(parsed));
    true
}

/// Checks that a quoted parameter is parsed back unchanged if its text has no quote or backslash. Also checks that parameter names are
/// lowercase.
pub const AUTH_CHALLENGE: Parser = Parser {
    seeds: || {
        text_seeds(&[
            r#"Bearer realm="https://auth.example/token", service=registry,scope="repository:a:pull,push""#,
            r#"Basic Realm="Registry""#,
        ])
    },
    check: |input| check_text(input, check_challenge),
};

fn check_challenge(text: &str) -> bool {
    let realm = text.replace(['"', '\\'], "");
    let written =
        Challenge::parse(&format!(r#"Bearer Realm="{realm}", service=registry"#)).unwrap();
    let expected = [
        ("realm".to_owned(), realm),
        ("service".to_owned(), "registry".to_owned()),
    ];
    assert_eq!(written.parameters, expected.into());

    let Some(parsed) = Challenge::parse(text) else {
        return false;
    };
    let mut names = parsed.parameters.keys().chain([&parsed.scheme]);
    assert!(names.all(|name| *name == name.to_ascii_lowercase()));
    true
}

/// Checks that the `Link` header parser returns the URL between the angle brackets. Links with a different `rel` value must not affect the
/// result.
pub const LINK_HEADER: Parser = Parser {
    seeds: || {
        text_seeds(&[
            r#"</v2/a/referrers?n=1>; rel="next""#,
            "<a>; rel=prev, <b,c>; type=x; REL=next",
        ])
    },
    check: |input| {
        check_text(input, |text| {
            let Some(target) = link::next_link(text) else {
                return false;
            };
            assert!(text.contains(&format!("<{target}>")));
            let extended = format!("<first>; rel=prev, {text}, <last>; rel=next");
            assert_eq!(link::next_link(&extended), Some(target));
            true
        })
    },
};

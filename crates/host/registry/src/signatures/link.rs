//! The HTTP `Link` header (RFC 8288), which registries use for pagination. Neither `http` nor `reqwest` parses it.

/// Returns the target of the link with `rel="next"` in one header value.
pub fn next_link(value: &str) -> Option<&str> {
    value.split('<').skip(1).find_map(|link| {
        let (target, parameters) = link.split_once('>')?;
        let mut parameters = parameters
            .split([';', ','])
            .filter_map(|parameter| parameter.split_once('='));
        let (_, relations) =
            parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("rel"))?;
        let mut relations = relations.split([' ', '"']);
        relations
            .any(|relation| relation.eq_ignore_ascii_case("next"))
            .then_some(target)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn only_the_next_link_is_followed() {
        for (value, expected) in [
            (r#"</v2/a?last=1,2>; rel="next""#, Some("/v2/a?last=1,2")),
            (r#"<a>; rel=prev, <b>; type="x"; REL=Next"#, Some("b")),
            (r#"<a>; rel="last next", <b>; rel=prev"#, Some("a")),
            (r#"<a>; rel="prev"; title="next""#, None),
            ("<a; rel=next", None),
        ] {
            assert_eq!(next_link(value), expected, "{value}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn the_next_link_is_found_before_any_other_text(target in "[!-;=?-~]{0,30}", rest in "[ -~]{0,40}") {
            let value = format!("<first>; rel=prev, <{target}>; rel=\"next\", {rest}");
            prop_assert_eq!(next_link(&value), Some(target.as_str()));
        }
    }
}

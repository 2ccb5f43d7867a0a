//! The formats that the host shares with kubectl.

use serde_json::json;

use crate::included::jsonpath::Template;
use crate::included::no_proxy::is_direct;
use crate::included::spdy;
use crate::{Parser, check_text, text_seeds};

/// Checks that a `JSONPath` template prints any string literal unchanged, and keeps the text around the literal.
pub const JSONPATH: Parser = Parser {
    seeds: || {
        text_seeds(&[
            r#"{range .items[*]}{.name}{"\n"}{end}"#,
            r"names: {..name} {.items[?(@.size>1.5)].a\.b}{'}'}",
        ])
    },
    check: |input| {
        check_text(input, |text| {
            let document = json!({"items": [{"name": "a", "size": 2, "a.b": true}, {"name": "b"}]});
            let render = |text: &str| Some(text.parse::<Template>().ok()?.render(&document));
            assert_eq!(render(&format!("{{{}}}", json!(text))).unwrap(), text);
            let Some(output) = render(text) else {
                return false;
            };
            assert_eq!(render(&format!("<{text}>")), Some(format!("<{output}>")));
            true
        })
    },
};

/// Checks that each entry of `NO_PROXY` is matched independently of the other entries.
pub const NO_PROXY: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "other.test, .example.com",
            "192.0.2.0/24,[2001:db8::1]:443",
            "EXAMPLE.com:443",
        ])
    },
    check: |input| {
        check_text(input, |list| {
            let matches = ["api.example.com", "192.0.2.7", "[2001:db8::1]"].map(|host| {
                let is_match = is_direct(list, host, 443);
                assert_eq!(
                    list.split(',').any(|entry| is_direct(entry, host, 443)),
                    is_match
                );
                assert!(is_direct(&format!("{list},{host}"), host, 443));
                is_match
            });
            matches.contains(&true)
        })
    },
};

/// The frames of port forwarding. A frame that is built from a parsed frame parses to the same value.
pub const SPDY_FRAME: Parser = Parser {
    seeds: || vec![spdy::data(3, b"data"), spdy::reset(1), spdy::ping(2)],
    check: |input| {
        let Some(frame) = spdy::Frame::parse(input) else {
            return false;
        };
        let built = match frame {
            spdy::Frame::Data {
                stream,
                data,
                is_last,
            } if is_last == data.is_empty() => spdy::data(stream, data),
            spdy::Frame::Reset(stream) => spdy::reset(stream),
            spdy::Frame::Ping(id) => spdy::ping(id),
            _ => return true,
        };
        assert_eq!(spdy::Frame::parse(&built), Some(frame));
        true
    },
};

//! Validates the external hostnames and IP addresses of nodes.

use std::net::{IpAddr, Ipv6Addr};

/// Returns an error message unless `host` is a hostname or an IP address without a port.
pub fn invalid_host(host: &str) -> Option<String> {
    let expected = |why: &str| {
        Some(format!(
            "{why}; expected a hostname or an IP address, such as node0.example.com"
        ))
    };
    if let Some((scheme, _)) = host.split_once("://") {
        return expected(&format!("a host must not start with `{scheme}://`"));
    }
    let inner = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    if inner.is_some_and(|address| address.parse::<Ipv6Addr>().is_ok())
        || host.parse::<IpAddr>().is_ok()
    {
        return None;
    }
    if let Some((_, port)) = host.rsplit_once(':')
        && port.parse::<u16>().is_ok()
    {
        return expected("a host must not include a port");
    }
    let fine = |part: &str| {
        (1..=63).contains(&part.len())
            && part
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
            && !part.starts_with('-')
            && !part.ends_with('-')
    };
    let is_name = host.len() <= 253 && host.trim_end_matches('.').split('.').all(fine);
    // Reject a name that has only digits and dots, because it is a malformed IP address.
    let numbers = host.chars().all(|c| c.is_ascii_digit() || c == '.');
    if is_name && !numbers {
        None
    } else {
        expected("invalid host")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_a_name_or_an_address_alone() {
        for fine in [
            "a",
            "node0.example.com",
            "192.0.2.1",
            "::1",
            "[2001:db8::1]",
        ] {
            assert_eq!(invalid_host(fine), None, "{fine}");
        }
        for (wrong, why) in [
            ("https://a.example", "a host must not start with `https://`"),
            ("a.example:30000", "a host must not include a port"),
            ("a b", "invalid host"),
            ("", "invalid host"),
            ("300.1.1.1", "invalid host"),
            ("a.example/x", "invalid host"),
        ] {
            assert!(
                invalid_host(wrong).unwrap_or_default().starts_with(why),
                "{wrong}"
            );
        }
    }
}

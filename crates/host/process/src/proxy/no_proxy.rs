//! Matches a server against `NO_PROXY`.
//!
//! This is hand-written to follow Go, and therefore kubectl. The matcher of `hyper-util` follows curl: it has no ports, and
//! `.example.com` also matches `example.com`.

use std::net::IpAddr;

use ipnet::IpNet;
use url::Host;

/// Returns whether `host` is reached without a proxy. Empty and malformed entries of `no_proxy` are ignored.
pub fn is_direct(no_proxy: &str, host: &str, port: u16) -> bool {
    let host = host.to_ascii_lowercase();
    let address = parse_address(&host);
    if host == "localhost" || address.is_some_and(|address| address.is_loopback()) {
        return true;
    }
    no_proxy.split(',').map(str::trim).any(|entry| {
        if entry == "*" {
            return true;
        }
        if let Ok(network) = entry.parse::<IpNet>() {
            return address.is_some_and(|address| network.contains(&address));
        }
        let (pattern, only_port) = match entry.rsplit_once(':') {
            Some(parts) if parse_address(entry).is_none() => parts,
            _ => (entry, ""),
        };
        let is_same_host = match address {
            Some(_) => parse_address(pattern) == address,
            None => matches_domain(pattern, &host),
        };
        is_same_host && (only_port.is_empty() || only_port == port.to_string())
    })
}

fn parse_address(host: &str) -> Option<IpAddr> {
    let address: IpAddr = host.trim_matches(['[', ']']).parse().ok()?;
    Some(address.to_canonical())
}

/// `example.com` matches that name and its subdomains. `.example.com` and `*.example.com` match only the subdomains.
fn matches_domain(pattern: &str, host: &str) -> bool {
    let parent = pattern.strip_prefix("*.").or(pattern.strip_prefix('.'));
    // Parsing converts the name to lowercase and to Punycode.
    let Ok(Host::Domain(domain)) = Host::parse(parent.unwrap_or(pattern)) else {
        return false;
    };
    host.ends_with(&format!(".{domain}")) || (parent.is_none() && host == domain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_match_as_in_go() {
        for (no_proxy, host, expected) in [
            ("", "localhost", true),
            ("", "127.0.0.2", true),
            ("", "[::1]", true),
            ("", "[::ffff:127.0.0.1]", true),
            ("", "localhost.example", false),
            (" ,, :443,.,a b", "api.example", false),
            ("other, * ", "api.example", true),
            ("API.example,", "api.Example", true),
            ("example", "api.example", true),
            ("ample", "api.example", false),
            (".example", "api.example", true),
            ("*.example", "api.example", true),
            (".api.example", "api.example", false),
            ("*.api.example", "api.example", false),
            ("api.example:443", "api.example", true),
            ("api.example:6443", "api.example", false),
            ("bücher.example", "xn--bcher-kva.example", true),
            ("192.0.2.1", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.10", false),
            ("192.0.2.1:443", "192.0.2.1", true),
            ("192.0.2.1:80", "192.0.2.1", false),
            ("192.0.2.9/24", "192.0.2.1", true),
            ("192.0.2.0/31", "192.0.2.2", false),
            ("0.0.0.0/0", "api.example", false),
            ("2001:db8::1", "[2001:db8:0::1]", true),
            ("[2001:db8::1]:443", "[2001:db8::1]", true),
            ("[2001:db8::1]:80", "[2001:db8::1]", false),
            ("2001:db8::/32", "[2001:db8::1]", true),
        ] {
            let found = is_direct(no_proxy, host, 443);
            assert_eq!(found, expected, "{host} with NO_PROXY={no_proxy}");
        }
    }
}

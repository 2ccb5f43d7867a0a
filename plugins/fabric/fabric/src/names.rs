//! Derives and validates the names of organizations, nodes and their objects.

use chain_plugin_sdk::Diagnostics;
use fabric_service::CHAIN;
use fabric_service::fault::{refuse, refuse_with};

pub use fabric_service::names::MAX_STATEFULSET_NAME;

/// The maximum length of a Service or namespace name.
pub const LABEL: usize = 63;

/// Joins names, such as MSP IDs, with commas.
pub fn comma_separated<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    let names: Vec<&str> = all.into_iter().map(String::as_str).collect();
    names.join(", ")
}

/// The longest value of a Kubernetes label.
pub const MAX_LABEL_VALUE: usize = 63;

/// Returns `name` if it has at most `limit` characters. Otherwise, replaces its end with a hash.
pub fn shortened(name: &str, limit: usize) -> String {
    const HASH_DIGITS: usize = 8;
    if name.len() <= limit {
        return name.to_owned();
    }
    let hash = crate::expand::digest(&name.into());
    let stem = name.chars().take(limit.saturating_sub(HASH_DIGITS));
    stem.chain(hash.chars()).take(limit).collect()
}

/// Returns the name of the Service in front of an organization's peers.
pub fn peer_service(chain: &str, org: &str) -> String {
    shortened(&format!("{chain}-{org}"), LABEL)
}

/// Returns the DNS names of the [`peer_service`], for use in certificates.
pub fn peer_service_hosts(chain: &str, org: &str, namespace: &str) -> [String; 4] {
    let service = peer_service(chain, org);
    let host = format!("{service}.{namespace}");
    let [short, long] = ["svc", "svc.cluster.local"].map(|suffix| format!("{host}.{suffix}"));
    [service, host, short, long]
}

/// Fails if `name` is not a valid workload name. `what` and `part` identify the user-defined part of the name, such as `("chaincode",
/// "basic")`, and `path` is its location in the user's file.
pub fn check_workload(
    name: &str,
    (what, part): (&str, &str),
    path: &str,
) -> Result<(), Diagnostics> {
    if name.len() > MAX_STATEFULSET_NAME {
        let message = format!(
            "{what} {part}: the workload name {name} has {} characters; the limit is {}",
            name.len(),
            MAX_STATEFULSET_NAME
        );
        let around = name.len().saturating_sub(part.len());
        let hint = match (MAX_STATEFULSET_NAME.saturating_sub(around), what) {
            (0, _) => format!("use shorter names for the {what}, the organization and the chain"),
            (most, CHAIN) => format!("use a chain name of at most {most} characters"),
            (most, _) => format!(
                "use a name of at most {most} characters for the {what}, or a shorter chain name"
            ),
        };
        return Err(refuse_with("name", path, message, hint));
    }
    match dns_label_error(name) {
        Some(why) => Err(refuse(
            "name",
            path,
            format!("{what} {part}: {name}: {why}"),
        )),
        None => Ok(()),
    }
}

/// Returns an organization's default MSP ID: `org1` becomes `Org1MSP`, and `my-bank` becomes `MyBankMSP`.
pub fn msp_id(org: &str) -> String {
    let words = org.split('-').map(|word| {
        let mut letters = word.chars();
        let first = letters.next().map(|first| first.to_ascii_uppercase());
        first.into_iter().chain(letters).collect::<String>()
    });
    words.collect::<String>() + "MSP"
}

/// Like [`msp_id`], but keeps existing uppercase letters: `GreenMill` becomes `GreenMillMSP`, and `org1` becomes `Org1MSP`.
pub fn msp_id_of(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric());
    let id: String = words
        .map(|word| {
            if word.contains(|c: char| c.is_ascii_uppercase()) {
                return word.to_owned();
            }
            let mut letters = word.chars();
            let first = letters.next().map(|first| first.to_ascii_uppercase());
            first.into_iter().chain(letters).collect()
        })
        .collect();
    if id.len() > 3 && id.ends_with("MSP") {
        id
    } else {
        id + "MSP"
    }
}

/// Returns an error message if `name` is not an RFC 1035 label, as Services and namespaces require.
pub fn dns_label_error(name: &str) -> Option<String> {
    if name.len() > LABEL {
        return Some(format!(
            "it has {} characters; the limit is {LABEL}",
            name.len()
        ));
    }
    fabric_service::names::dns_label_error(name)
}

/// Returns the closest valid label, to suggest in a hint: `Org.One` becomes `org-one`.
pub fn as_label(name: &str) -> String {
    let clean = |c: char| match c {
        'A'..='Z' => c.to_ascii_lowercase(),
        'a'..='z' | '0'..='9' => c,
        _ => '-',
    };
    let text: String = name.chars().map(clean).take(LABEL).collect();
    text.trim_matches(|c: char| c == '-' || c.is_ascii_digit())
        .to_owned()
}

/// Returns an error message unless `name` is a valid channel name: up to 249 lowercase letters, digits, `.` and `-`, starting with a
/// letter.
pub fn not_a_channel(name: &str) -> Option<String> {
    if name.len() > 249 {
        return Some(format!(
            "it has {} characters; the limit is 249",
            name.len()
        ));
    }
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        return Some("it must start with a lowercase letter".to_owned());
    }
    name.chars()
        .find(|c| !(c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '.' | '-')))
        .map(|c| format!("`{c}` is not a lowercase letter, digit, `.` or `-`"))
}

/// Returns an error message unless `id` is an MSP ID that channels and policies accept: up to 249 letters, digits, `.` and `-`.
pub fn not_an_msp_id(id: &str) -> Option<String> {
    if id.len() > 249 {
        return Some(format!("it has {} characters; the limit is 249", id.len()));
    }
    if matches!(id, "" | "." | "..") {
        return Some("expected letters and digits".to_owned());
    }
    id.chars()
        .find(|c| !(c.is_ascii_alphanumeric() || matches!(c, '.' | '-')))
        .map(|c| format!("`{c}` is not a letter, digit, `.` or `-`"))
}

/// Returns an error message unless `name` is a valid chaincode name: letters and digits, optionally separated by `-` or `_`.
pub fn not_a_chaincode(name: &str) -> Option<String> {
    let ends = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    let inside = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    if ends(name.chars().next()) && ends(name.chars().last()) && name.chars().all(inside) {
        None
    } else {
        Some("expected letters and digits, optionally separated by `-` or `_`".to_owned())
    }
}

/// Returns an error message unless `version` is a valid chaincode version: letters, digits, `_`, `.`, `+` and `-`.
pub fn not_a_version(version: &str) -> Option<String> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '+' | '-');
    if !version.is_empty() && version.chars().all(allowed) {
        None
    } else {
        Some("expected letters, digits, `_`, `.`, `+` and `-`".to_owned())
    }
}

/// Returns an error message unless `name` is a valid user name, which is the part before `@` in `NAME@ORG`.
pub fn not_a_user(name: &str) -> Option<String> {
    if name.trim().is_empty() {
        return Some("it is empty".to_owned());
    }
    name.chars()
        .find(|c| c.is_control() || matches!(c, '/' | '@'))
        .map(|c| format!("{c:?} is not allowed; use letters, digits, `.`, `_` and `-`"))
}

/// Returns an error message unless `text` is a valid external address: a host with an optional port.
pub fn not_an_address(text: &str) -> Option<String> {
    let fine = |c: char| c.is_ascii_alphanumeric() || ".-_:[]".contains(c);
    let port = text
        .rsplit_once(':')
        .filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    let bad_port =
        port.is_some_and(|(_, port)| port.parse::<u16>().map_or(true, |number| number == 0));
    (text.is_empty() || text.contains("://") || !text.chars().all(fine) || bad_port)
        .then(|| "expected HOST or HOST:PORT, such as peer0.example.com:7051".to_owned())
}

/// Returns an error message if `text` is clearly not an image reference. Only the registry can validate it fully.
pub fn not_an_image(text: &str) -> Option<String> {
    let fine = |c: char| c.is_ascii_alphanumeric() || "._-/:@".contains(c);
    (text.contains("://") || !text.chars().all(fine))
        .then(|| "expected an image, such as registry.example/basic:1.0".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_organization_has_a_name_in_channels() {
        assert_eq!(msp_id("org1"), "Org1MSP");
        assert_eq!(msp_id("my-bank"), "MyBankMSP");
        assert_eq!(msp_id("orderer"), "OrdererMSP");
    }

    #[test]
    fn its_own_name_keeps_its_capitals_in_channels() {
        for (name, id) in [
            ("GreenMill", "GreenMillMSP"),
            ("eBay", "eBayMSP"),
            ("org1", "Org1MSP"),
            ("my-bank", "MyBankMSP"),
            ("ABC bank", "ABCBankMSP"),
            ("3M", "3MMSP"),
            ("Org1MSP", "Org1MSP"),
            ("org1.example.com", "Org1ExampleComMSP"),
        ] {
            assert_eq!(msp_id_of(name), id);
            assert_eq!(not_an_msp_id(id), None);
        }
    }

    #[test]
    fn names_that_kubernetes_or_fabric_refuse_are_told_why() {
        for good in ["org1", "a", "my-bank"] {
            assert_eq!(dns_label_error(good), None, "{good}");
        }
        for bad in ["Org1", "org.one", "1org", "org-", "", &"a".repeat(64)] {
            assert!(dns_label_error(bad).is_some(), "{bad}");
        }
        assert_eq!(as_label("Org.One"), "org-one");
        assert_eq!(not_a_channel("my.channel-1"), None);
        assert!(not_a_channel("MyChannel").is_some());
        assert_eq!(not_an_msp_id("Org1.MSP-x"), None);
        for bad in ["", "..", "Org_1", "a b", "Org/1", &"a".repeat(250)] {
            assert!(not_an_msp_id(bad).is_some(), "{bad}");
        }
        assert_eq!(not_a_chaincode("asset_Transfer-1"), None);
        assert!(not_a_chaincode("_x").is_some());
        assert_eq!(not_a_version("1.0+x"), None);
        assert!(not_a_version("1/0").is_some());
        assert_eq!(not_a_user("Alice Smith"), None);
        assert!(not_a_user("a/b").is_some() && not_a_user("a@b").is_some());
        assert_eq!(not_an_address("peer0.example.com:7051"), None);
        assert_eq!(not_an_address("[fd00::1]:7051"), None);
        assert_eq!(not_an_address("fd00::1"), None);
        for bad in [
            "https://peer0.example.com",
            "peer0:",
            "peer0:x",
            "peer0:0",
            "a:70000",
        ] {
            assert!(not_an_address(bad).is_some(), "{bad}");
        }
        assert_eq!(not_an_image("r.example:5000/basic:1.0"), None);
        assert!(not_an_image("https://r.example/basic").is_some());
    }
}

//! Checks whether a chain can move to another namespace. It cannot if immutable data, such as a certificate or a genesis block,
//! contains an address in its current namespace.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use chain_model::state::PublicData;

const PEM: &[u8] = b"-----BEGIN ";

/// Searches immutable data, such as certificates and genesis blocks, for a host name in `namespace`. Returns the name and the owner
/// of the first match, in the form `FILE of NODE`.
pub(crate) fn fixed_address(public: &PublicData, namespace: &str) -> Option<String> {
    let names = |text: &str| {
        BASE64
            .decode(text)
            .is_ok_and(|bytes| has_address(&bytes, namespace))
    };
    for (subject, services) in &public.configured {
        let mut files = services.values().flat_map(|result| &result.files);
        if let Some((name, _)) = files.find(|(_, text)| names(text)) {
            return Some(format!("{name} of {subject}"));
        }
    }
    for (subject, services) in &public.items {
        let mut items = services.values().flatten();
        if let Some((name, _)) = items.find(|(_, text)| names(text)) {
            return Some(format!("{name} of {subject}"));
        }
    }
    None
}

/// Returns whether immutable data, such as a genesis block, contains a `host` of the spec.
pub(crate) fn has_host(public: &PublicData, spec: &serde_json::Value) -> bool {
    let entries = chain_model::object::objects_with(spec, "host");
    let hosts: Vec<&str> = entries
        .iter()
        .filter_map(|entry| entry.get("host")?.as_str()?.split(':').next())
        .collect();
    let files = public
        .configured
        .values()
        .flat_map(|services| services.values())
        .flat_map(|result| result.files.values());
    files
        .filter_map(|text| BASE64.decode(text).ok())
        .any(|bytes| {
            let text = String::from_utf8_lossy(&bytes);
            hosts.iter().any(|host| text.contains(host))
        })
}

/// Returns whether `bytes` contains a host name of the form `SERVICE.NAMESPACE`. Also searches the decoded content of PEM blocks.
fn has_address(bytes: &[u8], namespace: &str) -> bool {
    let wanted = format!(".{namespace}").into_bytes();
    let is_label =
        |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'-');
    let plain = bytes.windows(wanted.len()).enumerate().any(|(at, found)| {
        let before = at.checked_sub(1).and_then(|at| bytes.get(at));
        found == wanted && is_label(before) && !is_label(bytes.get(at + wanted.len()))
    });
    plain || pem_blocks(bytes).any(|block| has_address(&block, namespace))
}

/// Returns the decoded content of each PEM block.
fn pem_blocks(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let starts = bytes.windows(PEM.len()).enumerate();
    let starts = starts.filter(|(_, found)| *found == PEM);
    starts.filter_map(|(at, _)| {
        let block = bytes.get(at..)?;
        let lines = block.split(|byte| *byte == b'\n').skip(1);
        let mut text = Vec::new();
        for line in lines.take_while(|line| !line.starts_with(b"-----END")) {
            text.extend(line.iter().filter(|byte| !byte.is_ascii_whitespace()));
        }
        BASE64.decode(text).ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_found_and_a_word_is_not() {
        let has = |text: &[u8]| has_address(text, "team");
        assert!(has(b"\x82\x0enode0.team\x82"));
        assert!(has(b"{\"at\": \"peer0.org1.team:7051\"}"));
        for other in [&b"team"[..], b"x.teams", b" .team", b"node0.team-2", b""] {
            assert!(!has(other), "{}", String::from_utf8_lossy(other));
        }
        let packed = BASE64.encode(b"a certificate for node0.team.svc");
        let pem = format!("x\n-----BEGIN CERTIFICATE-----\n{packed}\n-----END CERTIFICATE-----\n");
        assert!(has(pem.as_bytes()));
    }
}

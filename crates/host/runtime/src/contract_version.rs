//! Reads a component's contract version and checks that this host supports it.
//!
//! Within a major version, the only change to the contract is new interfaces, which hosts look up by name. A host therefore runs plugins
//! built for its own minor version or any earlier minor version.

use chain_plugin_toolchain::CONTRACT_VERSION;

/// A contract version: major, minor and patch.
pub type ContractVersion = [u16; 3];

/// The contract version that this host implements.
pub const HOST: ContractVersion = [CONTRACT_VERSION.0, CONTRACT_VERSION.1, CONTRACT_VERSION.2];

/// Parses a component's `chain:contract` section. Returns `None` if the section is malformed.
pub fn read(section: &[u8]) -> Option<ContractVersion> {
    let (numbers, rest) = section.as_chunks::<2>();
    let numbers: Vec<u16> = numbers
        .iter()
        .map(|bytes| u16::from_be_bytes(*bytes))
        .collect();
    ContractVersion::try_from(numbers)
        .ok()
        .filter(|_| rest.is_empty())
}

/// Fails if this host does not support the contract version. The error names the required version.
pub fn check(built: ContractVersion) -> Result<(), String> {
    if speaks(HOST, built) {
        return Ok(());
    }
    let ([major, minor, _], [a, b, c]) = (HOST, built);
    Err(format!(
        "it requires contract {a}.{b}.{c}, but this kubectl-chain supports {major}.{minor}; use a kubectl-chain that \
         supports {a}.{b}, or rebuild the plugin"
    ))
}

fn speaks(host: ContractVersion, built: ContractVersion) -> bool {
    let ([host_major, host_minor, _], [major, minor, _]) = (host, built);
    host_major == major && host_minor >= minor
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_built_for_1_0_runs_on_every_later_1_x() {
        for host in [[1, 0, 0], [1, 1, 0], [1, 7, 3]] {
            assert!(speaks(host, [1, 0, 0]) && speaks(host, [1, 0, 9]));
        }
        assert!(!speaks([2, 0, 0], [1, 0, 0]));
        assert!(!speaks([1, 1, 9], [1, 2, 0]));
        let [major, minor, _] = HOST;
        let fault = check([major, minor + 1, 0]).unwrap_err();
        let needed = format!("use a kubectl-chain that supports {major}.{}", minor + 1);
        assert!(fault.contains(&needed), "{fault}");
    }

    #[test]
    fn a_section_has_three_numbers() {
        assert_eq!(read(&[0, 1, 1, 0, 0, 7]), Some([1, 256, 7]));
        for damaged in [&[0, 1, 0, 0][..], &[0, 1, 0, 0, 0, 0, 0], b"1.0", b""] {
            assert_eq!(read(damaged), None);
        }
    }
}

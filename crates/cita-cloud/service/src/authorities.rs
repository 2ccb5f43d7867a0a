//! The stack's `authorities` option, with which the user lists the genesis validators.
//!
//! To found a chain together, several parties list the same addresses in the same order, and each party holds its own keys.
//! In v4.0.0, Raft numbers the validators by their position in the list, so all parties agree on the numbers without coordination.

use chain_plugin_sdk::{Diagnostics, Topology, error};
use cita_cloud_formats::address::Address;
use serde::Deserialize;

/// The path of the option in the spec, for error messages.
const PATH: &str = "/options/authorities";

/// The ordered list of genesis validator addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Authorities(Vec<Address>);

impl Authorities {
    /// Parses a comma-separated list of addresses. Fails if an address is invalid or duplicated.
    pub fn parse(text: &str) -> Result<Self, Diagnostics> {
        let refuse = |message: String| vec![error("authorities", PATH, message)];
        let mut all = Vec::new();
        for (place, word) in text.split(',').enumerate() {
            let number = place + 1;
            let address = word
                .trim()
                .parse::<Address>()
                .map_err(|fault| refuse(format!("validator {number}: {fault}")))?;
            if all.contains(&address) {
                return Err(refuse(format!("{address} is listed twice")));
            }
            all.push(address);
        }
        Ok(Self(all))
    }

    /// Parses the chain's `authorities` option, or returns `None` if it is not set. Fails in the same cases as [`parse`](Self::parse).
    pub fn of(topology: &Topology) -> Result<Option<Self>, Diagnostics> {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Options {
            authorities: Option<String>,
        }
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Extra {
            options: Option<Options>,
        }
        let extra: Extra = serde_json::from_str(&topology.extra)
            .map_err(|fault| vec![error("authorities", PATH, fault.to_string())])?;
        let given = extra.options.unwrap_or_default().authorities;
        given.map(|text| Self::parse(&text)).transpose()
    }

    /// Returns the addresses in order.
    #[must_use]
    pub fn addresses(&self) -> &[Address] {
        &self.0
    }

    /// Returns the zero-based position of an address in the list.
    #[must_use]
    pub fn place(&self, address: &str) -> Option<u32> {
        let address: Address = address.parse().ok()?;
        let place = self.0.iter().position(|listed| *listed == address)?;
        u32::try_from(place).ok()
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use serde_json::json;

    use super::*;

    fn address(byte: u8) -> String {
        format!("0x{}", format!("{byte:02x}").repeat(20))
    }

    #[test]
    fn the_order_of_the_list_counts() {
        let text = format!(
            "{}, {}",
            address(0xab),
            address(1).to_uppercase().replace("0X", "0x")
        );
        let mut topology = TestHost::topology(&[("chain", "chain")]);
        assert_eq!(Authorities::of(&topology).unwrap(), None);
        topology.extra = json!({"options": {"authorities": text}}).to_string();
        let all = Authorities::of(&topology).unwrap().unwrap();
        assert_eq!(all.addresses().len(), 2);
        assert_eq!(all.place(&address(1)), Some(1));
        assert_eq!(all.place(&address(2)), None);
    }

    #[test]
    fn what_is_no_address_is_refused_with_its_place() {
        for (text, said) in [
            (format!("{},", address(1)), "validator 2: "),
            (format!("{0},{0}", address(1)), "is listed twice"),
            ("1234".to_owned(), "validator 1: "),
        ] {
            let fault = Authorities::parse(&text).unwrap_err().remove(0);
            assert_eq!(fault.path, "/options/authorities");
            assert!(fault.message.contains(said), "{}", fault.message);
        }
    }
}

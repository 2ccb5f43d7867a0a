//! The supported Fabric releases and their differences.

/// A Fabric release line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// Fabric 1.4. It has a system channel, builds chaincode with Docker, and orders with `solo`, `kafka` or Raft.
    V1_4,
    /// Fabric 2.5, the default. It needs no system channel, and supports chaincode as a service.
    V2_5,
    /// Fabric 3.1. Compared with 2.5, it adds BFT and drops `solo` and `kafka`.
    V3_1,
}

impl Release {
    /// All releases, oldest first.
    pub const ALL: [Self; 3] = [Self::V1_4, Self::V2_5, Self::V3_1];

    /// Returns the release with the given name.
    pub fn of(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|release| release.name() == name)
    }

    /// Returns the name used in a chain's spec.
    pub const fn name(self) -> &'static str {
        match self {
            Self::V1_4 => "1.4",
            Self::V2_5 => "2.5",
            Self::V3_1 => "3.1",
        }
    }

    /// Returns the tag of the `peer` and `orderer` images.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::V1_4 => "1.4.12",
            Self::V2_5 => "2.5.16",
            Self::V3_1 => "3.1.5",
        }
    }

    /// Returns whether orderers bootstrap from a system channel, through which other channels are created.
    pub const fn system_channel(self) -> bool {
        matches!(self, Self::V1_4)
    }
}

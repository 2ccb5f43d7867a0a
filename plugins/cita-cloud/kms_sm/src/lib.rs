//! The `kms_sm` plugin for CITA-Cloud v4.0.0 and v5.0.0, which provides a node's SM2 account.
//!
//! The implementation is in `cita_cloud_service::kms`, which both KMS plugins share.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Diagnostics, Host, Operate, Outcome, Plugin, Provisioned, Rendered, Request,
    Topology, Turn, export_plugin,
};
use cita_cloud_formats::signature::public_key;
use cita_cloud_formats::v6::Family;
use cita_cloud_service::admin::AdminOperation;
use cita_cloud_service::kms::{self, Kind};
use cita_cloud_service::release::Images;

static KIND: Kind = Kind {
    name: "kms_sm",
    summary: "kms: the Chinese standards SM2, SM3 and SM4",
    family: Family::Sm,
    images: Images {
        container: "kms",
        v4: "citacloud/kms_sm:v4.0.0",
        v5: "citacloud/kms_sm:v5.0.0",
    },
};

/// An instance of the `kms_sm` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Kms(kms::Kms);

impl Plugin for Kms {
    fn descriptor() -> Descriptor {
        kms::descriptor(&KIND)
    }

    fn warm() {
        // Derive a throwaway key to precompute the elliptic curve's base point table. Later key derivations reuse the table.
        std::hint::black_box(public_key(KIND.family, &[1; 32]));
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self(kms::Kms::open(topology, &KIND)))
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        self.0.provision(at)
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        self.0.render(at)
    }
}

/// A running operation, such as a change that the super admin signs.
#[derive(Debug)]
pub struct Operation(AdminOperation);

impl Operate for Operation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        kms::operation(all, &what, host, KIND.family).map(Self)
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

export_plugin!(Kms, operate = Operation);

#[cfg(test)]
mod tests;

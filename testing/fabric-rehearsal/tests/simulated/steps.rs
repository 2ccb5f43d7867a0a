//! The commands with which two parties deploy and invoke a chaincode together, and the files that they exchange.

use chain_rehearsal::{Blob, Diagnostics, Report};
use fabric_rehearsal::driver::Faults;
use fabric_rehearsal::ledger::Ledger;
use serde_json::json;

use super::homes::{BASIC, CHANNEL, File, Parties};

pub const ONE: usize = 0;
pub const TWO: usize = 1;

/// Returns settings whose endorsement policy requires both parties.
pub fn both() -> File {
    File {
        policy: "AND('Org1MSP.peer', 'Org2MSP.peer')",
        ..File::default()
    }
}

/// A command that one party runs. The command's input is the output files of earlier steps. `files` lists the indexes of those steps.
#[derive(Clone, Copy)]
pub struct Step {
    pub party: usize,
    pub operation: &'static str,
    pub subject: &'static str,
    pub call: &'static str,
    pub files: &'static [usize],
}

pub const fn step(party: usize, operation: &'static str, files: &'static [usize]) -> Step {
    let subject = match operation.as_bytes() {
        b"chaincode-endorse" => CHANNEL,
        _ => BASIC,
    };
    Step {
        party,
        operation,
        subject,
        call: "",
        files,
    }
}

pub const fn add(party: usize) -> Step {
    Step {
        call: "add n 1",
        ..step(party, "chaincode-invoke", &[])
    }
}

/// The steps from a chaincode's approval to a committed call. In this variant, the party that owns the orderers commits and invokes the
/// chaincode.
pub const BY_ONE: [Step; 8] = [
    step(ONE, "chaincode-deploy", &[]),
    step(TWO, "chaincode-deploy", &[]),
    step(ONE, "chaincode-commit", &[]),
    step(TWO, "chaincode-endorse", &[2]),
    step(ONE, "chaincode-endorse", &[2, 3]),
    add(ONE),
    step(TWO, "chaincode-endorse", &[5]),
    step(ONE, "chaincode-endorse", &[6]),
];

/// Like [`BY_ONE`], but the party without orderers commits and invokes the chaincode.
pub const BY_TWO: [Step; 8] = [
    step(TWO, "chaincode-deploy", &[]),
    step(ONE, "chaincode-deploy", &[]),
    step(TWO, "chaincode-deploy", &[]),
    step(ONE, "chaincode-endorse", &[2]),
    step(TWO, "chaincode-endorse", &[2, 3]),
    add(TWO),
    step(ONE, "chaincode-endorse", &[5]),
    step(TWO, "chaincode-endorse", &[6]),
];

impl Step {
    pub fn run(
        &self,
        parties: &mut Parties,
        made: &[Vec<Blob>],
        faults: &Faults,
    ) -> Result<Report, Diagnostics> {
        let args = if self.call.is_empty() {
            json!({})
        } else {
            json!({"call": self.call})
        };
        let files: Vec<Blob> = self
            .files
            .iter()
            .flat_map(|index| made[*index].clone())
            .collect();
        parties.run_with_faults(
            self.party,
            self.operation,
            self.subject,
            &args,
            &files,
            faults,
        )
    }
}

/// Runs the remaining steps. `made` holds the output files of each finished step, and this function appends the files of the new steps.
pub fn run_steps(parties: &mut Parties, steps: &[Step], made: &mut Vec<Vec<Blob>>) -> Vec<Report> {
    let mut reports = Vec::new();
    for (number, step) in steps.iter().enumerate().skip(made.len()) {
        let report = step.run(parties, made, &Faults::none());
        let report = report.unwrap_or_else(|why| {
            let refusals = &parties.ledger.audit.refusals;
            panic!("{number} {}: {why:?} {refusals:#?}", step.operation)
        });
        made.push(report.files.clone());
        reports.push(report);
    }
    reports
}

pub fn audit_faults(ledger: &Ledger) -> Option<String> {
    let audit = &ledger.audit;
    let clean = audit.invalid.is_empty()
        && audit.refusals.is_empty()
        && audit.raised.values().all(|count| *count == 1)
        && audit.verified > 0;
    (!clean).then(|| format!("{audit:#?}"))
}

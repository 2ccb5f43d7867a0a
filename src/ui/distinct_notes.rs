//! Deduplicates the notes that a polling loop reports repeatedly.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use super::Printer;
use chain_model::state::ObjectId;

/// Prints each note once.
#[derive(Debug, Default)]
pub struct DistinctNotes(Mutex<BTreeSet<String>>);

impl DistinctNotes {
    /// Prints what the command waits for, and why.
    pub fn waiting(&self, printer: &Printer, target: &str, id: &ObjectId, reason: &str) {
        let suffix = cluster_suffix(&id.cluster);
        self.once(printer, format!("waiting for {target}{suffix}: {reason}"));
    }

    /// Prints a note unless it was printed before.
    pub fn once(&self, printer: &Printer, text: String) {
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !seen.contains(&text) {
            printer.note(&text);
            seen.insert(text);
        }
    }
}

/// Returns the suffix for an object's name in the output: ` in west` for the cluster `west`, or nothing for the primary cluster.
pub fn cluster_suffix(cluster: &str) -> String {
    if cluster.is_empty() {
        String::new()
    } else {
        format!(" in {cluster}")
    }
}

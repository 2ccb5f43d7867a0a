//! Prints the events of operations and hooks.

use crate::ui::{Printer, sanitize};
use chain_diagnostic::{Diagnose, diagnostic, with_causes};
use chain_engine::event::operation::OperationEvent;
use chain_operate::operate::{AFTER_CHANGE, BEFORE_RESTART, GATE, READY};

pub(super) fn show(event: OperationEvent<'_>, printer: &Printer) {
    match event {
        OperationEvent::Step { subject, text } => {
            printer.note(format!("{}: {}", subject.name, sanitize::one_line(text)));
        }
        OperationEvent::Hook { hook, call, name } => printer.note(&match hook {
            // These hooks are called often, and usually have nothing to wait for. Only their answers are printed.
            BEFORE_RESTART | AFTER_CHANGE => return,
            GATE => format!("waiting for {name} to catch up"),
            READY => format!("waiting for {name} to be ready"),
            "after-start" => format!("after-start: preparing {name}"),
            "after-ready" if call.operation == hook => {
                format!("after-ready: finishing the setup of {name}")
            }
            _ => format!("{hook}: running {call}"),
        }),
        OperationEvent::RestartLast { name, reason } => {
            printer.note(format!("restarting {name} last: {reason}"));
        }
        OperationEvent::NotHealthy(problem) => {
            let reason = sanitize::one_line(&problem.message.to_string()).into_owned();
            printer.note(format!("waiting for the network: {reason}"));
        }
        OperationEvent::HealthWarning(warning) => {
            printer.warning(warning.diagnose());
        }
        OperationEvent::Committed(commit) => {
            let of = if commit.ledger.is_empty() { "" } else { " of " };
            let (block, ledger, latency) = (
                commit.block,
                sanitize::one_line(&commit.ledger),
                commit.latency_ms,
            );
            printer.note(format!(
                "test transaction committed in block {block}{of}{ledger} after {latency} ms"
            ));
        }
        OperationEvent::BudgetsOutdated(error) => printer.warning(diagnostic!(
            "the voters changed, and the disruption budgets could not be updated: {}",
            with_causes(error.as_ref())
        )),
    }
}

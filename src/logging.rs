//! Diagnostic logs for `-v`, with the levels of kubectl.
//!
//! The target of a `tracing` event selects its level. Events with any other target are dropped, because dependencies such as
//! kube and hyper log credentials and Secrets. Without `-v` there is no subscriber, and no event evaluates its arguments.

use std::fmt::{self, Write as _};

pub use chain_process::log_target::{API, BODY, PLUGIN, POD, REGISTRY, STEP};
use jiff::Timestamp;
use tracing::field::Field;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};

use crate::ui::{Printer, sanitize};

/// Enables logging to the printer's stderr for the rest of the process. Logs all events up to the level `verbosity`.
pub fn install(verbosity: u8, printer: &Printer) {
    if is_enabled(STEP, verbosity) {
        let printer = printer.clone();
        let subscriber = tracing_subscriber::registry().with(StderrLog { verbosity, printer });
        // An error means that a subscriber exists already.
        let _ = tracing::subscriber::set_global_default(subscriber);
    }
}

fn is_enabled(target: &str, verbosity: u8) -> bool {
    match target {
        STEP => verbosity >= 2,
        PLUGIN => verbosity >= 4,
        API | POD | REGISTRY => verbosity >= 6,
        BODY => verbosity >= 8,
        _ => false,
    }
}

/// Truncates a request or response body to the length that kubectl logs at this verbosity.
fn truncate(body: &mut String, verbosity: u8) {
    let limit = match verbosity {
        ..=8 => 1024,
        9 => 10_240,
        _ => return,
    };
    let end = body.floor_char_boundary(limit);
    let removed = body.len() - end;
    if removed > 0 {
        body.truncate(end);
        let _ = write!(body, " [truncated {removed} bytes]");
    }
}

struct StderrLog {
    verbosity: u8,
    printer: Printer,
}

impl<S: Subscriber> Layer<S> for StderrLog {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        is_enabled(metadata.target(), self.verbosity)
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let (mut message, mut fields) = (String::new(), String::new());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(message, "{value:?}"),
                name => write!(fields, " {name}={value:?}"),
            };
        });
        let target = event.metadata().target();
        if target == BODY {
            truncate(&mut message, self.verbosity);
        }
        let time = Timestamp::now();
        let line = format!("{time:.3} {target}: {message}{fields}");
        self.printer.log(&sanitize::escaped(&line));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_target_has_a_level_and_dependencies_have_none() {
        let level = |target| (0..=u8::MAX).find(|level| is_enabled(target, *level));
        assert_eq!(
            [STEP, PLUGIN, API, POD, REGISTRY, BODY].map(level),
            [2, 4, 6, 6, 6, 8].map(Some)
        );
        for target in ["kube_client::client", "hyper_util", "h2::codec", "HTTP"] {
            assert_eq!(level(target), None, "{target}");
        }
    }

    #[test]
    fn bodies_are_truncated_between_characters() {
        let shown = |verbosity| {
            let mut body = "€".repeat(4000);
            truncate(&mut body, verbosity);
            body
        };
        assert_eq!(shown(8), "€".repeat(341) + " [truncated 10977 bytes]");
        assert_eq!(shown(9), "€".repeat(3413) + " [truncated 1761 bytes]");
        assert_eq!(shown(10).len(), 12_000);
    }
}

//! Detects an API server that does not respond, long before a request times out.
//!
//! Every request and stream passes through [`observe`]. The whole process shares one record per server. An outage is therefore reported
//! only once, even with retries, parallel requests or several connections.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// How long a server may leave all requests unanswered before it is reported.
pub const REPORT_AFTER: Duration = Duration::from_secs(3);
/// How often a pending request checks whether its server should be reported as unresponsive. A request that fails before the first check
/// needs no report, because its error explains the failure.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

type Reporter = Box<dyn Fn(&str) + Send + Sync>;

static REPORTER: OnceLock<Reporter> = OnceLock::new();
/// The servers that have not responded since a request was sent, by URL.
static SILENT: Mutex<BTreeMap<String, Silence>> = Mutex::new(BTreeMap::new());

struct Silence {
    since: Instant,
    is_reported: bool,
}

/// Sets the function that shows messages to the user: reports of unresponsive servers, and warnings from servers. Only the first call has
/// an effect.
pub fn report_to(reporter: impl Fn(&str) + Send + Sync + 'static) {
    let _ = REPORTER.set(Box::new(reporter));
}

pub(crate) fn report(text: &str) {
    if let Some(reporter) = REPORTER.get() {
        reporter(text);
    }
}

/// Returns whether the server was reported as unresponsive and has not responded since then.
pub fn is_silent(server: &str) -> bool {
    let servers = silent();
    servers.get(server).is_some_and(|found| found.is_reported)
}

/// Awaits the response to one request, and warns the user if the server stays unresponsive. The warning shows the text `route` after the
/// server's URL.
pub(crate) async fn observe<T, E>(
    server: String,
    route: String,
    response: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let mut response = std::pin::pin!(response);
    with_silence(&server, |_| ());
    loop {
        if let Ok(result) = tokio::time::timeout(CHECK_INTERVAL, &mut response).await {
            if result.is_ok() {
                silent().remove(&server);
            }
            return result;
        }
        let is_due = with_silence(&server, |silence| {
            let is_due = !silence.is_reported && silence.since.elapsed() >= REPORT_AFTER;
            silence.is_reported |= is_due;
            is_due
        });
        if is_due {
            report(&format!(
                "the API server {server} has not responded for {} s{route}; still waiting",
                REPORT_AFTER.as_secs()
            ));
        }
    }
}

/// Calls `update` with the server's [`Silence`] record, and creates the record if it is missing.
fn with_silence<R>(server: &str, update: impl FnOnce(&mut Silence) -> R) -> R {
    let mut servers = silent();
    let silence = servers.entry(server.to_owned()).or_insert_with(|| Silence {
        since: Instant::now(),
        is_reported: false,
    });
    update(silence)
}

fn silent() -> MutexGuard<'static, BTreeMap<String, Silence>> {
    SILENT.lock().unwrap_or_else(PoisonError::into_inner)
}

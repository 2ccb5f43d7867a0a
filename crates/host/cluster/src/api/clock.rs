//! Reads the API server's time from its responses. See [`chain_process::clock`].

use chain_process::clock;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;

/// Returns the time to compare with the timestamps of objects.
pub fn now() -> Timestamp {
    Timestamp::from_millisecond(clock::cluster_ms().cast_signed()).unwrap_or(Timestamp::MAX)
}

/// Corrects the clock with the server's time in a response. Ignores 5xx responses, because they may come from a load balancer.
pub(crate) fn observe<B>(server: &str, sent_ms: u64, response: &http::Response<B>) {
    if !response.status().is_server_error()
        && let Some(header) = response.headers().get(http::header::DATE)
        && let Ok(date) = DateTimeParser::new().parse_timestamp(header.as_bytes())
    {
        clock::observe(server, sent_ms, date.as_millisecond());
    }
}

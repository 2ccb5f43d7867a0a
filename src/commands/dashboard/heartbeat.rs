//! Notices a lost API server within seconds. Other requests are retried for minutes, during which the page would look healthy.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::board::Board;
use chain_cluster::{ClusterError, Connection};

/// The time between two requests, and the time that the API server has to respond.
const INTERVAL: Duration = Duration::from_secs(5);

/// Waits until the API server cannot be used, and returns the notice for the page.
pub async fn outage(connection: &Connection, board: &Board) -> String {
    loop {
        if let Some(notice) = next_failure(connection, board).await {
            return notice;
        }
    }
}

/// Waits until the API server responds.
pub async fn recovery(connection: &Connection, board: &Board) {
    while next_failure(connection, board).await.is_some() {}
}

/// Sends the cheapest request that the API server has.
pub async fn request(connection: &Connection) -> Result<(), ClusterError> {
    connection.get_path("/version").await.map(drop)
}

/// Sends a request as soon as one is due and a page is open.
async fn next_failure(connection: &Connection, board: &Board) -> Option<String> {
    sleep(INTERVAL).await;
    board.viewer().await;
    let reason = match timeout(INTERVAL, request(connection)).await {
        Ok(response) => response
            .err()
            .filter(|error| !error.is_forbidden())?
            .to_string(),
        Err(_) => format!("the API server {} does not respond", connection.server),
    };
    let first_line = reason.lines().next().unwrap_or_default();
    Some(format!("This page is out of date: {first_line}"))
}

//! Repairs a Raft log whose last record is incomplete, because the volume ran full or the machine lost power during a write.
//!
//! etcd would cut that record off, but Fabric does not recognize the error that etcd 3.6 returns, and exits. Nothing is lost, because an
//! orderer acknowledges only the records that it has written completely. So this also repairs the only orderer.

use chain_plugin_sdk::repair::{DISCARD_TAIL, DiscardTail};
use chain_plugin_sdk::{Act, Diagnostics};
use fabric_service::fault::refuse;
use serde_json::json;

use super::node;
use crate::client::context::{Node, OperationContext};

/// Returns the incomplete record that made an orderer exit, if there is one.
pub async fn find(context: &OperationContext, node: &Node) -> Option<DiscardTail> {
    if node.is_peer() {
        return None;
    }
    context.log_of(node).await.lines().rev().find_map(parse)
}

fn parse(line: &str) -> Option<DiscardTail> {
    let between = |text, start: &str, end: char| str::split_once(text, start)?.1.split(end).next();
    let (start, cause) = line.split_once("failed to read WAL and cannot repair: unexpected EOF")?;
    let channel = between(start, "channel '", '\'')?;
    let too_short = between(cause, "when reading \"", '"').zip(between(cause, "offset(", ')'));
    let (file, offset) = too_short
        .or_else(|| between(cause, "in file '", '\'').zip(between(cause, "position: ", ' ')))?;
    Some(DiscardTail {
        volume: "raft".to_owned(),
        path: format!("wal/{channel}/{file}"),
        keep: offset.parse().ok()?,
    })
}

/// Cuts off the record, and starts the orderer. Repeats that for other channels, because the orderer reports only one at each start.
pub async fn repair(
    context: &OperationContext,
    node: &Node,
    mut tail: DiscardTail,
) -> Result<(), Diagnostics> {
    loop {
        let act = Act::Other((DISCARD_TAIL.to_owned(), json!(tail).to_string()));
        context
            .act(
                node,
                "removing an incomplete record from the Raft log",
                node::STEP_TIMEOUT_MS,
                act,
            )
            .await?;
        node::start(context, node).await?;
        match find(context, node).await {
            Some(next) if next == tail => {
                return Err(refuse(
                    "repair",
                    "",
                    format!("{} still cannot read {}", node.name, tail.path),
                ));
            }
            Some(next) => tail = next,
            None => return Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_messages_name_the_file_and_the_last_whole_record() {
        let panic = "panic: Failed to create chain support for channel 'trade', error: failed to read WAL and cannot repair: unexpected EOF";
        for cause in [
            r#"[wal] max entry size limit exceeded when reading "0-a.wal", recBytes: 9, fileSize(70) - offset(64) - padBytes(0) = entryLimit(6)"#,
            "in file '0-a.wal' at position: 64",
        ] {
            let tail = parse(&format!("{panic}: {cause}")).unwrap();
            assert_eq!((tail.path.as_str(), tail.keep), ("wal/trade/0-a.wal", 64));
        }
        assert_eq!(parse(panic), None);
    }
}

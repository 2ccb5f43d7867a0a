//! How many consenters of a channel must run, and whether one may be removed.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::quorum::Needed;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::refuse_with;
use fabric_service::port;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::metrics::fetch_metrics;
use crate::config::consenters::{BFT, RAFT, listed};

/// The quorum of a consensus type. None if it has no consenters.
pub fn quorum_rule(kind: &str) -> Option<Needed> {
    match kind {
        RAFT => Some(Needed::Majority),
        BFT => Some(Needed::TwoThirds),
        _ => None,
    }
}

/// This party's orderers of a channel that do not answer; the one that is to be removed counts too.
pub async fn unreachable_orderers(
    context: &OperationContext,
    channel: &Channel,
    leaving: &Node,
) -> Result<Vec<Node>, Diagnostics> {
    let runner = context.runner()?;
    let own = context.orderers(channel).map(|(_, it)| it).chain([leaving]);
    let looks = own.map(|it| async move {
        let answer = fetch_metrics(runner, &it.id, port::ORDERER_OPS).await;
        answer.is_err().then(|| it.clone())
    });
    let found = join_all(looks.collect::<Vec<_>>()).await;
    Ok(found.into_iter().flatten().collect())
}

/// Refuses to remove an orderer if the channel has a quorum now and would lose it. Consenters of other parties are
/// taken to be running.
pub fn keeps_quorum(
    kind: &str,
    group: &ConfigGroup,
    leaving: &Node,
    silent: &[Node],
) -> Result<(), Diagnostics> {
    let (Some(needed), Some(all)) = (quorum_rule(kind), listed(group)) else {
        return Ok(());
    };
    let stands = |node: &Node| all.iter().any(|it| it.is(node));
    let down: Vec<&str> = silent
        .iter()
        .filter(|it| stands(it) && it.id != leaving.id)
        .map(|it| it.name.as_str())
        .collect();
    let is_up = silent.iter().all(|it| it.id != leaving.id);
    let after = all.len().saturating_sub(1);
    let left = after.saturating_sub(down.len());
    let now = left.saturating_add(usize::from(is_up));
    if !stands(leaving) || now < needed.of(all.len()) || left >= needed.of(after) {
        return Ok(());
    }
    let message = format!(
        "removing {} would break quorum: the channel would have {after} consenters and need {}, with only {left} running (down: {})",
        leaving.name,
        needed.of(after),
        down.join(", ")
    );
    let hint = "start the orderers that are down first (see `kubectl chain status`), or pass allowQuorumLoss=true to remove \
     the orderer anyway and halt the channel";
    Err(refuse_with("quorum", "", message, hint))
}

#[cfg(test)]
mod tests {
    use fabric_channel::edit::add_raft_consenter;
    use fabric_channel::model::RaftConsenter;

    use super::*;

    #[test]
    fn an_orderer_stays_where_too_few_others_run() {
        let mut group = crate::config::fixture::channel();
        for host in ["orderer8.orderer", "orderer9.orderer"] {
            let consenter = RaftConsenter {
                host: host.to_owned(),
                port: 7050,
                client_tls_cert: host.to_owned(),
                server_tls_cert: host.to_owned(),
            };
            add_raft_consenter(&mut group, &consenter, None).unwrap();
        }
        let hosts = listed(&group).unwrap();
        let node = |at: usize| Node {
            id: format!("orderer/{at}"),
            name: at.to_string(),
            host: hosts[at].host.clone(),
            known_as: hosts[at].host.clone(),
            known_port: 7050,
            tls_certificate: String::new(),
            tls_ca: Vec::new(),
        };
        assert_eq!(hosts.len(), 3);
        let (leaving, other) = (node(0), node(1));
        let check = |silent: &[Node]| keeps_quorum(RAFT, &group, &leaving, silent);
        assert!(check(&[]).is_ok());
        let why = check(std::slice::from_ref(&other)).unwrap_err();
        assert!(
            why[0]
                .message
                .contains("2 consenters and need 2, with only 1 running"),
            "{why:?}"
        );
        assert!(
            check(std::slice::from_ref(&leaving)).is_ok(),
            "it is down itself"
        );
        assert!(
            check(&[leaving.clone(), other]).is_ok(),
            "it stands still already"
        );
        let stranger = Node {
            host: "elsewhere".to_owned(),
            known_as: "elsewhere".to_owned(),
            ..node(2)
        };
        assert!(keeps_quorum(RAFT, &group, &stranger, &[node(1)]).is_ok());
    }
}

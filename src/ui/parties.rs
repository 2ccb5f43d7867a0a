//! The part of a status that describes other parties.

use std::fmt::Write as _;

use chain_engine::network_view::{Liveness, OtherParties};

use super::table::Table;
use super::{program, sanitize};

/// Returns whether the state of a voter is unknown.
fn has_unknown_voter(parties: &OtherParties) -> bool {
    parties
        .members
        .iter()
        .any(|member| member.votes && member.state == Liveness::Unknown)
}

/// Renders a table of the members, followed by what the chain is waiting for.
pub(super) fn render(parties: &OtherParties) -> String {
    let mut table = Table::new(["party", "node", "voter", "state", "height"]);
    for member in &parties.members {
        let state = match member.state {
            Liveness::Alive => "alive",
            Liveness::Down => "down",
            Liveness::CatchingUp => "catching up",
            _ => "unknown",
        };
        let heights = member
            .heights
            .iter()
            .map(|(ledger, height)| match ledger.as_str() {
                "" => height.to_string(),
                ledger => format!("{ledger}={height}"),
            });
        let heights = heights.collect::<Vec<_>>().join(",");
        let votes = if member.votes { "yes" } else { "no" };
        let cells = [
            member.party.as_str(),
            member.name.as_str(),
            votes,
            state,
            heights.as_str(),
        ];
        table.row(cells.map(|cell| if cell.is_empty() { "?" } else { cell }));
    }
    let mut text = String::new();
    if !parties.members.is_empty() {
        text.push_str(&table.render(false, true));
        if has_unknown_voter(parties) {
            text.push_str("the voters in state unknown were not checked, because your nodes cannot observe them\n");
        }
    }
    for wait in parties.wait_findings() {
        let _ = writeln!(text, "{}", sanitize::one_line(&wait.message.to_string()));
        for hint in wait.hints {
            let _ = writeln!(
                text,
                "  {}",
                program::localized(&sanitize::one_line(&hint.to_string()))
            );
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use chain_engine::network_view::{Member, Wait};

    use super::*;

    #[test]
    fn members_and_waits_are_listed_without_control_characters() {
        let (mut parties, mut member) = (OtherParties::default(), Member::default());
        (member.name, member.party) = ("beta-peer0".into(), "beta".into());
        (member.state, member.heights) = (Liveness::Alive, [("trade".into(), 7)].into());
        parties.members.push(member);
        parties
            .waits
            .push(Wait::new("beta", "sign a.pb\u{1b}[2J", "sign --file a.pb"));
        insta::assert_snapshot!(render(&parties), @r"
        PARTY   NODE         VOTER   STATE   HEIGHT
        beta    beta-peer0   no      alive   trade=7
        waiting for beta to sign a.pb
          beta must run: sign --file a.pb
        ");
    }
}

//! In which order nodes are stopped one after the other: group by group as the stack declares them, and within a group
//! those last that plugins want so, such as a leader.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use super::ClusterRun;
use super::disruption::workload;
use crate::commands::shared::change::Turns;
use chain_model::state::ObjectId;
use chain_runtime::contract::Subject;

impl ClusterRun<'_> {
    /// Waits until the node that was started last is back, as its plugin says, and chooses the next one. Changes nothing.
    pub(super) async fn choose_next(&self, turns: &Turns) -> anyhow::Result<bool> {
        let hooks = self.hooks();
        let subjects = &self.prepared.outcome.subjects;
        let own = || subjects.iter().filter(|it| !it.foreign);
        let returned = own().find(|it| turns.returned.as_ref() == Some(&it.id));
        if let Some(member) = returned.and_then(workload) {
            hooks.gate(&member).await?;
        }
        let waiting: Vec<(&Subject, ObjectId)> = own()
            .filter(|it| turns.waiting.contains(&it.id))
            .filter_map(|it| Some((it, workload(it)?)))
            .collect();
        let mut groups = self.groups.iter().map(|group| {
            let members = waiting.iter().map(|(_, id)| id);
            let members = members.filter(|id| group.members.contains(id));
            members.cloned().collect::<Vec<ObjectId>>()
        });
        let first_group = groups.find(|members| !members.is_empty());
        let members = first_group.unwrap_or_else(|| {
            let rest = waiting.iter().map(|(_, id)| id.clone());
            rest.collect()
        });
        let last = if members.len() > 1 {
            hooks.restarts_last(&members).await?
        } else {
            BTreeSet::new()
        };
        let chosen = members.iter().find(|id| !last.contains(id));
        let chosen = chosen.or(members.first());
        let subject = waiting.iter().find(|(_, id)| Some(id) == chosen);
        let mut next = turns.next.lock().unwrap_or_else(PoisonError::into_inner);
        *next = subject.map(|(subject, _)| subject.id.clone());
        Ok(true)
    }
}

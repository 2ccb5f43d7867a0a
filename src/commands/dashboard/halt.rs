//! Shows a halt until a block arrives. Pods are ready before consensus resumes, and a check takes longer than a block.

use chain_engine::status::{CommitState, Commits};

/// The halt of one chain, if there is one.
#[derive(Debug, Default)]
pub struct Halt {
    /// The number of blocks when the halt was first seen.
    blocks: Option<u64>,
}

impl Halt {
    /// Notes the latest verdict. An unknown verdict does not end a halt.
    pub fn judge(&mut self, commits: &mut Commits, blocks: u64) {
        match commits.state {
            CommitState::No => self.blocks = self.blocks.or(Some(blocks)),
            CommitState::Yes => self.blocks = None,
            _ if self.blocks.is_some() => {
                (commits.state, commits.reason) = (
                    CommitState::No,
                    "no block has arrived since the halt".to_owned(),
                );
            }
            _ => {}
        }
    }

    /// Ends the halt if a block has arrived, and returns whether it did.
    pub fn ends_at(&mut self, blocks: u64) -> bool {
        self.blocks.take_if(|halted| blocks > *halted).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use CommitState::{No, Unknown, Yes};

    fn shown(halt: &mut Halt, state: CommitState) -> CommitState {
        let mut commits = Commits::default();
        commits.state = state;
        halt.judge(&mut commits, 7);
        commits.state
    }

    #[test]
    fn a_halt_lasts_until_a_block_or_a_successful_check() {
        let mut halt = Halt::default();
        assert_eq!(
            [Unknown, No, Unknown].map(|state| shown(&mut halt, state)),
            [Unknown, No, No]
        );
        assert_eq!(
            [7, 8, 9].map(|blocks| halt.ends_at(blocks)),
            [false, true, false]
        );
        assert_eq!(
            [Unknown, No, Yes, Unknown].map(|state| shown(&mut halt, state)),
            [Unknown, No, Yes, Unknown]
        );
    }
}

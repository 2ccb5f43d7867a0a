//! Runs the copies of several nodes at the same time.

use std::cell::OnceCell;

use anyhow::{Error, Result};
use futures::stream::{self, StreamExt as _};

use chain_engine::Interrupt;

/// The maximum number of nodes that are copied at the same time. This value is part of the backup format, because it limits how many
/// nodes' data can be interleaved in an archive.
pub const MAX_NODES: usize = 4;

/// A group of tasks in which the first error stops all tasks. The tasks are never dropped early, because each task must delete its
/// temporary pod.
#[derive(Default)]
pub struct Tasks {
    /// Triggered by the first error. Tasks must end soon afterward.
    pub failed: Interrupt,
    first_error: OnceCell<Error>,
}

impl Tasks {
    /// Runs a task, unless another task has failed.
    pub async fn run(&self, task: impl Future<Output = Result<()>>) {
        if self.first_error.get().is_none()
            && let Err(error) = Box::pin(task).await
        {
            self.first_error.get_or_init(|| error);
            self.failed.trigger();
        }
    }

    /// Starts tasks in their order, and runs up to [`MAX_NODES`] at a time.
    pub(crate) async fn run_each(&self, tasks: impl Iterator<Item: Future<Output = Result<()>>>) {
        stream::iter(tasks)
            .for_each_concurrent(MAX_NODES, |task| self.run(task))
            .await;
    }

    /// Returns the first error.
    pub fn finish(self) -> Result<()> {
        self.first_error.into_inner().map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::backup::BackupError;

    #[tokio::test]
    async fn after_an_error_running_tasks_clean_up_and_no_others_start() {
        let (tasks, cleaned) = (Tasks::default(), RefCell::new(Vec::new()));
        let task = async |number| {
            if number == MAX_NODES - 1 {
                return Err(BackupError::NoWorkload("broken".to_owned()).into());
            }
            let result = tasks
                .failed
                .during(std::future::pending::<Result<()>>())
                .await;
            cleaned.borrow_mut().push(number);
            result
        };
        tasks.run_each((0..10).map(&task)).await;
        cleaned.borrow_mut().sort_unstable();
        assert_eq!(*cleaned.borrow(), [0, 1, 2]);
        assert!(tasks.finish().unwrap_err().to_string().contains("broken"));
    }
}

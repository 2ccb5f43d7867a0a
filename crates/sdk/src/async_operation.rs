//! Write operations as `async` functions instead of state machines.
//!
//! ```
//! use chain_plugin_sdk::async_operation::{AsyncOperation, join_all};
//! use chain_plugin_sdk::*;
//!
//! let mut operation = AsyncOperation::new(0, |runner| async move {
//!     let sleeps = ["node/node0", "node/node1"].map(|node| runner.sleep(node, "waiting", 100));
//!     join_all(sleeps).await;
//!     Ok(Report { text: "done".into(), table: String::new(), files: vec![], notes: vec![] })
//! });
//! assert!(matches!(operation.next(vec![]), Turn::Steps(steps) if steps.len() == 2));
//! ```
//!
//! Steps that are awaited together with [`join_all`] or [`join`] run in parallel, and each future resumes as soon as
//! its own step finishes. Store the [`AsyncOperation`] in your [`Operate`](crate::Operate) type and forward
//! [`ended`](AsyncOperation::ended) to it. Use [`Retry`] for loops that retry or poll.
//!
//! Futures do not survive the process. An interrupted operation starts again from the beginning, so it must first check
//! which work is already done.

mod retry;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use crate::{Act, Diagnostics, Outcome, Report, Step, Turn, error};

pub use retry::Retry;

/// The steps of an operation and their outcomes. Steps are numbered across the whole run.
#[derive(Default)]
struct StepQueue {
    /// The number of the next step.
    next_number: u32,
    /// The steps that the operation has requested, but that were not yet sent to the host.
    new_steps: VecDeque<Step>,
    /// The steps that have no outcome yet.
    under_way: BTreeSet<u32>,
    /// Outcomes that no future has taken yet.
    outcomes: BTreeMap<u32, Outcome>,
    /// Time of the newest outcome, in milliseconds since 1970.
    now_ms: u64,
}

/// Sends steps to the host and awaits their outcomes. Clones belong to the same operation.
#[derive(Clone)]
pub struct StepRunner(Rc<RefCell<StepQueue>>);

impl fmt::Debug for StepRunner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StepRunner")
    }
}

impl StepRunner {
    /// Runs a step and returns its outcome. Steps that are awaited together run in parallel.
    pub async fn act(&self, step: Step) -> Outcome {
        let number = {
            let mut queue = self.0.borrow_mut();
            let number = queue.next_number;
            queue.next_number = number.saturating_add(1);
            queue.new_steps.push_back(step);
            queue.under_way.insert(number);
            number
        };
        poll_fn(
            |_: &mut Context<'_>| match self.0.borrow_mut().outcomes.remove(&number) {
                Some(outcome) => Poll::Ready(outcome),
                None => Poll::Pending,
            },
        )
        .await
    }

    /// Waits for `ms` milliseconds. Meanwhile, shows a progress message (`says`) for the given subject (`on`).
    pub async fn sleep(&self, on: &str, says: &str, ms: u32) {
        let step = Step {
            on: on.to_owned(),
            says: says.to_owned(),
            sensitive: false,
            timeout_ms: ms.saturating_add(10_000),
            act: Act::Sleep(ms),
        };
        self.act(step).await;
    }

    /// Returns the time of the latest outcome, in milliseconds since the Unix epoch. Before the first outcome, returns the operation's
    /// start time.
    pub fn now_ms(&self) -> u64 {
        self.0.borrow().now_ms
    }
}

/// An operation that is written as an asynchronous function.
pub struct AsyncOperation {
    queue: Rc<RefCell<StepQueue>>,
    work: Pin<Box<dyn Future<Output = Result<Report, Diagnostics>>>>,
}

impl fmt::Debug for AsyncOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AsyncOperation")
    }
}

impl AsyncOperation {
    /// Creates an operation that starts at `now_ms` (see [`Request`](crate::Request)). `work` receives a [`StepRunner`]
    /// and returns the result of the operation.
    pub fn new<W>(now_ms: u64, work: impl FnOnce(StepRunner) -> W) -> Self
    where
        W: Future<Output = Result<Report, Diagnostics>> + 'static,
    {
        let queue = Rc::new(RefCell::new(StepQueue {
            now_ms,
            ..StepQueue::default()
        }));
        let runner = StepRunner(Rc::clone(&queue));
        Self {
            queue,
            work: Box::pin(work(runner)),
        }
    }

    /// Creates an operation that needs no steps and ends with `report`.
    pub fn ready(report: Report) -> Self {
        Self::new(0, |_| std::future::ready(Ok(report)))
    }

    /// Resumes the operation, and returns either its next steps or its final result. `outcomes` must hold one outcome for each step that
    /// the operation is waiting for, in the order of the steps.
    pub fn next(&mut self, outcomes: Vec<Outcome>) -> Turn {
        let numbers: Vec<u32> = self.queue.borrow().under_way.iter().copied().collect();
        self.ended(numbers.into_iter().zip(outcomes).collect())
    }

    /// Resumes the operation after some of its steps have finished. Returns either the next steps or the final result. `outcomes` holds the
    /// number and the outcome of each finished step. Steps are numbered from 0 across the whole run.
    pub fn ended(&mut self, outcomes: Vec<(u32, Outcome)>) -> Turn {
        {
            let mut queue = self.queue.borrow_mut();
            for (number, outcome) in outcomes {
                queue.now_ms = queue.now_ms.max(outcome.at_ms);
                if queue.under_way.remove(&number) {
                    queue.outcomes.insert(number, outcome);
                }
            }
        }
        let mut context = Context::from_waker(Waker::noop());
        match self.work.as_mut().poll(&mut context) {
            Poll::Ready(Ok(report)) => Turn::Done(report),
            Poll::Ready(Err(diagnostics)) => Turn::Failed(diagnostics),
            Poll::Pending => {
                let mut queue = self.queue.borrow_mut();
                let steps: Vec<Step> = queue.new_steps.drain(..).collect();
                if queue.under_way.is_empty() {
                    let message =
                        "the operation awaits a future that does not come from its StepRunner";
                    return Turn::Failed(vec![error("operation", "", message)]);
                }
                Turn::Steps(steps)
            }
        }
    }
}

/// Awaits all futures concurrently, and returns their results in the same order.
pub async fn join_all<F: Future>(all: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let mut pending: Vec<Option<Pin<Box<F>>>> =
        all.into_iter().map(|one| Some(Box::pin(one))).collect();
    let mut results: Vec<Option<F::Output>> = pending.iter().map(|_| None).collect();
    poll_fn(move |context| {
        let mut all_ready = true;
        for (work, result) in pending.iter_mut().zip(&mut results) {
            if let Some(future) = work {
                match future.as_mut().poll(context) {
                    Poll::Ready(value) => {
                        *result = Some(value);
                        *work = None;
                    }
                    Poll::Pending => all_ready = false,
                }
            }
        }
        if all_ready {
            Poll::Ready(results.iter_mut().filter_map(Option::take).collect())
        } else {
            Poll::Pending
        }
    })
    .await
}

/// Awaits all futures concurrently, and returns the first success. Steps of the other futures keep running, and their
/// outcomes are ignored.
///
/// # Errors
/// If no future succeeds, returns all errors in the order of the futures.
pub async fn first_ok<T, E>(
    futures: impl IntoIterator<Item = impl Future<Output = Result<T, E>>>,
) -> Result<T, Vec<E>> {
    let mut attempts: Vec<_> = futures.into_iter().map(|f| (Box::pin(f), None)).collect();
    poll_fn(move |context| {
        for (future, failure) in attempts.iter_mut().filter(|(_, failure)| failure.is_none()) {
            match future.as_mut().poll(context) {
                Poll::Ready(Ok(value)) => return Poll::Ready(Ok(value)),
                Poll::Ready(Err(error)) => *failure = Some(error),
                Poll::Pending => {}
            }
        }
        if attempts.iter().any(|(_, failure)| failure.is_none()) {
            return Poll::Pending;
        }
        let errors = attempts.drain(..).filter_map(|(_, failure)| failure);
        Poll::Ready(Err(errors.collect()))
    })
    .await
}

/// Awaits two futures of different types in parallel.
pub async fn join<A: Future, B: Future>(a: A, b: B) -> (A::Output, B::Output) {
    let (mut a, mut b) = (Box::pin(a), Box::pin(b));
    let (mut first, mut second) = (None, None);
    poll_fn(move |context| {
        if first.is_none()
            && let Poll::Ready(value) = a.as_mut().poll(context)
        {
            first = Some(value);
        }
        if second.is_none()
            && let Poll::Ready(value) = b.as_mut().poll(context)
        {
            second = Some(value);
        }
        match (first.take(), second.take()) {
            (Some(first), Some(second)) => Poll::Ready((first, second)),
            (one, other) => {
                (first, second) = (one, other);
                Poll::Pending
            }
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Response;

    fn step(on: &str) -> Step {
        Step {
            on: on.to_owned(),
            says: String::new(),
            sensitive: false,
            timeout_ms: 0,
            act: Act::Sleep(1),
        }
    }

    fn answer(code: i32) -> Outcome {
        Outcome {
            at_ms: 100 + u64::try_from(code).unwrap_or(0),
            answer: Ok(Response {
                code,
                body: Vec::new(),
                more: "{}".to_owned(),
            }),
        }
    }

    fn code(outcome: &Outcome) -> i32 {
        outcome.answer.as_ref().map_or(-1, |response| response.code)
    }

    #[test]
    fn what_is_awaited_side_by_side_is_one_turn() {
        let mut operation = AsyncOperation::new(5, |runner| async move {
            assert_eq!(runner.now_ms(), 5);
            let (first, alone) = join(
                join_all(["a", "b"].map(|on| {
                    let runner = runner.clone();
                    async move {
                        let first = code(&runner.act(step(on)).await);
                        // Only one of the futures runs a second step.
                        if first == 1 {
                            code(&runner.act(step("more")).await)
                        } else {
                            first
                        }
                    }
                })),
                async { 9 },
            )
            .await;
            Ok(Report {
                text: format!("{first:?} and {alone} at {}", runner.now_ms()),
                table: String::new(),
                files: Vec::new(),
                notes: Vec::new(),
            })
        });
        let names = |turn: &Turn| match turn {
            Turn::Steps(steps) => steps.iter().map(|step| step.on.clone()).collect(),
            _ => Vec::new(),
        };
        assert_eq!(names(&operation.next(Vec::new())), ["a", "b"]);
        assert_eq!(names(&operation.next(vec![answer(1), answer(2)])), ["more"]);
        match operation.next(vec![answer(7)]) {
            Turn::Done(report) => assert_eq!(report.text, "[7, 2] and 9 at 107"),
            other => unreachable!("{other:?}"),
        }
    }

    #[test]
    fn each_part_goes_on_when_its_own_step_has_ended() {
        let mut operation = AsyncOperation::new(0, |runner| async move {
            let both = join_all(["slow", "quick"].map(|on| {
                let runner = runner.clone();
                async move {
                    let first = code(&runner.act(step(on)).await);
                    let second = code(&runner.act(step(&format!("{on} again"))).await);
                    first * 10 + second
                }
            }));
            Ok(Report {
                text: format!("{:?}", both.await),
                table: String::new(),
                files: Vec::new(),
                notes: Vec::new(),
            })
        });
        let names = |turn: &Turn| match turn {
            Turn::Steps(steps) => steps.iter().map(|step| step.on.clone()).collect(),
            other => vec![format!("{other:?}")],
        };
        assert_eq!(names(&operation.ended(Vec::new())), ["slow", "quick"]);
        assert_eq!(
            names(&operation.ended(vec![(1, answer(3))])),
            ["quick again"]
        );
        // Only the slow step is still running.
        assert!(names(&operation.ended(vec![(2, answer(4))])).is_empty());
        assert_eq!(
            names(&operation.ended(vec![(0, answer(1))])),
            ["slow again"]
        );
        match operation.ended(vec![(3, answer(2))]) {
            Turn::Done(report) => assert_eq!(report.text, "[12, 34]"),
            other => unreachable!("{other:?}"),
        }
    }

    #[test]
    fn what_waits_for_nothing_ends() {
        let mut operation = AsyncOperation::new(0, |_| async { std::future::pending().await });
        assert!(matches!(operation.next(Vec::new()), Turn::Failed(_)));
    }
}

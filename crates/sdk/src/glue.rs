//! Connects the traits that a plugin implements to the component's exports. Only [`crate::export_plugin!`] uses this module.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::marker::PhantomData;

use crate::bindings::chain::plugin::host as imports;
use crate::bindings::exports::chain::plugin::{convert, operate, plugin, stack};
use crate::{
    Blob, Call, CallContext, Configured, Convert, Diagnostic, Host, LogLevel, Operate, Outcome,
    Plugin, Provisioned, Ref, Rendered, Request, Stack, Subject, Topology, Turn, error,
};

pub use crate::bindings::exports::chain::plugin as exports;

struct HostImports;

impl Host for HostImports {
    fn log(&self, level: LogLevel, message: &str) {
        let level = match level {
            LogLevel::Debug => imports::Level::Debug,
            LogLevel::Info => imports::Level::Info,
            LogLevel::Warning => imports::Level::Warning,
        };
        imports::log(level, message);
    }
    fn entropy(&self, length: u32) -> Vec<u8> {
        in_pieces(length, imports::entropy)
    }
    fn facts(&self, subject: &str, role: &str) -> Vec<(String, String)> {
        imports::facts(subject, role)
    }
    fn kept(&self, from: &Ref) -> Option<Vec<u8>> {
        imports::kept(from)
    }
    fn state(&self, subject: &str) -> Option<String> {
        imports::state(subject)
    }
}

/// The maximum number of random bytes to request in one call. Every version of the host can return this many.
const PIECE: u32 = 4096;

/// Collects `length` random bytes by calling `draw` repeatedly, for at most [`PIECE`] bytes each time. The result is the same as from a
/// single call, because each call continues the same random stream. Returns fewer bytes if the host has no more.
fn in_pieces(length: u32, draw: impl Fn(u32) -> Vec<u8>) -> Vec<u8> {
    let mut drawn = Vec::new();
    let mut missing = length;
    while missing > 0 {
        let wanted = missing.min(PIECE);
        let piece = draw(wanted);
        if piece.len() != wanted as usize {
            break;
        }
        drawn.extend(piece);
        missing -= wanted;
    }
    drawn
}

/// Installs a panic hook that logs the message and line number to the host. The trap that follows a panic carries neither.
///
/// [`export_plugin!`](crate::export_plugin) calls this function at build time. The hook is saved in the initial memory of every
/// session.
pub fn report_panics() {
    std::panic::set_hook(Box::new(|panic| {
        HostImports.log(LogLevel::Warning, &panic.to_string());
    }));
}

/// Exports the interface `plugin`.
pub struct PluginShim<T>(PhantomData<T>);
/// Wraps a plugin session as an exported resource.
pub struct SessionShim<T>(T);
/// Exports the interface `stack`.
pub struct StackShim<T>(PhantomData<T>);
/// Exports the interface `convert`.
pub struct ConvertShim<T>(PhantomData<T>);
/// Exports the interface `operate`.
pub struct OperateShim<T>(PhantomData<T>);
/// Wraps a running operation as an exported resource.
pub struct RunShim<T>(RefCell<StepCollector<T>>);

/// Collects the outcomes of an operation's current steps until all of these steps have finished. This is needed for an operation that
/// implements only [`Operate::next`], which expects all outcomes at once.
struct StepCollector<T> {
    operation: T,
    /// The number of steps in the current turn.
    expected: usize,
    received: BTreeMap<u32, Outcome>,
}

impl<T: Operate> StepCollector<T> {
    fn new(operation: T) -> Self {
        Self {
            operation,
            expected: 0,
            received: BTreeMap::new(),
        }
    }

    fn next(&mut self, outcomes: Vec<(u32, Outcome)>, host: &dyn Host) -> Turn {
        let outcomes = match self.operation.ended(outcomes, host) {
            Ok(turn) => return turn,
            Err(outcomes) => outcomes,
        };
        self.received.extend(outcomes);
        if self.received.len() < self.expected {
            return Turn::Steps(Vec::new());
        }
        let turn_outcomes = std::mem::take(&mut self.received).into_values().collect();
        let turn = self.operation.next(turn_outcomes, host);
        if let Turn::Steps(steps) = &turn {
            self.expected = steps.len();
        }
        turn
    }
}

impl<T: Plugin> plugin::Guest for PluginShim<T> {
    type Session = SessionShim<T>;
    fn describe() -> String {
        serde_json::to_string(&T::descriptor()).unwrap_or_default()
    }
}

impl<T: Plugin> plugin::GuestSession for SessionShim<T> {
    fn open(all: Topology) -> Result<plugin::Session, Vec<Diagnostic>> {
        T::open(all).map(|session| plugin::Session::new(SessionShim(session)))
    }
    fn provision(&self, call: Call) -> Result<Provisioned, Vec<Diagnostic>> {
        self.0.provision(&CallContext {
            call: &call,
            host: &HostImports,
        })
    }
    fn configure(&self, call: Call) -> Result<Configured, Vec<Diagnostic>> {
        self.0.configure(&CallContext {
            call: &call,
            host: &HostImports,
        })
    }
    fn render(&self, call: Call) -> Result<Rendered, Vec<Diagnostic>> {
        self.0.render(&CallContext {
            call: &call,
            host: &HostImports,
        })
    }
}

impl<T: Stack> stack::Guest for StackShim<T> {
    fn expand(
        spec: String,
        born: Vec<Subject>,
        next: Vec<(String, u32)>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Vec<Diagnostic>> {
        let spec = serde_json::from_str(&spec)
            .map_err(|fault| vec![error("spec", "", format!("invalid spec: {fault}"))])?;
        T::expand(spec, born, next.into_iter().collect(), now_ms)
    }
}

impl<T: Convert> convert::Guest for ConvertShim<T> {
    fn read(
        format: String,
        files: Vec<Blob>,
    ) -> Result<(String, Vec<Diagnostic>), Vec<Diagnostic>> {
        T::read(&format, files)
    }
    fn write(format: String, all: Topology) -> Result<Vec<Blob>, Vec<Diagnostic>> {
        T::write(&format, all, &HostImports)
    }
}

impl<T: Operate> operate::Guest for OperateShim<T> {
    type Run = RunShim<T>;
}

impl<T: Operate> operate::GuestRun for RunShim<T> {
    fn start(all: Topology, what: Request) -> Result<operate::Run, Vec<Diagnostic>> {
        T::start(all, what, &HostImports)
            .map(|run| operate::Run::new(RunShim(RefCell::new(StepCollector::new(run)))))
    }
    fn next(&self, outcomes: Vec<(u32, Outcome)>) -> Turn {
        self.0.borrow_mut().next(outcomes, &HostImports)
    }
}

/// Exports a plugin, as in `export_plugin!(Kms)`. Name optional interfaces after the plugin's type:
/// `export_plugin!(Cita, stack = Cita, operate = Status)`.
#[macro_export]
macro_rules! export_plugin {
    ($plugin:ty $(, $part:ident = $with:ty)* $(,)?) => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            type Exported = $crate::glue::PluginShim<$plugin>;
            $crate::bindings::exports::chain::plugin::plugin::__export_chain_plugin_plugin_1_0_0_cabi!(
                Exported with_types_in $crate::bindings::exports::chain::plugin::plugin
            );
            #[unsafe(export_name = "chain:warm")]
            extern "C" fn warm() {
                $crate::glue::report_panics();
                <$plugin as $crate::Plugin>::warm();
            }
            $( $crate::export_part!($part, $with); )*
        };
    };
}

/// Exports one optional interface for [`export_plugin!`].
#[doc(hidden)]
#[macro_export]
macro_rules! export_part {
    (stack, $with:ty) => {
        const _: () = {
            type Exported = $crate::glue::StackShim<$with>;
            $crate::bindings::exports::chain::plugin::stack::__export_chain_plugin_stack_1_0_0_cabi!(
                Exported with_types_in $crate::bindings::exports::chain::plugin::stack
            );
        };
    };
    (convert, $with:ty) => {
        const _: () = {
            type Exported = $crate::glue::ConvertShim<$with>;
            $crate::bindings::exports::chain::plugin::convert::__export_chain_plugin_convert_1_0_0_cabi!(
                Exported with_types_in $crate::bindings::exports::chain::plugin::convert
            );
        };
    };
    (operate, $with:ty) => {
        const _: () = {
            type Exported = $crate::glue::OperateShim<$with>;
            $crate::bindings::exports::chain::plugin::operate::__export_chain_plugin_operate_1_0_0_cabi!(
                Exported with_types_in $crate::bindings::exports::chain::plugin::operate
            );
        };
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Act, Diagnostics, Response, Step, TestHost};

    #[test]
    fn entropy_of_any_length_is_drawn_in_pieces_that_every_host_gives() {
        let next = RefCell::new(0_u8);
        let asked = RefCell::new(Vec::new());
        let draw = |length: u32| {
            asked.borrow_mut().push(length);
            let mut next = next.borrow_mut();
            let byte = || {
                *next = next.wrapping_add(1);
                *next
            };
            std::iter::repeat_with(byte)
                .take(length as usize)
                .collect::<Vec<u8>>()
        };
        let drawn = in_pieces(9000, draw);
        assert_eq!(*asked.borrow(), [4096, 4096, 808]);
        let expected = (1..=9000_u32).map(|number| number.to_le_bytes()[0]);
        assert!(drawn.iter().copied().eq(expected));
        assert_eq!(in_pieces(0, |_| vec![1]), Vec::<u8>::new());
        assert_eq!(in_pieces(32, |_| Vec::new()), Vec::<u8>::new());
    }

    /// A test operation. It starts with two steps, and runs one more step after each outcome. At the end, it reports the outcomes that it
    /// received.
    struct Whole(Vec<Vec<i32>>);

    impl Operate for Whole {
        fn start(_: Topology, _: Request, _: &dyn Host) -> Result<Self, Diagnostics> {
            Ok(Self(Vec::new()))
        }

        fn next(&mut self, outcomes: Vec<Outcome>, _: &dyn Host) -> Turn {
            let code =
                |outcome: &Outcome| outcome.answer.as_ref().map_or(-1, |response| response.code);
            self.0.push(outcomes.iter().map(code).collect());
            let step = Step {
                on: "chain".to_owned(),
                says: String::new(),
                sensitive: false,
                timeout_ms: 0,
                act: Act::Sleep(1),
            };
            match self.0.len() {
                1 | 2 => Turn::Steps(vec![step.clone(), step]),
                _ => Turn::Failed(Vec::new()),
            }
        }
    }

    #[test]
    fn an_operation_that_wants_whole_turns_gets_them_in_their_order() {
        let host = TestHost::default();
        let mut collector = StepCollector::new(Whole(Vec::new()));
        let outcome = |number: u32, code: i32| {
            let answer = Ok(Response {
                code,
                body: Vec::new(),
                more: String::new(),
            });
            (number, Outcome { at_ms: 0, answer })
        };
        let count = |turn: &Turn| match turn {
            Turn::Steps(steps) => steps.len(),
            _ => 9,
        };
        assert_eq!(count(&collector.next(Vec::new(), &host)), 2);
        assert_eq!(count(&collector.next(vec![outcome(1, 11)], &host)), 0);
        assert_eq!(count(&collector.next(vec![outcome(0, 10)], &host)), 2);
        assert_eq!(
            count(&collector.next(vec![outcome(3, 13), outcome(2, 12)], &host)),
            9
        );
        assert_eq!(collector.operation.0, [vec![], vec![10, 11], vec![12, 13]]);
    }
}

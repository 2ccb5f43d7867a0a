//! Parses flag values into enums of the library crates. Those crates do not depend on clap, so their enums cannot derive `ValueEnum`.

use chain_authoring::single_call::Function;
use chain_cluster::addresses::Reach;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};

/// Parses the value of `--reach`.
pub fn reach() -> impl TypedValueParser<Value = Reach> {
    one_of(&[
        (Reach::Outside, "outside", "From another cluster"),
        (
            Reach::Cluster,
            "cluster",
            "From another namespace of this cluster",
        ),
    ])
}

/// Parses the name of a function of the plugin contract.
pub fn function() -> impl TypedValueParser<Value = Function> {
    one_of(&[
        (Function::Describe, "describe", "The descriptor"),
        (Function::Open, "open", "Open a session on a topology"),
        (
            Function::Provision,
            "provision",
            "Items and facts of one subject",
        ),
        (
            Function::Configure,
            "configure",
            "What never changes, of one subject",
        ),
        (
            Function::Render,
            "render",
            "Parts of pods and objects, and files, of one subject",
        ),
        (
            Function::Expand,
            "expand",
            "For a stack: from the spec to subjects",
        ),
        (
            Function::Read,
            "read",
            "From another tool's files to a chain",
        ),
        (
            Function::Write,
            "write",
            "From a chain to another tool's files",
        ),
        (Function::Start, "start", "Begin an operation"),
        (
            Function::Next,
            "next",
            "Begin an operation, and go on with each list of outcomes",
        ),
    ])
}

/// Accepts the names in `choices`. Each choice is a value, its name and its help text.
fn one_of<T: Copy + Send + Sync + 'static>(
    choices: &'static [(T, &'static str, &'static str)],
) -> impl TypedValueParser<Value = T> {
    let names = choices
        .iter()
        .map(|(_, name, help)| PossibleValue::new(*name).help(*help));
    PossibleValuesParser::new(names).try_map(move |typed| {
        let choice = choices.iter().find(|(_, name, _)| *name == typed);
        choice.map(|(value, ..)| *value).ok_or("unknown value")
    })
}

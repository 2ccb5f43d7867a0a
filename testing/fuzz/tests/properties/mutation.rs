//! Generates test inputs by editing the valid example inputs of a parser. Random bytes alone would almost never be valid.

use std::cell::RefCell;
use std::collections::BTreeSet;

use parser_properties::Parser;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};

/// The minimum number of distinct mutated inputs that a parser must accept. The parser must also reject at least this many.
const MIN_INPUTS: usize = 20;

/// An edit at byte offset `position`: deletes a number of bytes (`removed`), and puts new bytes (`inserted`) in their place.
#[derive(Debug, Clone)]
struct Edit {
    position: Index,
    removed: usize,
    inserted: Vec<u8>,
}

fn edits(seeds: &[Vec<u8>]) -> impl Strategy<Value = Edit> + use<> {
    let material = seeds.concat();
    let byte = prop_oneof![any::<u8>(), b' '..=b'~', select(material.clone())];
    let replace = byte.clone().prop_map(|byte| (1, vec![byte]));
    let insert = byte.prop_map(|byte| (0, vec![byte]));
    let delete = prop_oneof![1..3_usize, 3..64_usize].prop_map(|length| (length, Vec::new()));
    let splice = (0..material.len(), 1..24_usize).prop_map(move |(start, length)| {
        (
            0,
            material[start..]
                .iter()
                .take(length)
                .copied()
                .collect::<Vec<u8>>(),
        )
    });
    let edit = prop_oneof![3 => replace, 1 => insert, 1 => delete, 1 => splice];
    (any::<Index>(), edit).prop_map(|(position, (removed, inserted))| Edit {
        position,
        removed,
        inserted,
    })
}

fn apply(mut input: Vec<u8>, edits: Vec<Edit>) -> Vec<u8> {
    for edit in edits {
        let start = edit.position.index(input.len() + 1);
        let end = input.len().min(start + edit.removed);
        input.splice(start..end, edit.inserted);
    }
    input
}

/// Returns a configuration that generates the same cases in every run.
pub fn config() -> Config {
    Config {
        cases: 1000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    }
}

/// Checks a parser on its valid example inputs and on mutations of them. Fails if too few mutations are valid, or too few are invalid.
pub fn run(parser: Parser) {
    let seeds = (parser.seeds)();
    for seed in &seeds {
        assert!(
            (parser.check)(seed),
            "rejected seed: {}",
            seed.escape_ascii()
        );
    }
    let inputs = (
        select(seeds.clone()),
        prop::collection::vec(edits(&seeds), 1..4),
    )
        .prop_map(|(seed, edits)| apply(seed, edits));
    let mut runner = TestRunner::new(config());
    let outcomes = RefCell::new(BTreeSet::new());
    let result = runner.run(&inputs, |input| {
        let is_accepted = (parser.check)(&input);
        if !seeds.contains(&input) {
            outcomes.borrow_mut().insert((is_accepted, input));
        }
        Ok(())
    });
    if let Err(TestError::Fail(reason, input)) = &result {
        panic!("{reason}\ninput: {}", input.escape_ascii());
    }
    result.unwrap();
    let outcomes = outcomes.into_inner();
    let accepted = outcomes
        .iter()
        .filter(|(is_accepted, _)| *is_accepted)
        .count();
    let rejected = outcomes.len() - accepted;
    assert!(
        accepted.min(rejected) >= MIN_INPUTS,
        "the parser accepted {accepted} inputs and rejected {rejected}; add seeds"
    );
}

//! Turns a [`Parser`] into a libFuzzer target.

use std::path::PathBuf;
use std::{env, fs};

use parser_properties::Parser;

/// Defines the fuzz target for a constant of `parser_properties`.
#[macro_export]
macro_rules! target {
    ($parser:ident) => {
        libfuzzer_sys::fuzz_target!(
            init: $crate::write_seeds(parser_properties::$parser),
            |input: &[u8]| {
                (parser_properties::$parser.check)(input);
            }
        );
    };
}

/// Writes the parser's valid example inputs to the fuzzing corpus. The corpus is the first directory among the command-line arguments. Does
/// nothing if libFuzzer was given only individual files.
pub fn write_seeds(parser: Parser) {
    let mut arguments = env::args_os().skip(1).map(PathBuf::from);
    let Some(corpus) = arguments.find(|path| path.is_dir()) else {
        return;
    };
    for (index, seed) in (parser.seeds)().iter().enumerate() {
        fs::write(corpus.join(format!("seed-{index}")), seed).expect("cannot write to the corpus");
    }
}

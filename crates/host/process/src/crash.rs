//! Crash points: a test build can stop before and after every write, to prove that a second run finishes the work.
//!
//! Each API write and each file write passes two points. In a test build, the process exits with
//! [`EXIT_CODE`] at the point whose number is in `CHAIN_CRASH_AT` (counted from 1), and every point passed is appended
//! as a line to the file named by `CHAIN_CRASH_COUNT`. Other builds ignore these variables.
//!
//! `CHAIN_HOLD_AT` pauses the command at a crash point instead. The process creates the file `CHAIN_HOLD_FILE`, and continues when the test
//! removes that file. The value `7` selects the seventh point. The value `2,after,POST` selects the second point whose name contains
//! `after` and `POST`. Background tasks, such as the lock renewal, have no crash points and keep running.

use std::fmt;

/// Whether crash points are enabled. They are enabled by the feature `crash-points`. They are also enabled in debug builds from a Git clone
/// of this repository, where `.cargo/config.toml` sets `CHAIN_CLONE`.
pub const IS_TEST_BUILD: bool = cfg!(feature = "crash-points")
    || (cfg!(debug_assertions) && option_env!("CHAIN_CLONE").is_some());

/// The exit code of a process that stopped at a crash point. `kubectl chain` uses it for nothing else.
pub const EXIT_CODE: i32 = 86;

/// Marks a place where a test can crash or pause the process. `name` describes the adjacent write, such as `before POST secrets/x`.
///
/// Call it as `crash::point(format_args!("before {what}"))`, so that the arguments are formatted only in test builds.
pub fn point(name: fmt::Arguments<'_>) {
    use std::io::Write as _;
    use std::sync::atomic::{AtomicU64, Ordering};

    static PASSED: AtomicU64 = AtomicU64::new(0);
    static CRASH_MATCHES: AtomicU64 = AtomicU64::new(0);
    static HOLD_MATCHES: AtomicU64 = AtomicU64::new(0);

    if !IS_TEST_BUILD || tokio::task::try_id().is_some() {
        return;
    }
    let number = PASSED.fetch_add(1, Ordering::SeqCst) + 1;
    if let Some(path) = std::env::var_os("CHAIN_CRASH_COUNT") {
        let line = format!("{number} {name}\n");
        let file = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(path);
        if let Ok(mut file) = file {
            // Write each line with one call, so that the lines of concurrent processes never interleave.
            let _ = file.write_all(line.as_bytes());
        }
    }
    if is_selected("CHAIN_CRASH_AT", &CRASH_MATCHES, &name.to_string()) {
        // Exit without unwinding or running destructors, to simulate a kill.
        std::process::exit(EXIT_CODE);
    }
    if is_selected("CHAIN_HOLD_AT", &HOLD_MATCHES, &name.to_string())
        && let Some(file) = std::env::var_os("CHAIN_HOLD_FILE")
        && std::fs::write(&file, "").is_ok()
    {
        while std::path::Path::new(&file).exists() {
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
    }
}

/// Returns whether an environment variable selects the current crash point. The variable has the form `N,WORD,…`. It selects the Nth crash
/// point whose name contains all the words. `matches` counts such crash points.
fn is_selected(variable: &str, matches: &std::sync::atomic::AtomicU64, name: &str) -> bool {
    use std::sync::atomic::Ordering;

    let selector = std::env::var(variable).unwrap_or_default();
    let mut words = selector.split(',');
    let number = words.next().and_then(|number| number.parse().ok());
    words.all(|word| name.contains(word))
        && number == Some(matches.fetch_add(1, Ordering::SeqCst) + 1)
}

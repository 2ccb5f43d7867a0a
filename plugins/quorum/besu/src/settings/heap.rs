//! The size of Java's heap. By default, the start script sets the heap to half of the memory limit. The user can set another size in an
//! environment variable, if that size fits the limit.

use chain_plugin_sdk::container::{Container, INVALID_SETTING};
use chain_plugin_sdk::{Diagnostics, warning};

/// The environment variables that hold Java options. If an option is repeated, the last value wins. The start script inserts its own option
/// before the options in `BESU_OPTS`.
const VARIABLES: [&str; 4] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "JAVA_OPTS",
    LAST_VARIABLE,
];
const LAST_VARIABLE: &str = "BESU_OPTS";

/// The share of the memory limit, in percent, that the heap may take. The database and Java itself need the rest.
const MAX_PERCENT: u64 = 85;

/// A Java heap size, and the environment variable that sets it.
struct Size {
    variable: &'static str,
    bytes: u64,
}

/// Finds the last Java option that starts with `prefix`. Returns the name of the environment variable that contains it, and the option's
/// value.
fn last<'a>(container: &'a Container, prefix: &str) -> Option<(&'static str, &'a str)> {
    VARIABLES.into_iter().rev().find_map(|name| {
        let variable = container.env.iter().find(|entry| entry.name == name)?;
        let mut words = variable.text()?.split_whitespace().rev();
        let value = words.find_map(|word| word.trim_matches(['"', '\'']).strip_prefix(prefix))?;
        Some((name, value))
    })
}

/// Parses a size such as `512m`.
fn size(container: &Container, prefix: &str) -> Option<Size> {
    let (variable, value) = last(container, prefix)?;
    let digits = value.trim_end_matches(char::is_alphabetic);
    let unit = value.get(digits.len()..)?.to_lowercase();
    let mut units = ["", "k", "m", "g", "t"].into_iter().zip(0..);
    let (_, power) = units.find(|(name, _)| *name == unit)?;
    let bytes = digits
        .parse::<u64>()
        .ok()?
        .checked_mul(1024_u64.pow(power))?;
    Some(Size { variable, bytes })
}

/// Returns the maximum Java heap size that the user has set, if any.
fn maximum(container: &Container, limit: u64) -> Option<Size> {
    let by_percent = || {
        let (variable, percent) = last(container, "-XX:MaxRAMPercentage=")?;
        let percent: u64 = percent.split('.').next()?.parse().ok()?;
        let bytes = (limit / 100).saturating_mul(percent);
        Some(Size { variable, bytes })
    };
    let by_size = size(container, "-Xmx").or_else(|| size(container, "-XX:MaxHeapSize="));
    by_size.or_else(by_percent)
}

fn fits(size: &Size, limit: u64) -> bool {
    size.bytes <= limit / 100 * MAX_PERCENT
}

/// Returns whether the user's heap option always overrides the start script's option.
fn overrides_script(container: &Container) -> bool {
    let mut options = ["-Xmx", "-XX:MaxHeapSize="].into_iter();
    options.any(|prefix| last(container, prefix).is_some_and(|(name, _)| name == LAST_VARIABLE))
}

/// Returns whether the user's variables set the heap size, so that the start script must not set it.
pub fn is_left_to_user(container: &Container) -> bool {
    !overrides_script(container)
        && container
            .memory_limit
            .is_some_and(|limit| maximum(container, limit).is_some_and(|size| fits(&size, limit)))
}

/// Returns the notes about sizes that do not fit the memory limit.
pub fn notes(container: &Container) -> Diagnostics {
    let Some(limit) = container.memory_limit else {
        return Diagnostics::new();
    };
    let raise = |size: &Size| {
        format!(
            "remove the size from {}, or set `resources.limits.memory` of the client to {}Mi",
            size.variable,
            size.bytes >> 19
        )
    };
    let (mut notes, maximum) = (Diagnostics::new(), maximum(container, limit));
    let is_used = overrides_script(container) || is_left_to_user(container);
    if let Some(size) = maximum.as_ref().filter(|size| !fits(size, limit)) {
        let effect = if is_used {
            "Kubernetes can kill the node"
        } else {
            "the heap gets half of that limit instead"
        };
        let message = format!(
            "{} sets a heap of {} MiB, which does not fit the memory limit of {} MiB, so {effect}",
            size.variable,
            size.bytes >> 20,
            limit >> 20
        );
        notes.push(warning("heap", "", message).hint(raise(size)));
    }
    let maximum = maximum.filter(|_| is_used);
    let maximum = maximum.map_or(limit / 2, |size| size.bytes);
    if let Some(initial) = size(container, "-Xms").filter(|size| size.bytes > maximum) {
        let message = format!(
            "{} sets an initial heap of {} MiB, above the maximum of {} MiB, so Java does not start",
            initial.variable,
            initial.bytes >> 20,
            maximum >> 20
        );
        notes.push(warning(INVALID_SETTING, "", message).hint(raise(&initial)));
    }
    notes
}

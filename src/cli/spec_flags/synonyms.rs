//! Recognizes the different names that plugins use for the same setting.

const SYNONYMS: [&[&str]; 2] = [
    &[
        "block-period",
        "block-time",
        "block-interval",
        "batch-timeout",
    ],
    &["log-level", "logging", "verbosity"],
];

/// Returns whether two flags are synonyms for the same setting. Either flag may have a role prefix, as in `--ROLE-OPTION`.
pub(crate) fn is_same_setting(one: &str, other: &str) -> bool {
    let setting = |flag: &str| {
        let flag = flag.trim_start_matches('-');
        let option = flag.split_once('-').map_or(flag, |(_, option)| option);
        SYNONYMS
            .iter()
            .position(|words| words.contains(&flag) || words.contains(&option))
    };
    setting(one).is_some_and(|found| setting(other) == Some(found))
}

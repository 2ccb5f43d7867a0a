//! Identifies the process that holds a chain's lock, so that other processes on the same computer can detect that it has exited.
//!
//! A holder ID has the form `<machine>/<process id>/<start time>/<random>`. If the system does not provide a part, that part is empty,
//! and the lock is released only by expiring.

use std::fs;

use chain_model::state::Head;

/// Returns the holder ID of this process.
pub fn current_process(random: &str) -> String {
    let pid = std::process::id();
    format!(
        "{}/{pid}/{}/{random}",
        machine(),
        started(pid).unwrap_or_default()
    )
}

/// Returns whether the process that `holder` names ran on this computer and has exited.
pub(crate) fn is_gone(holder: &str) -> bool {
    let mut parts = holder.split('/');
    let (Some(there), Some(pid), Some(start)) = (parts.next(), parts.next(), parts.next()) else {
        return false;
    };
    let Ok(pid) = pid.parse::<u32>() else {
        return false;
    };
    !there.is_empty()
        && !start.is_empty()
        && there == machine()
        && started(pid).as_deref() != Some(start)
}

/// Expires a chain's lock immediately if its holder is known to have exited.
pub fn expire(head: &mut Head) {
    if let Some(lock) = head.lock.as_mut().filter(|lock| is_gone(&lock.holder)) {
        lock.expires_ms = 0;
    }
}

/// Returns an ID for the current boot and PID namespace, or "" if they cannot be determined.
fn machine() -> String {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = fs::read_link("/proc/self/ns/pid")
        .map(|link| link.display().to_string())
        .unwrap_or_default();
    let number: String = namespace.chars().filter(char::is_ascii_digit).collect();
    if boot.trim().is_empty() || number.is_empty() {
        String::new()
    } else {
        format!("{}-{number}", boot.trim())
    }
}

/// Returns a process's start time in clock ticks since boot, or `None` if the process does not exist.
fn started(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The program name in parentheses may contain any character, so split at the last `)`.
    let (_, rest) = stat.rsplit_once(')')?;
    rest.split_whitespace().nth(19).map(ToOwned::to_owned)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_living_process_is_not_gone() {
        assert!(!is_gone(&current_process("x")));
    }

    #[test]
    fn a_process_that_ended_is_gone_and_one_elsewhere_is_not_known() {
        let mut child = std::process::Command::new("true").spawn().unwrap();
        let holder = format!(
            "{}/{}/{}/x",
            machine(),
            child.id(),
            started(child.id()).unwrap_or("1".into())
        );
        child.wait().unwrap();
        assert!(is_gone(&holder));
        assert!(!is_gone("other-machine/1/1/x"));
        assert!(!is_gone("no holder"));
    }
}

//! The passphrase of a backup: from a file, or typed at the terminal without being shown.

use std::io::{BufRead as _, IsTerminal as _};
use std::path::Path;

use anyhow::{Context as _, bail};

use crate::backup::Passphrase;
use crate::ui::Printer;

/// Reads a passphrase: the first line of a file, or what the user types. With `twice` it is to be typed twice, since
/// nobody sees it. `hint` tells what to do without a terminal.
///
/// # Errors
/// The file cannot be read, the two differ, or there is no terminal.
pub fn read(
    file: Option<&Path>,
    twice: bool,
    hint: &str,
    printer: &Printer,
) -> anyhow::Result<Passphrase> {
    let text = if let Some(path) = file {
        let text = std::fs::read_to_string(path);
        let text = text.with_context(|| format!("cannot read {}", path.display()))?;
        text.lines().next().unwrap_or_default().to_owned()
    } else {
        if !std::io::stdin().is_terminal() {
            bail!("cannot ask for the passphrase: standard input is not a terminal\nhint: {hint}");
        }
        let text = typed("Backup passphrase:", printer)?;
        if twice && typed("Confirm passphrase:", printer)? != text {
            bail!("the passphrases do not match");
        }
        text
    };
    if text.is_empty() {
        bail!("the passphrase is empty");
    }
    Ok(Passphrase(text))
}

fn typed(question: &str, printer: &Printer) -> anyhow::Result<String> {
    printer.note(question);
    let hidden = hidden::Hidden::begin();
    let mut text = String::new();
    let read = std::io::stdin().lock().read_line(&mut text);
    drop(hidden);
    read.context("cannot read the passphrase")?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

#[cfg(unix)]
mod hidden {
    use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

    /// The terminal without an echo of what is typed. Dropping it restores the mode before.
    pub(super) struct Hidden(Option<Termios>);

    impl Hidden {
        pub(super) fn begin() -> Self {
            let before = tcgetattr(std::io::stdin()).ok();
            if let Some(mut silent) = before.clone() {
                silent.local_modes.remove(LocalModes::ECHO);
                let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, &silent);
            }
            Self(before)
        }
    }

    impl Drop for Hidden {
        fn drop(&mut self) {
            if let Some(before) = &self.0 {
                let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, before);
            }
        }
    }
}

#[cfg(not(unix))]
mod hidden {
    /// Other systems show what is typed.
    pub(super) struct Hidden;

    impl Hidden {
        pub(super) fn begin() -> Self {
            Self
        }
    }
}

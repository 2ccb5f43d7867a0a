//! Reads the passphrase of a backup, and answers the prompts of encrypted keys and age plugins.

use std::io::IsTerminal as _;
use std::path::Path;

use age::secrecy::{ExposeSecret as _, SecretString};
use anyhow::{Context as _, bail};
use chain_diagnostic::{diagnostic, with_causes};

use crate::ui::{Printer, question, sanitize};

const NO_TERMINAL: &str = "standard input is not a terminal";

/// Reads a passphrase from the first line of `file`. If `file` is `None`, prompts at the terminal. If `confirm` is true, the user must type
/// the passphrase twice. `hint` is the advice to show if there is no terminal.
///
/// Fails if the file cannot be read, there is no terminal, or the passphrase is empty or was not confirmed.
pub fn read(file: Option<&Path>, confirm: bool, hint: &str) -> anyhow::Result<SecretString> {
    let passphrase: SecretString = if let Some(path) = file {
        let text = super::input_file::text(path)?;
        text.lines().next().unwrap_or_default().into()
    } else {
        if !std::io::stdin().is_terminal() {
            bail!(diagnostic!("cannot ask for the passphrase: {NO_TERMINAL}").hint(hint));
        }
        let typed = prompt("Backup passphrase")?;
        if confirm && prompt("Confirm passphrase")?.expose_secret() != typed.expose_secret() {
            bail!("the passphrases do not match");
        }
        typed
    };
    if passphrase.expose_secret().is_empty() {
        bail!("the passphrase is empty");
    }
    Ok(passphrase)
}

/// Reads a line without echo. `rpassword` restores the terminal before Ctrl-C ends the process.
fn prompt(label: &str) -> anyhow::Result<SecretString> {
    let typed = rpassword::prompt_password(format!("{}: ", label.trim_end_matches([':', ' '])));
    Ok(typed.context("cannot read the passphrase")?.into())
}

/// Shows prompts and messages on the terminal for the `age` encryption library, such as the request for the passphrase of an encrypted key.
#[derive(Clone)]
pub struct KeyPrompts(pub Printer);

impl KeyPrompts {
    /// Prints the error of a failed prompt as a warning, and returns `None`. The `age` crate offers no way to return an error from a
    /// prompt.
    fn or_warn<T>(&self, answer: anyhow::Result<T>) -> Option<T> {
        answer
            .inspect_err(|error| self.0.warning(with_causes(error.as_ref())))
            .ok()
    }
}

impl age::Callbacks for KeyPrompts {
    fn display_message(&self, message: &str) {
        self.0.note(sanitize::text(message));
    }

    fn confirm(&self, message: &str, yes: &str, no: Option<&str>) -> Option<bool> {
        let choices = format!("{message} [y: {yes}, N: {}]", no.unwrap_or("cancel"));
        let answer = self.request_public_string(&choices)?.to_lowercase();
        Some(answer == "y" || answer == "yes")
    }

    fn request_public_string(&self, description: &str) -> Option<String> {
        let error = format!("cannot answer the age plugin: {NO_TERMINAL}");
        self.or_warn(question::ask(&self.0, sanitize::text(description), &error))
    }

    fn request_passphrase(&self, description: &str) -> Option<SecretString> {
        let label = sanitize::one_line(description);
        if !std::io::stdin().is_terminal() {
            let warning = format!("cannot show the prompt \"{label}\": {NO_TERMINAL}");
            self.0.warning(&warning);
            return None;
        }
        self.or_warn(prompt(&label))
    }
}

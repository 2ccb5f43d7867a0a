//! Runs the `dashboard` command, and checks what the page must show for every stack.

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::browser::Browser;
use super::operator::Operator;

/// A JavaScript expression that lists the node names with a broken layout. Such a name either wraps onto a second line, or is not on the
/// same line as its status dot.
const WRAPPED_NAMES: &str = "[...document.querySelectorAll('#nodes .name')].filter((name) => \
    name.offsetHeight > 40 || name.offsetLeft < name.previousElementSibling.offsetLeft + 11) \
    .map((name) => name.textContent).join()";

/// A running `dashboard` process, which is killed on drop.
pub struct Dashboard {
    process: Child,
    /// The URL that the command printed.
    pub url: String,
}

impl Drop for Dashboard {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Dashboard {
    /// Sends a signal to the process.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    /// Starts the command and reads its URL.
    pub fn start(one: &Operator) -> Self {
        let mut command = one.program();
        command.args(one.command("dashboard").get_args());
        let command = command.stdin(Stdio::null()).stdout(Stdio::piped());
        let mut process = command.stderr(Stdio::null()).spawn().unwrap();
        let mut url = String::new();
        let mut output = BufReader::new(process.stdout.take().unwrap());
        output.read_line(&mut url).unwrap();
        assert!(url.starts_with("http://127.0.0.1:"), "{url}");
        Self {
            process,
            url: url.trim().to_owned(),
        }
    }
}

/// Returns the folder for screenshots: `CHAIN_SCREENSHOTS`, or else a subfolder of the target folder.
fn screenshots() -> PathBuf {
    let folder = std::env::var_os("CHAIN_SCREENSHOTS").map(PathBuf::from);
    let folder = folder
        .unwrap_or_else(|| std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots"));
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

/// Opens the page of a chain with connected nodes, and waits until it shows them. Takes screenshots in the light, dark and phone
/// layouts.
pub fn show(page: &Dashboard, stack: &str) -> Browser {
    let mut browser = Browser::start();
    browser.look(1280, 800, false);
    browser.open(&page.url);
    browser.wait("document.querySelectorAll('#nodes tr.ready').length > 3");
    browser.wait("document.querySelector('#ledgers .height')");
    browser.wait("document.querySelectorAll('#ring-links path').length > 0");
    browser.wait("/:[0-9]+/.test(document.querySelector('#nodes .addresses code')?.innerText)");
    check_layouts(&mut browser, stack);
    browser
}

/// Checks that the page fits a desktop and a phone, and takes screenshots.
pub fn check_layouts(browser: &mut Browser, stack: &str) {
    let folder = screenshots();
    for (name, width, height, dark) in [
        ("light", 1280, 800, false),
        ("dark", 1280, 800, true),
        ("phone", 390, 844, false),
        ("phone-dark", 390, 844, true),
    ] {
        browser.look(width, height, dark);
        let wide = browser.evaluate("document.documentElement.scrollWidth - innerWidth");
        assert!(
            wide.as_i64().unwrap() <= 0,
            "{name}: the page is {wide} too wide"
        );
        let wrapped = browser.evaluate(WRAPPED_NAMES);
        assert_eq!(wrapped, "", "{name}: node names wrap");
        let picture = browser.screenshot(width < 600);
        let file = folder.join(format!("dashboard-{stack}-{name}.png"));
        std::fs::write(file, picture).unwrap();
    }
    browser.look(1280, 800, false);
}

//! Generated sections of the pages in `docs/`. Each section is between `<!-- NAME: generated -->` and `<!-- end -->`.

#![allow(clippy::expect_used)]

use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// Prevents the tests of one test binary from writing at the same time, because several tests may update the same page.
static WRITING: Mutex<()> = Mutex::new(());

/// Compares a generated section of `docs/PAGE` with `text`. With `BLESS=1` in the environment, rewrites the section instead.
pub fn compare(page: &str, name: &str, text: &str) {
    let _alone = WRITING.lock().unwrap_or_else(PoisonError::into_inner);
    let folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let mut paths = folders.map(|folder| folder.join("docs").join(page));
    let path = paths.find(|path| path.exists()).unwrap();
    let whole = std::fs::read_to_string(&path).unwrap();
    let mark = format!("<!-- {name}: generated -->\n");
    let (before, rest) = whole.split_once(&mark).expect("the page has the mark");
    let (part, after) = rest.split_once("<!-- end -->").expect("the part ends");
    let wanted = format!("\n{}\n\n", text.trim());
    if part == wanted {
        return;
    }
    assert!(
        std::env::var_os("BLESS").is_some(),
        "docs/{page}: {name} is out of date: BLESS=1 with the same test writes it\n{wanted}"
    );
    std::fs::write(&path, format!("{before}{mark}{wanted}<!-- end -->{after}")).unwrap();
}

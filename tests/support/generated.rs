//! Parts of the pages below `docs/` that tests write: each stands between `<!-- NAME: generated -->` and `<!-- end -->`.

#![allow(clippy::expect_used)]

use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// Tests of one program may write the same page.
static WRITING: Mutex<()> = Mutex::new(());

/// Compares a part of `docs/PAGE` with `text`. With `BLESS=1` in the environment it writes the part.
pub fn compare(page: &str, name: &str, text: &str) {
    let _alone = WRITING.lock().unwrap_or_else(PoisonError::into_inner);
    let folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let mut paths = folders.map(|it| it.join("docs").join(page));
    let path = paths.find(|it| it.exists()).unwrap();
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

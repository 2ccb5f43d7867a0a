//! Runs the commands of the guide for two companies, and compares their output with the page.

use chain_rehearsal::TextAssertions as _;

use super::Operator;
use super::front::Front;
use super::plane::plane;
use crate::support::pages;

#[tokio::test(flavor = "multi_thread")]
async fn the_guide_leads_to_a_shared_transaction() {
    let front = Front::of(plane(), "trade");
    let (alpha, beta) = (
        Operator::new(plane(), "guidealpha").await,
        Operator::new(plane(), "guidebeta").await,
    );
    let page = std::fs::read_to_string("docs/guides/fabric-two-companies.md").unwrap();
    // The scenarios with several parties test the last section.
    let (page, _) = page.split_once("## Leave the channel").unwrap();
    let mut printed = String::new();
    for (language, block) in pages::fenced(page) {
        match language {
            "yaml" => alpha.write_file("chain.yaml", &block),
            "text" => {
                for line in block.lines().filter(|line| line.trim() != "...") {
                    printed.assert_contains(line.trim());
                }
            }
            _ => {
                for line in pages::commands(&block) {
                    let (party, other) = if block.starts_with("# Alpha") {
                        (&alpha, &beta)
                    } else {
                        (&beta, &alpha)
                    };
                    let (code, out, err) =
                        party.output(&pages::words(party.home.path(), &line).join(" "));
                    printed = format!("{out}{err}");
                    assert_eq!(code, Some(0), "{line}\n{printed}");
                    printed.assert_lacks(".pb");
                    printed.assert_lacks(".tx");
                    if let Some((_, file)) = line.split_once(" > ") {
                        other.write_file(file, &out);
                    }
                }
            }
        }
    }
    for party in [&alpha, &beta] {
        party.run("status").assert_lacks("waiting for");
    }
    assert_eq!(front.ledger().audit.raised.len(), 2);
}

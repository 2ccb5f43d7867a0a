//! Finds the chain that `apply NAME` changes. A mistyped name or a forgotten `-n` does not create a new chain.

use anyhow::{anyhow, bail};
use chain_cluster::Connection;
use chain_commands::target;
use chain_commands::target::Target;
use chain_diagnostic::{diagnostic, suggest, text, with_causes};
use chain_engine::plugin_builds::LOOKUP_TIMEOUT;

use crate::cli::change::{DryRun, Settings};
use crate::commands::Context;
use crate::ui::{Level, Message, question};

/// Finds the chain called `name`. `names_stack` is true if the user passed a stack, which shows that a missing chain should be created.
///
/// Fails if no name is given and none can be inferred, or if the chain was deleted. Also fails if the name looks like a typo of an existing
/// chain's name.
pub(super) async fn find(
    name: Option<&str>,
    names_stack: bool,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<Target> {
    let engine = &context.engine;
    let (target, place) = if let Some(folder) = &settings.folder {
        let mut target = target::in_folder(folder, name).await?;
        target
            .namespace
            .take_if(|_| engine.connect.namespace.is_some());
        (target, folder.path.display().to_string())
    } else {
        let target = if settings.dry_run == DryRun::Client {
            find_if_reachable(name, names_stack, context).await?
        } else if settings.changes_cluster() {
            target::locked_in_cluster(engine, name, !names_stack, &context.progress).await?
        } else {
            target::in_cluster(engine, name, !names_stack, &context.progress).await?
        };
        let namespace = target.namespace.as_deref().unwrap_or_default();
        let place = format!("namespace `{namespace}`");
        (target, place)
    };
    if target.file.metadata.name.is_some() {
        return Ok(target);
    }
    let preview = dry_run_flag(&engine.command, settings.dry_run);
    let Some(name) = name else {
        return Err(name_needed(&target.others, &engine.command, preview));
    };
    if !names_stack {
        refuse_typo(name, &target.others, &place, preview)?;
        if target.is_stored == Some(false) {
            confirm_new_chain(name, &place, settings.dry_run, context).await?;
        }
    }
    Ok(target)
}

/// Returns the `--dry-run` flag to add to a suggested command, so that the suggestion is a dry run too. Returns `None` for commands without
/// this flag, such as `diff`.
fn dry_run_flag(command: &str, dry_run: DryRun) -> Option<&'static str> {
    match (command, dry_run) {
        ("apply", DryRun::Client) => Some("--dry-run=client"),
        ("apply", DryRun::Server) => Some("--dry-run=server"),
        _ => None,
    }
}

/// Guards against a forgotten `-n` when `apply` would create a chain of the default stack.
async fn confirm_new_chain(
    name: &str,
    place: &str,
    dry_run: DryRun,
    context: &Context,
) -> anyhow::Result<()> {
    let missing = format!("chain `{name}` does not exist in {place}");
    let (command, printer) = (&context.engine.command, &context.printer);
    let connection = Connection::open(&context.engine.connect).await?;
    if context.engine.connect.namespace.is_none() {
        let namespaces = target::namespaces_with(&connection, name).await?;
        if let Some(first) = namespaces.first() {
            bail!(
                diagnostic!("{missing}, but exists in `{}`", namespaces.join("`, `"))
                    .hint(text!(
                        "add `-n {first}` to your command, as in: {}",
                        suggest!(command, name)
                            .with(dry_run_flag(command, dry_run))
                            .in_namespace(first)
                    ))
                    .hint(text!(
                        "to create a second chain with this name, add `-n {}`",
                        connection.namespace
                    ))
            );
        }
    }
    if command == "apply" && dry_run == DryRun::None && question::is_interactive(printer) {
        let question = format!("{missing}. Create it with the default stack? [y/N]");
        let answer = question::ask(printer, &question, "")?.to_lowercase();
        if !["y", "yes"].contains(&answer.as_str()) {
            bail!("chain `{name}` was not created");
        }
    } else {
        let text = format!("{missing}, so this command uses a new chain of the default stack");
        let hint = "to avoid this warning, pass --stack or -f, or use `create`";
        printer.message(&Message::new(Level::Warning, text).hint(hint));
    }
    Ok(())
}

/// Reads the chain from the cluster for `--dry-run=client`. This is needed because settings that the flags omit come from the stored chain.
/// If the cluster does not respond, prints a warning and continues.
async fn find_if_reachable(
    name: Option<&str>,
    names_stack: bool,
    context: &Context,
) -> anyhow::Result<Target> {
    let lookup = target::in_cluster(&context.engine, name, !names_stack, &context.progress);
    let reason = match tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await {
        Ok(Err(error)) if !error.is::<chain_render::chain_update::ChainUpdateError>() => {
            with_causes(error.as_ref()).to_string()
        }
        Ok(result) => return result,
        Err(_) => "the cluster does not respond".to_owned(),
    };
    if let Some(name) = name {
        let text = format!(
            "cannot check whether chain `{name}` exists, so the output shows a new chain with default settings and your flags: {reason}"
        );
        let hint = format!(
            "for an existing chain, pass its file with -f; to print that file, run: {}",
            suggest!("get", name, "-o", "yaml")
        );
        let warning = Message::new(Level::Warning, text).hint(hint);
        context.printer.message(&warning);
    }
    Ok(Target::default())
}

/// Returns the error for `apply` or `diff` with neither a name nor a file.
fn name_needed(others: &[String], command: &str, preview: Option<&str>) -> anyhow::Error {
    let existing = match others {
        [one] => suggest!(command, one),
        _ => suggest!(command, "NAME"),
    }
    .with(preview);
    let chains = match others {
        [_, _, ..] => format!(" ({})", others.join(", ")),
        _ => String::new(),
    };
    anyhow!(
        diagnostic!("{command} needs a chain name, or a file with -f")
            .hint(text!("for an existing chain{chains}, run: {existing}"))
            .hint(text!(
                "to create a chain, run: {}",
                suggest!("create", "NAME").with(preview)
            ))
    )
}

/// Refuses a name that is one typo away from an existing chain's name.
fn refuse_typo(
    name: &str,
    others: &[String],
    place: &str,
    preview: Option<&str>,
) -> anyhow::Result<()> {
    let is_near = |other: &&String| strsim::damerau_levenshtein(name, other) == 1;
    if let Some(near) = others.iter().find(is_near) {
        bail!(
            diagnostic!("chain `{name}` does not exist in {place}; did you mean `{near}`?")
                .hint(text!(
                    "to change that chain, run: {}",
                    suggest!("apply", near).with(preview)
                ))
                .hint(text!(
                    "to create a new chain, run: {}",
                    suggest!("create", name).with(preview)
                ))
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;

    #[test]
    fn an_added_removed_changed_or_swapped_letter_is_a_typo() {
        let here = ["shop".to_owned()];
        for name in ["shpo", "sho", "shopp", "ship"] {
            let message = refuse_typo(name, &here, "x", None)
                .unwrap_err()
                .with_hints();
            let commands = [
                "kubectl chain apply shop".to_owned(),
                format!("kubectl chain create {name}"),
            ];
            assert!(
                commands.iter().all(|command| message.contains(command)),
                "{message}"
            );
        }
        for name in ["store", "shop-eu", "s"] {
            assert!(refuse_typo(name, &here, "x", None).is_ok(), "{name}");
        }
    }

    #[test]
    fn the_hints_of_a_dry_run_are_dry_runs() {
        let (here, preview) = (["shop".to_owned()], dry_run_flag("apply", DryRun::Server));
        for error in [
            name_needed(&here, "apply", preview),
            refuse_typo("ship", &here, "x", preview).unwrap_err(),
        ] {
            assert_eq!(
                error.with_hints().matches("--dry-run=server").count(),
                2,
                "{error}"
            );
        }
    }

    #[test]
    fn a_missing_name_suggests_apply_and_create() {
        let message = name_needed(&["shop".to_owned()], "apply", None).with_hints();
        assert!(message.contains("kubectl chain apply shop"), "{message}");
        assert!(message.contains("kubectl chain create NAME"), "{message}");
    }
}

//! The steps shared by the commands that install plugins: show the plugin and its permissions, ask for consent, compile the plugin, and
//! store it.

use std::collections::BTreeSet;

use anyhow::bail;
use chain_diagnostic::{diagnostic, text};
use clap::Args;

use crate::commands::Context;
use crate::ui::plugin_review::show_changes;
use crate::ui::question;
use crate::ui::{Printer, sanitize};
use chain_engine::grants::{self, asked, granted_to};
use chain_registry::FetchedPlugin;
use chain_runtime::Plugin;
use chain_runtime::installed::{InstalledPlugin, InstalledPlugins};
use chain_runtime::recorded::Direction;

/// Flags that answer the confirmation prompt.
#[derive(Debug, Clone, Default, Args)]
pub struct Consent {
    /// Grant a permission that the plugin requests; may be repeated
    #[arg(long, value_name = "PERMISSION")]
    pub grant: Vec<String>,
    /// Skip confirmation and grant all requested permissions
    #[arg(short, long)]
    pub yes: bool,
}

/// Installs plugins for one command.
pub struct Installer<'c> {
    context: &'c Context,
    consent: &'c Consent,
    plugins: InstalledPlugins,
}

impl<'c> Installer<'c> {
    /// Creates an installer for the current user's plugin folder. Fails if the user has no home directory.
    pub fn new(context: &'c Context, consent: &'c Consent) -> anyhow::Result<Self> {
        Ok(Self {
            context,
            consent,
            plugins: InstalledPlugins::of_user()?,
        })
    }

    /// Installs a plugin that came from `source`, and prints a status line.
    ///
    /// Fails if the user declines, or if the plugin cannot be compiled or stored.
    pub fn install(&self, fetched: &FetchedPlugin, source: &str) -> anyhow::Result<()> {
        self.replace(fetched, source, false)
    }

    /// Like [`Self::install`], but for a new build that comes from the same source as the installed build. The new build keeps the
    /// permissions that the user granted to the installed build.
    pub(super) fn update(&self, fetched: &FetchedPlugin, source: &str) -> anyhow::Result<()> {
        self.replace(fetched, source, true)
    }

    fn replace(
        &self,
        fetched: &FetchedPlugin,
        source: &str,
        is_update: bool,
    ) -> anyhow::Result<()> {
        let FetchedPlugin {
            plugin, address, ..
        } = fetched;
        let (name, printer) = (plugin.name(), &self.context.printer);
        let built_in = self.context.engine.catalog.built_in_named(name);
        if let Some(same) = built_in
            .as_ref()
            .filter(|build| build.digest == plugin.digest)
        {
            printer.line(format!("plugin/{name} unchanged (built in)"))?;
            printer.note(format!("{} is already built in", title(same)));
            return Ok(());
        }
        let all = self.plugins.all()?;
        let before = all.into_iter().find(|installed| installed.name() == name);
        let is_known = before
            .as_ref()
            .is_some_and(|installed| installed.digest == plugin.digest);
        let asked = asked(plugin);
        let missing: BTreeSet<String> = asked.difference(&granted_to(plugin)?).cloned().collect();
        let earlier = before
            .as_ref()
            .filter(|_| !is_known)
            .and_then(|old| Plugin::installed(old.clone(), self.plugins.component(old)).ok());
        let key_before = before
            .as_ref()
            .map_or("", |installed| installed.signed_by.as_str());
        let signed_by = match &fetched.signed_by {
            Some(key) => key.to_string(),
            // The build is unchanged, and its signature was verified when it was first installed.
            None if is_known => key_before.to_owned(),
            None => String::new(),
        };
        let mut has_news = false;
        if !is_known || (!missing.is_empty() && !is_update) {
            show(plugin, before.as_ref(), printer);
            has_news = show_changes(plugin, earlier.as_ref(), printer) || !is_update;
            if let Some(built_in) = &built_in {
                printer.warning(format!(
                    "this plugin overrides the built-in plugin {} in all new chains",
                    title(built_in)
                ));
            }
        }
        let is_told = is_known && signed_by == key_before;
        if !signed_by.is_empty() && !is_told {
            printer.note(format!("signed by {signed_by}"));
        }
        let loses_signature = signed_by.is_empty() && !key_before.is_empty();
        if loses_signature {
            printer.warning(format!(
                "the installed build of {name} is signed by {key_before}, but the new build has no verified signature"
            ));
        }
        let takes_over = loses_signature || (built_in.is_some() && before.is_none());
        let reviewed = is_known.then_some(plugin).or(earlier.as_ref());
        let (mut granted, mut open) = (BTreeSet::new(), missing);
        if let Some(reviewed) = reviewed.filter(|_| is_update && !loses_signature) {
            granted = &open & &granted_to(reviewed)?;
            let has_answer = self.consent.yes || !self.consent.grant.is_empty();
            let declined = if has_answer {
                BTreeSet::new()
            } else {
                grants::asked(reviewed)
            };
            open = &(&open - &granted) - &declined;
        }
        let is_notable = has_news && question::is_interactive(printer);
        granted.extend(self.granted(plugin, &asked, open, takes_over || is_notable)?);
        if !is_known {
            printer.note(format!("compiling {name}"));
        }
        plugin.compile(&self.context.engine.runtime()?)?;
        let entry = InstalledPlugin {
            signed_by,
            ..InstalledPlugin::new(plugin, source, address)
        };
        let component = plugin.component()?.unwrap_or_default();
        let is_intact =
            std::fs::read(self.plugins.component(&entry)).is_ok_and(|bytes| bytes == *component);
        if before.as_ref() != Some(&entry) || !is_intact {
            self.plugins.add(&component, entry)?;
        }
        for permission in &granted {
            let permission = sanitize::one_line(permission);
            printer.line(format!("plugin/{name} granted {permission}"))?;
        }
        if !granted.is_empty() {
            grants::add(plugin, granted)?;
        }
        self.report(plugin, before.as_ref(), is_known)
    }

    /// Prints the result of an installation. `is_known` is true if the previously installed build (`before`) is identical to the new build
    /// (`plugin`).
    fn report(
        &self,
        plugin: &Plugin,
        before: Option<&InstalledPlugin>,
        is_known: bool,
    ) -> anyhow::Result<()> {
        let (name, printer) = (plugin.name(), &self.context.printer);
        let version = &plugin.descriptor.version;
        let direction = before.map(|old| Direction::between(&old.descriptor.version, version));
        let done = match direction {
            _ if is_known => "unchanged",
            Some(Direction::Downgrade) => "downgraded",
            Some(_) => "updated",
            None => "installed",
        };
        printer.line(format!("plugin/{name} {done}"))?;
        if direction.is_some() && !is_known {
            let suffix = if direction == Some(Direction::Downgrade) {
                format!("@{version}")
            } else {
                String::new()
            };
            printer.note(format!(
                "existing chains keep their build of {name} until you apply them with `--accept-plugin {name}{suffix}`"
            ));
        }
        Ok(())
    }

    /// Returns the permissions that the user grants now. The candidates are in `missing`: the plugin requests them and does not have them
    /// yet.
    fn granted(
        &self,
        plugin: &Plugin,
        asked: &BTreeSet<String>,
        missing: BTreeSet<String>,
        must_ask: bool,
    ) -> anyhow::Result<BTreeSet<String>> {
        let name = plugin.name();
        let mut named = BTreeSet::new();
        for grant in &self.consent.grant {
            // Also accept `PLUGIN=PERMISSION`, as `create` does. This form selects one of the plugins in an archive.
            let permission = match grant.split_once('=') {
                Some((other, _)) if other != name => continue,
                Some((_, permission)) => permission,
                None => grant.as_str(),
            };
            if !asked.contains(permission) {
                let list: Vec<&str> = asked.iter().map(String::as_str).collect();
                let list = if list.is_empty() {
                    "nothing".to_owned()
                } else {
                    list.join(", ")
                };
                bail!(
                    diagnostic!("--grant {grant}: plugin {name} does not request this permission")
                        .hint(text!(
                            "it requests {list}; to select one of \
                     several plugins, use PLUGIN=PERMISSION"
                        ))
                );
            }
            named.insert(permission.to_owned());
        }
        if self.consent.yes {
            return Ok(missing);
        }
        let printer = &self.context.printer;
        if !named.is_empty() {
            let left: Vec<&str> = missing.difference(&named).map(String::as_str).collect();
            if !left.is_empty() {
                let left = left.join(", ");
                let left = sanitize::one_line(&left);
                printer.note(format!("not granted to {name}: {left}"));
            }
            return Ok(missing.intersection(&named).cloned().collect());
        }
        if missing.is_empty() && !must_ask {
            return Ok(missing);
        }
        // Permissions to set environment variables are optional, because the plugin also works without them. A non-interactive installation
        // can therefore continue without granting them.
        let only_variables = missing.iter().all(|permission| {
            permission.starts_with(chain_render::manifest::allow_list::PERMISSION)
        });
        if only_variables && !must_ask && !question::is_interactive(printer) {
            printer.note(format!(
                "the variables of {name} are not accepted; to accept them, install it at a terminal, or add --grant for each"
            ));
            return Ok(BTreeSet::new());
        }
        let question = if missing.is_empty() {
            format!("Install {name}?")
        } else {
            format!("Install {name} and grant these permissions?")
        };
        let answer = question::ask(
            printer,
            format!("{question} [y/N]"),
            diagnostic!("plugin {name} was not installed: cannot ask for confirmation because standard input is not a terminal").hint("\
                 pass --grant PERMISSION to grant one permission, or -y to confirm and grant all"),
        )?;
        if !["y", "yes"].contains(&answer.to_ascii_lowercase().as_str()) {
            bail!("plugin {name} was not installed");
        }
        Ok(missing)
    }
}

/// Returns the plugin's name and version.
fn title(plugin: &Plugin) -> String {
    let (name, version) = (plugin.name(), &plugin.descriptor.version);
    format!("{name} {}", sanitize::one_line(version))
        .trim_end()
        .to_owned()
}

/// Shows a plugin's details, and the build that it replaces.
fn show(plugin: &Plugin, before: Option<&InstalledPlugin>, printer: &Printer) {
    let about = &plugin.descriptor;
    let line = |name: &str, value: &str| crate::ui::plugin_review::show_line(name, value, printer);
    line("plugin:", &title(plugin));
    line("summary:", &about.summary);
    let place = match about.role.as_str() {
        "" => format!("the stack {}", about.stack),
        role => format!("{role} of stack {}", about.stack),
    };
    line("implements:", &place);
    line("digest:", &plugin.digest);
    if let Some(before) = before {
        let version = &before.descriptor.version;
        line("replaces:", &format!("{version} ({})", before.digest));
        if Direction::between(version, &about.version) == Direction::Downgrade {
            let from = sanitize::one_line(version);
            printer.warning(format!("{} is a downgrade from {from}", title(plugin)));
        }
    }
}

//! Selects where a CA server stores registrations: in a file on its volume, or in an external database.

use chain_plugin_sdk::{CallContext, Diagnostics, Item, Subject};
use fabric_service::descriptor::text_item;
use fabric_service::fault::refuse_with;
use fabric_service::{Network, kind};

use crate::Options;

/// The name of the stored item that holds the type of the external database.
/// The item is not secret, so later runs can read it to tell that a database is configured.
pub const DATABASE: &str = "database";
/// The secret item that stores the data source of the external database, including its password.
pub const DATASOURCE: &str = "datasource";
/// The placeholder for the database name in the data source. Each CA server needs its own database.
const NAME: &str = "{ca}";

/// Returns the database settings as items for the host to store.
/// Returns them only in the first run in which the options specify a database.
pub fn keep(
    options: &Options,
    at: &CallContext<'_>,
    network: &Network,
    here: &Subject,
) -> Result<Vec<Item>, Diagnostics> {
    let Some(database) = &options.database else {
        return Ok(Vec::new());
    };
    if at.kept(DATABASE).is_some() {
        return Ok(Vec::new());
    }
    let Some(datasource) = options
        .datasource
        .as_deref()
        .filter(|source| !source.is_empty())
    else {
        let message = format!(
            "{} stores its registrations in {database}, but no data source is set",
            here.name
        );
        let hint = match database.as_str() {
            "mysql" => {
                "pass `--ca-datasource-file FILE`, where FILE has a line such as user:password@tcp(db:3306)/{ca}?parseTime=true"
            }
            _ => {
                "pass `--ca-datasource-file FILE`, where FILE has a line such as host=db port=5432 user=ca password=... dbname={ca} sslmode=require"
            }
        };
        return Err(refuse_with("datasource", "/datasource", message, hint));
    };
    let servers = network
        .of_kind(kind::CA)
        .filter(|server| !server.foreign)
        .count();
    if servers > 1 && !datasource.contains(NAME) {
        let message = format!(
            "{servers} CA servers would share one database, so they would reject their own admins"
        );
        let hint = "use {ca} as the database name; each server replaces it with its own name, such as ca_org1";
        return Err(refuse_with("datasource", "/datasource", message, hint));
    }
    let org = &network.org(here)?.name;
    // The server rejects database names that contain `-`.
    let name = format!("ca_{}", org.replace('-', "_"));
    let datasource = datasource.trim().replace(NAME, &name);
    Ok(vec![
        text_item(DATABASE, database, false),
        text_item(DATASOURCE, &datasource, true),
    ])
}

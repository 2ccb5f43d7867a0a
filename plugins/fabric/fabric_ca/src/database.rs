//! Where a CA server keeps who is registered: a file on its volume, or a database outside of the chain.

use chain_plugin_sdk::{CallContext, Diagnostics, Item, Subject};
use fabric_service::descriptor::text_item;
use fabric_service::fault::refuse_with;
use fabric_service::{Network, kind};

use crate::Options;

/// The kept type of an external database. It is public, so later runs see by it that there is one.
pub const DATABASE: &str = "database";
/// The kept address of an external database with its password, a secret.
pub const DATASOURCE: &str = "datasource";
/// What stands in the address for the name of the database: each CA server needs one of its own.
const NAME: &str = "{ca}";

/// Keeps the address of the database when the option names one for the first time.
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
    let Some(datasource) = options.datasource.as_deref().filter(|it| !it.is_empty()) else {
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
    let servers = network.of_kind(kind::CA).filter(|it| !it.foreign).count();
    if servers > 1 && !datasource.contains(NAME) {
        let message = format!(
            "{servers} CA servers would share one database, so they would reject their own admins"
        );
        let hint = "use {ca} as the database name; each server replaces it with its own name, such as ca_org1";
        return Err(refuse_with("datasource", "/datasource", message, hint));
    }
    let org = &network.org(here)?.name;
    // A server refuses names with `-`.
    let name = format!("ca_{}", org.replace('-', "_"));
    let datasource = datasource.trim().replace(NAME, &name);
    Ok(vec![
        text_item(DATABASE, database, false),
        text_item(DATASOURCE, &datasource, true),
    ])
}

//! The `logLevel` option, and the log4rs file that makes a service also log to the container's output.

use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, RenderedBuilder, error};
use cita_cloud_formats::log4rs::{self, LogLevel};
use cita_cloud_formats::service::Service;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::paths::{DATA, join_path};

/// The logging options of a service.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct LogOptions {
    /// The name of the log level. The default is `info`.
    #[serde(default, rename = "logLevel")]
    pub level: Option<String>,
}

/// Returns the JSON schema of the `logLevel` option.
pub fn schema() -> Value {
    let names: Vec<&str> = LogLevel::ALL.iter().map(|level| level.name()).collect();
    json!({
        "type": "string",
        "enum": names,
        "default": LogLevel::default().name(),
        "description": "minimum level of the messages written to the container log and to logs/ on the volume",
    })
}

/// Renders `<service>-log4rs.yaml` and binds it into the service's container.
pub fn rendered(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    service: Service,
) -> Result<RenderedBuilder, Diagnostics> {
    let options: LogOptions = at.options()?;
    let level = match options.level.as_deref() {
        None => LogLevel::default(),
        Some(name) => LogLevel::ALL
            .into_iter()
            .find(|level| level.name() == name)
            .ok_or_else(|| {
                vec![error(
                    "log-level",
                    "/logLevel",
                    format!("unknown log level {name:?}"),
                )]
            })?,
    };
    let name = log4rs::file_name(service);
    Ok(builder
        .file(&name, log4rs::render(service, level, true))
        .bind(
            service.name(),
            &join_path(DATA, &name),
            at.own(&name),
            Delivery::SeedStart,
            Change::Roll,
        ))
}

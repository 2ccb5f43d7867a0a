//! Renders `<service>-log4rs.yaml`, the log configuration of a service.
//!
//! Each service logs to `logs/<service>-service.log`. The log rotates at 50 MB, and five compressed archives are kept. As in `runner_k8s`,
//! the file always declares the `stdout` appender, but enables it only if the caller asks for it. Without that appender, `kubectl logs`
//! shows almost nothing.

use crate::service::Service;

/// The most verbose level that is logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum LogLevel {
    /// Errors only.
    Error,
    /// Errors and warnings.
    Warn,
    /// Errors, warnings and informational messages. `runner_k8s` uses this level.
    #[default]
    Info,
    /// All messages except traces.
    Debug,
    /// All messages.
    Trace,
}

impl LogLevel {
    /// All levels, from least to most verbose.
    pub const ALL: [Self; 5] = [
        Self::Error,
        Self::Warn,
        Self::Info,
        Self::Debug,
        Self::Trace,
    ];

    /// Returns the name of the level in log4rs.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Trace => "trace",
        }
    }
}

/// Returns the file name, `<service>-log4rs.yaml`.
#[must_use]
pub fn file_name(service: Service) -> String {
    format!("{}-log4rs.yaml", service.name())
}

/// Renders the file. If `stdout` is set, the root logger also writes to the container's standard output.
#[must_use]
pub fn render(service: Service, level: LogLevel, stdout: bool) -> String {
    let name = service.name();
    let level = level.name();
    let console = if stdout { "    - stdout\n" } else { "" };
    format!(
        r#"refresh_rate: 30 seconds
appenders:
  stdout:
    kind: console
  journey-service:
    kind: rolling_file
    path: "logs/{name}-service.log"
    policy:
      kind: compound
      trigger:
        kind: size
        limit: 50mb
      roller:
        kind: fixed_window
        base: 1
        count: 5
        pattern: "logs/{name}-service.{{}}.gz"
root:
  level: {level}
  appenders:
    - journey-service
{console}"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::vector;
    use serde_json::{Value, json};

    fn parsed(service: Service, level: LogLevel, stdout: bool) -> Value {
        serde_yaml::from_str(&render(service, level, stdout)).unwrap()
    }

    /// Returns the expected log configuration of a service. The test vector covers only the `network` service, so this function replaces
    /// the service name in the two log file paths.
    fn golden(service: Service) -> Value {
        let golden = vector("golden_log4rs")["network"].to_string();
        let path = format!("logs/{}-service", service.name());
        serde_json::from_str(&golden.replace("logs/network-service", &path)).unwrap()
    }

    #[test]
    fn vector_golden_log4rs() {
        for service in Service::ALL {
            assert_eq!(parsed(service, LogLevel::Info, false), golden(service));
        }
    }

    #[test]
    fn stdout_is_added_to_the_root_only() {
        let mut expected = golden(Service::Kms);
        expected["root"]["appenders"] = json!(["journey-service", "stdout"]);
        assert_eq!(parsed(Service::Kms, LogLevel::Info, true), expected);
    }

    #[test]
    fn the_level_is_the_roots() {
        for level in LogLevel::ALL {
            let written = parsed(Service::Storage, level, false);
            assert_eq!(written["root"]["level"], level.name());
        }
    }

    #[test]
    fn file_is_named_after_the_service() {
        assert_eq!(file_name(Service::Controller), "controller-log4rs.yaml");
    }
}

//! The value of `-o` for commands that print a table or a document.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use serde_json::Value;

use crate::ui::jsonpath::Template;
use crate::ui::{Printer, sanitize};
use chain_render::manifest::yaml;

/// An output format.
#[derive(Debug, Clone, PartialEq)]
pub enum Format {
    /// The table with additional columns.
    Wide,
    /// One `kind/name` per line.
    Name,
    /// The document as JSON.
    Json,
    /// The document as YAML.
    Yaml,
    /// Selected fields of the document.
    JsonPath(Template),
}

impl Format {
    /// Returns whether this format shows the command's document instead of a table or names.
    pub(crate) fn is_document(&self) -> bool {
        !matches!(self, Self::Wide | Self::Name)
    }

    /// Prints a document. Table formats fall back to JSON.
    pub fn print(&self, document: &Value, printer: &Printer) -> anyhow::Result<()> {
        let text = match self {
            Self::Yaml => yaml::value(document)?,
            Self::JsonPath(template) if printer.out_is_terminal() => {
                sanitize::text(&template.render(document)).into_owned()
            }
            Self::JsonPath(template) => template.render(document),
            Self::Json | Self::Wide | Self::Name => serde_json::to_string_pretty(document)? + "\n",
        };
        printer.data(text.as_bytes())?;
        Ok(printer.flush()?)
    }

    /// Prints one document of a watch.
    pub(crate) fn print_streamed(&self, document: &Value, printer: &Printer) -> anyhow::Result<()> {
        if *self == Self::Yaml {
            printer.data(b"---\n")?;
        }
        self.print(document, printer)
    }
}

/// The parser of `-o`, with the formats that a command supports.
#[derive(Debug, Clone, Copy)]
pub struct Formats(&'static [&'static str]);

impl Formats {
    /// JSON, YAML and `jsonpath`.
    pub(crate) const DOCUMENT: Self = Self(&["json", "yaml", "jsonpath="]);
    /// All document formats (JSON, YAML and `jsonpath`), plus `wide`.
    pub const TABLE: Self = Self(&["wide", "json", "yaml", "jsonpath="]);
    /// All document formats (JSON, YAML and `jsonpath`), plus `wide` and `name`.
    pub(crate) const LIST: Self = Self(&["wide", "json", "yaml", "name", "jsonpath="]);

    fn values(self) -> impl Iterator<Item = PossibleValue> {
        self.0.iter().map(|name| {
            PossibleValue::new(*name).help(match *name {
                "wide" => "The table with more columns",
                "name" => "One name per line",
                "json" => "JSON",
                "yaml" => "YAML",
                _ => "Fields of the JSON, selected by a kubectl template",
            })
        })
    }
}

impl TypedValueParser for Formats {
    type Value = Format;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<Format, clap::Error> {
        let name = value.to_str().and_then(|text| text.split('=').next());
        if name == Some("jsonpath") {
            let template = |text: &str| {
                let (_, template) = text.split_once('=').unwrap_or_default();
                template.parse::<Template>().map(Format::JsonPath)
            };
            return template.parse_ref(command, arg, value);
        }
        let name = PossibleValuesParser::new(self.values()).parse_ref(command, arg, value)?;
        Ok(match name.as_str() {
            "wide" => Format::Wide,
            "name" => Format::Name,
            "yaml" => Format::Yaml,
            _ => Format::Json,
        })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.values()))
    }
}

//! Compiles and runs templates, and decides how `{{ … }}` prints a value.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Rest, ValueOrKwargs};
use minijinja::{
    AutoEscape, Environment, Error, ErrorKind, Output, State, UndefinedBehavior, Value,
};
use plugin_yaml::{Mark, Node};
use serde_json::Value as Json;

use crate::convert::{invalid, to_json, to_text};
use crate::{Failure, escaping, filters};

/// In YAML templates, each value is first printed as a placeholder: `OPEN`, the value's index, and `CLOSE`. Both delimiters are in
/// Unicode's private use area.
pub const OPEN: char = '\u{e000}';
pub const CLOSE: char = '\u{e001}';

/// The maximum number of instructions that one run of a template may execute.
const FUEL: u64 = 10_000_000;
/// The maximum depth of includes and macro calls. The sandbox's stack overflows before the engine's default limit is reached.
const RECURSION_LIMIT: usize = 100;

/// How values are printed.
enum Printer {
    /// Each value is printed as a placeholder and saved in this list. The values replace the placeholders after the output is parsed.
    Placeholders(Vec<Json>),
    /// Values are printed with [escapes](escaping) for JSON and TOML.
    Escaped,
    /// Values are printed unchanged. A value that contains a line break is not accepted.
    SingleLine,
}

impl Printer {
    fn print(&mut self, output: &mut Output<'_>, value: &Value) -> Result<(), Error> {
        // Print an undefined value as an empty string. Only `{{ A if B }}` without `else` can produce an undefined value here.
        let json = if value.is_undefined() {
            Json::from("")
        } else {
            to_json(value)?
        };
        let text = match self {
            Self::Placeholders(values) => {
                values.push(json);
                format!("{OPEN}{}{CLOSE}", values.len() - 1)
            }
            Self::Escaped => match value.as_str().filter(|_| json.is_string()) {
                Some(text) if value.is_safe() => text.to_owned(),
                Some(text) => escaping::protect(text),
                None => escaping::protect_json(&to_text(&json).map_err(invalid)?),
            },
            Self::SingleLine => {
                let text = to_text(&json).map_err(invalid)?;
                if !value.is_safe() && text.contains(['\n', '\r']) {
                    return Err(invalid(
                        "the value contains a line break; to print it, add `| tojson`, `| shellquote` or `| safe`",
                    ));
                }
                text
            }
        };
        Ok(output.write_str(&text)?)
    }
}

/// The compiled templates of a plugin.
pub struct Templates {
    environment: Environment<'static>,
    printer: Arc<Mutex<Printer>>,
    /// Caches the last output of each YAML template, together with the parsed documents. The output contains placeholders instead of
    /// values, so it is usually the same for all subjects.
    parsed: RefCell<BTreeMap<String, (String, Rc<[Node]>)>>,
}

fn lock(printer: &Mutex<Printer>) -> MutexGuard<'_, Printer> {
    printer.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Templates {
    /// Compiles all templates. Fails on the first syntax error.
    pub fn compile(files: &BTreeMap<String, String>) -> Result<Self, Failure> {
        let mut environment = Environment::new();
        let syntax = SyntaxConfig::builder()
            .trim_blocks(true)
            .lstrip_blocks(true)
            .keep_trailing_newline(true)
            .build();
        environment.set_syntax(syntax.map_err(describe)?);
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        // Enable debug mode, so that an error about an undefined variable includes the variable's name.
        environment.set_debug(true);
        environment.set_fuel(Some(FUEL));
        environment.set_recursion_limit(RECURSION_LIMIT);
        // Enable auto-escaping, except for YAML. Auto-escaping marks a macro's result as safe, so the literal text in a macro is printed
        // unchanged.
        environment.set_auto_escape_callback(|name| {
            if is_yaml(name) || name.starts_with("plugin.yaml:") {
                AutoEscape::None
            } else {
                AutoEscape::Custom("text".into())
            }
        });
        let printer = Arc::new(Mutex::new(Printer::SingleLine));
        let shared = Arc::clone(&printer);
        environment.set_formatter(move |output, _, value| lock(&shared).print(output, value));
        filters::add_to(&mut environment);
        for (name, filter) in filters::quoting() {
            let printer = Arc::clone(&printer);
            environment.add_filter(
                name,
                move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
                    let is_escaped = matches!(*lock(&printer), Printer::Escaped);
                    let unmarked = |value: Value| {
                        let text = value.as_str().filter(|_| is_escaped && value.is_safe());
                        text.map(Value::from).unwrap_or(value)
                    };
                    let arguments: Vec<Value> =
                        arguments.into_values().into_iter().map(unmarked).collect();
                    filter.call(state, &arguments).map(unmarked)
                },
            );
        }
        for (name, source) in files {
            let added = environment.add_template_owned(name.clone(), keep_shell_lengths(source));
            added.map_err(describe)?;
        }
        Ok(Self {
            environment,
            printer,
            parsed: RefCell::default(),
        })
    }

    fn run(&self, name: &str, variables: &Value, printer: Printer) -> Result<String, Failure> {
        *lock(&self.printer) = printer;
        let template = self.environment.get_template(name).map_err(describe)?;
        template.render(variables).map_err(describe)
    }

    /// Renders a template that is not YAML.
    pub fn text(&self, name: &str, variables: &Value) -> Result<String, Failure> {
        match extension(name) {
            "json" | "toml" => Ok(escaping::finish(&self.run(
                name,
                variables,
                Printer::Escaped,
            )?)),
            _ => self.run(name, variables, Printer::SingleLine),
        }
    }

    /// Renders a template with a placeholder for each printed value. Returns the output and the values.
    pub fn outline(&self, name: &str, variables: &Value) -> Result<(String, Vec<Json>), Failure> {
        let output = self.run(name, variables, Printer::Placeholders(Vec::new()))?;
        let values = match &mut *lock(&self.printer) {
            Printer::Placeholders(values) => std::mem::take(values),
            Printer::Escaped | Printer::SingleLine => Vec::new(),
        };
        // Fail if the output does not have one placeholder per value, which means that the template captured printed values. Filters and
        // operators would then work on the placeholders instead of the values.
        if output.matches(OPEN).count() != values.len() {
            return Err(format!(
                "{name}: in YAML, macros and `{{% set %}}` blocks cannot print values; use `{{% include %}}` or `{{% set NAME = … %}}`"
            ));
        }
        Ok((output, values))
    }

    /// Renders a YAML template with placeholders instead of values, and parses the output.
    pub fn parse(
        &self,
        name: &str,
        variables: &Value,
        outline: String,
    ) -> Result<Rc<[Node]>, Failure> {
        let mut parsed = self.parsed.borrow_mut();
        if let Some((_, documents)) = parsed.get(name).filter(|(last, _)| *last == outline) {
            return Ok(Rc::clone(documents));
        }
        let documents = Node::documents(&outline).map_err(|error| {
            let location = self.locate(name, variables, error.mark);
            format!("{location}: invalid YAML: {}", error.fault)
        })?;
        let documents: Rc<[Node]> = documents.into();
        parsed.insert(name.to_owned(), (outline, Rc::clone(&documents)));
        Ok(documents)
    }

    /// Returns the template's `FILE:LINE` for a position (`mark`) in its rendered output. Renders the template again to find the line.
    pub fn locate(&self, name: &str, variables: &Value, mark: Mark) -> String {
        *lock(&self.printer) = Printer::Placeholders(Vec::new());
        let find = || {
            let template = self.environment.get_template(name).ok()?;
            let (output, spans) = template.render_with_spans(variables).ok()?;
            let lines_before = output.split_inclusive('\n').take(mark.line - 1);
            let line_start: usize = lines_before.map(str::len).sum();
            let characters_before = output.get(line_start..)?.chars().take(mark.column - 1);
            let offset = line_start + characters_before.map(char::len_utf8).sum::<usize>();
            let offset = offset.min(output.len().checked_sub(1)?);
            let span = spans
                .iter()
                .find(|span| span.output_range().contains(&offset))?;
            let before = output.get(span.output_range().start..offset)?;
            let line = span.line() + before.matches('\n').count();
            Some(format!("{}:{line}", span.name()))
        };
        find().unwrap_or_else(|| name.to_owned())
    }
}

/// Escapes the shell's `${#NAME}` outside of Jinja's tags, where `{#` would start a comment.
fn keep_shell_lengths(source: &str) -> String {
    let (mut escaped, mut rest) = (String::new(), source);
    while let Some((before, tag)) = rest.split_once('{') {
        let inner = |end: &str| tag.split(end).next().unwrap_or_default();
        let is_length = before.ends_with('$')
            && inner("}").split_once('#').is_some_and(|(start, name)| {
                start.is_empty() && !name.ends_with('#') && !name.contains('\n')
            });
        let end = match tag.chars().next() {
            Some('{') => "}}",
            Some('%') if inner("%}").trim_matches(['%', '-', '+', ' ']) == "raw" => "endraw",
            Some('%') => "%}",
            Some('#') if !is_length => "#}",
            _ => "",
        };
        let length = tag.find(end).map_or(tag.len(), |start| start + end.len());
        let (skipped, after) = tag.split_at(length);
        let brace = if is_length {
            "{% raw %}{{% endraw %}"
        } else {
            "{"
        };
        escaped.extend([before, brace, skipped]);
        rest = after;
    }
    escaped + rest
}

fn extension(name: &str) -> &str {
    name.rsplit_once('.').map_or("", |(_, extension)| extension)
}

pub fn is_yaml(name: &str) -> bool {
    matches!(extension(name), "yaml" | "yml")
}

/// Formats the innermost error as `FILE:LINE: MESSAGE`. Outer errors only report that an include failed.
fn describe(error: Error) -> Failure {
    let mut innermost = &error;
    while let Some(inner) =
        std::error::Error::source(innermost).and_then(|source| source.downcast_ref())
    {
        innermost = inner;
    }
    let message = match (innermost.kind(), innermost.detail()) {
        (ErrorKind::InvalidOperation, Some(detail)) => detail.to_owned(),
        (ErrorKind::OutOfFuel, _) => format!("the template exceeded the limit of {FUEL} steps"),
        (ErrorKind::SyntaxError, Some(detail)) if detail.contains("unexpected `.`") => {
            format!(
                "syntax error: {detail}; templates use Jinja, so Helm's `.Values.NAME` is `options.NAME`"
            )
        }
        (ErrorKind::UnknownFilter, Some(detail))
            if detail
                .split(' ')
                .any(|word| ["quote", "nindent", "toYaml"].contains(&word)) =>
        {
            format!(
                "{detail}; remove this Helm filter, because values need no quoting or indenting"
            )
        }
        (kind @ ErrorKind::UndefinedError, Some(detail)) if detail.contains("`secrets` is") => {
            format!(
                "{kind}: {detail}; only secrets/ and `requests` have it, and `connect` has `credentials`"
            )
        }
        (kind, Some(detail)) => format!("{kind}: {detail}"),
        (kind, None) => kind.to_string(),
    };
    let located = if innermost.name().is_some() {
        innermost
    } else {
        &error
    };
    match (located.name(), located.line()) {
        // Add the line number, except for templates inside `plugin.yaml`. The names of those templates already include their position.
        (Some(name), Some(line)) if !name.contains(':') => format!("{name}:{line}: {message}"),
        (Some(name), _) => format!("{name}: {message}"),
        (None, _) => message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_length_of_a_shell_variable_does_not_start_a_comment() {
        for (source, expected) in [
            (
                "[ ${#a[@]} = ${#} ]\n{# note #}\n${#b}\n",
                "[ ${#a[@]} = ${#} ]\n${#b}\n",
            ),
            ("{% if true %}${#a}{% endif %} ${#{{ 'b' }}}", "${#a} ${#b}"),
            (
                "{% raw %}${#a}{% endraw %} {{ '${#b}' }} ${#c}",
                "${#a} ${#b} ${#c}",
            ),
            ("{% set a = '${#a}' %}{{ a }}{# ${#b} #}", "${#a}"),
            ("${# note #}a ${#note#}b", "$a $b"),
        ] {
            let files = [("start.sh".to_owned(), source.to_owned())].into();
            let output = Templates::compile(&files)
                .unwrap()
                .text("start.sh", &Value::UNDEFINED);
            assert_eq!(output.unwrap(), expected, "{source}");
        }
    }
}

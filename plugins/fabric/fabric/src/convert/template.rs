//! The subset of Go templates that cryptogen's host names use: text with `{{.Variable}}` placeholders.

/// The maximum length of the output, which is the maximum length of a host name.
const MOST: usize = 253;

/// Substitutes `variables` into a template. Fails if an action is not a variable, if a variable is unknown, or if the output is too
/// long. The error is a sentence fragment.
pub fn render(template: &str, variables: &[(&str, &str)]) -> Result<String, String> {
    let mut made = String::new();
    let mut rest = template;
    while let Some((before, after)) = rest.split_once("{{") {
        push(&mut made, before)?;
        let Some((action, after)) = after.split_once("}}") else {
            return Err("`{{` without `}}`".to_owned());
        };
        // In a Go template, `{{- ` removes the whitespace before the placeholder, and ` -}}` removes the whitespace after it.
        let (trims_before, action) = match action.strip_prefix("- ") {
            Some(action) => (true, action),
            None => (false, action),
        };
        let (trims_after, action) = match action.strip_suffix(" -") {
            Some(action) => (true, action),
            None => (false, action),
        };
        if trims_before {
            made.truncate(made.trim_end().len());
        }
        let action = action.trim();
        let value = variables
            .iter()
            .find(|(name, _)| action.strip_prefix('.') == Some(name));
        let Some((_, value)) = value else {
            let known: Vec<String> = variables
                .iter()
                .map(|(name, _)| format!("{{{{.{name}}}}}"))
                .collect();
            let short: String = action.chars().take(40).collect();
            return Err(format!(
                "unsupported template action `{{{{{short}}}}}`; supported: {}",
                known.join(" ")
            ));
        };
        push(&mut made, value)?;
        rest = if trims_after {
            after.trim_start()
        } else {
            after
        };
    }
    push(&mut made, rest)?;
    Ok(made)
}

fn push(made: &mut String, text: &str) -> Result<(), String> {
    if made.len().saturating_add(text.len()) > MOST {
        return Err(format!(
            "the template expands to more than {MOST} characters"
        ));
    }
    made.push_str(text);
    Ok(())
}

//! Validates image references by the rules of registries and container runtimes.
//!
//! This is hand-written so that an error names the invalid part. A regular expression only accepts or rejects the whole.

/// Returns an error message unless `text` is a valid image reference, such as `registry.example:5000/team/name:tag@sha256:…`.
pub fn invalid_image_reference(text: &str) -> Option<String> {
    let (rest, digest) = match text.split_once('@') {
        Some((rest, digest)) => (rest, Some(digest)),
        None => (text, None),
    };
    let (name, tag) = match rest.rsplit_once(':') {
        // If a path follows the last colon, the colon introduces a port, not a tag.
        Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
        _ => (rest, None),
    };
    let why = scheme(text)
        .or_else(|| invalid_name(name))
        .or_else(|| {
            tag.filter(|tag| !is_tag(tag))
                .map(|tag| format!("invalid tag `{tag}`"))
        })
        .or_else(|| {
            let digest = digest.filter(|digest| !is_digest(digest))?;
            Some(format!(
                "invalid digest `{digest}`: expected `sha256:` and 64 hex digits"
            ))
        })?;
    Some(format!(
        "{why}; expected an image such as registry.example/name:v1"
    ))
}

/// Returns an error message unless `text` is a valid prefix for image names.
pub fn invalid_image_prefix(text: &str) -> Option<String> {
    let why = scheme(text).or_else(|| {
        // Require a trailing separator, because the image name is appended directly to the prefix.
        if !text.ends_with(['/', '-', '_', '.']) {
            return Some("the prefix must end with `/`".to_owned());
        }
        invalid_name(&format!("{text}name"))
    })?;
    let plain = text.rsplit("//").next().unwrap_or(text);
    let plain = plain.trim_end_matches('/').to_ascii_lowercase();
    let example = format!("{plain}/");
    let example = if invalid_name(&format!("{example}name")).is_none() {
        example
    } else {
        "mirror.example/".to_owned()
    };
    Some(format!("{why}; expected a prefix such as {example}"))
}

fn scheme(text: &str) -> Option<String> {
    let (scheme, _) = text.split_once("://")?;
    Some(format!("an image must not start with `{scheme}://`"))
}

fn invalid_name(name: &str) -> Option<String> {
    let (registry, path) = match name.split_once('/') {
        Some((first, path)) if is_registry(first) => (Some(first), path),
        _ => (None, name),
    };
    if let Some(registry) = registry.filter(|registry| !is_host(registry)) {
        return Some(format!("invalid registry `{registry}`"));
    }
    if name.len() > 255 {
        return Some("the name is longer than 255 characters".to_owned());
    }
    let wrong = path.split('/').find(|part| !is_component(part))?;
    if wrong.is_empty() {
        return Some("the name has an empty path component".to_owned());
    }
    if wrong.chars().any(|c| c.is_ascii_uppercase()) {
        return Some(format!("`{wrong}` must be lowercase"));
    }
    Some(format!(
        "`{wrong}` must consist of lowercase letters and digits, optionally separated by `.`, `_` or `-`"
    ))
}

/// Returns whether the first component of an image name is a registry rather than a path component.
fn is_registry(first: &str) -> bool {
    first == "localhost"
        || first.contains(['.', ':', '['])
        || first.chars().any(|c| c.is_ascii_uppercase())
}

fn is_host(text: &str) -> bool {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
        _ => (text, None),
    };
    let fine = |part: &str| {
        !part.is_empty()
            && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
            && !part.starts_with('-')
            && !part.ends_with('-')
    };
    let inner = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let named = match inner {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => host.split('.').all(fine),
    };
    named && port.is_none_or(|port| !port.starts_with('+') && port.parse::<u16>().is_ok())
}

/// Returns whether `part` consists of lowercase letters and digits, separated by `.`, `_`, `__` or any number of `-`.
fn is_component(part: &str) -> bool {
    let word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let separators = part.split(word).filter(|separator| !separator.is_empty());
    part.starts_with(word)
        && part.ends_with(word)
        && separators.into_iter().all(|separator| {
            matches!(separator, "." | "_" | "__") || separator.chars().all(|c| c == '-')
        })
}

fn is_tag(tag: &str) -> bool {
    let word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    (1..=128).contains(&tag.len())
        && tag.starts_with(word)
        && tag.chars().all(|c| word(c) || c == '.' || c == '-')
}

fn is_digest(digest: &str) -> bool {
    digest.split_once(':').is_some_and(|(algorithm, hex)| {
        let wanted = if algorithm == "sha256" { 64 } else { 32 };
        !algorithm.is_empty()
            && algorithm
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "+._-".contains(c))
            && hex.len() >= wanted
            && (algorithm != "sha256" || hex.len() == wanted)
            && hex.chars().all(|c| c.is_ascii_hexdigit())
    })
}

/// Returns the version numbers in the tags of two images of the same program. The registries may differ, and a suffix such as `-amd64` is
/// ignored. A tag without a patch number, such as `1.2`, counts as the newest patch release. Returns `None` if a tag is not a version.
pub fn versions(first: &str, second: &str) -> Option<([u32; 3], [u32; 3])> {
    fn parse(image: &str) -> Option<(&str, [u32; 3])> {
        let (program, tag) = image
            .split('@')
            .next()?
            .rsplit('/')
            .next()?
            .split_once(':')?;
        let version = tag.strip_prefix('v').unwrap_or(tag).split('-').next()?;
        let mut numbers = [u32::MAX; 3];
        for (number, part) in numbers.iter_mut().zip(version.split('.')) {
            *number = part.parse().ok()?;
        }
        version.contains('.').then_some((program, numbers))
    }
    let (first, second) = parse(first).zip(parse(second))?;
    (first.0 == second.0).then_some((first.1, second.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_those_that_runtimes_take() {
        let digest = format!("a@sha256:{}", "0a".repeat(32));
        for fine in [
            "name",
            "citacloud/kms_sm:v4.0.0",
            "localhost/a",
            "Registry.Example:5000/a/b__c--d:V1_x",
            "[::1]:5000/a:1",
            &digest,
        ] {
            assert_eq!(invalid_image_reference(fine), None, "{fine}");
        }
        for (wrong, why) in [
            (
                "https://r.example/a:1",
                "an image must not start with `https://`",
            ),
            ("r.example/Team/a:1", "`Team` must be lowercase"),
            ("r.example/a b", "`a b` must consist of"),
            ("r.example//a", "the name has an empty path component"),
            ("a:", "invalid tag ``"),
            ("a:-1", "invalid tag `-1`"),
            ("a@sha256:00", "invalid digest `sha256:00`"),
            ("r.example:+80/a", "invalid registry `r.example:+80`"),
            ("r.example:http/a", "invalid registry `r.example:http`"),
        ] {
            let said = invalid_image_reference(wrong).unwrap_or_default();
            assert!(said.starts_with(why), "{wrong}: {said}");
        }
    }

    #[test]
    fn a_prefix_makes_a_name_when_it_stands_before_one() {
        for fine in ["mirror.example/", "localhost:5000/hub/", "r.example/team-"] {
            assert_eq!(invalid_image_prefix(fine), None, "{fine}");
        }
        for (wrong, said) in [
            (
                "https://mirror.example",
                "an image must not start with `https://`; expected a prefix such as mirror.example/",
            ),
            (
                "mirror.example/hub",
                "the prefix must end with `/`; expected a prefix such as mirror.example/hub/",
            ),
            ("r example/", "expected a prefix such as mirror.example/"),
        ] {
            assert!(
                invalid_image_prefix(wrong)
                    .unwrap_or_default()
                    .ends_with(said),
                "{wrong}"
            );
        }
    }

    #[test]
    fn only_versions_of_one_program_are_compared() {
        let compare =
            |other| versions("maker/node:26.8.0", other).map(|(own, other)| own.cmp(&other));
        for newer in [
            "maker/node:26.11.2",
            "mirror:5000/node:v26.8.1-amd64@sha256:00",
            "node:26.8",
        ] {
            assert_eq!(compare(newer), Some(std::cmp::Ordering::Less), "{newer}");
        }
        for unrelated in [
            "maker/other:26.11.2",
            "maker/node:latest",
            "maker/node:1234",
            "mirror:5000/node",
        ] {
            assert_eq!(compare(unrelated), None, "{unrelated}");
        }
    }
}

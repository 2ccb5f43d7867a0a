//! Maps values in the spec to the flags that set them, so that errors name the user's flag instead of a key of chain.yaml.

use super::LoadedSpec;

impl LoadedSpec {
    /// Returns the flag that set the value at `pointer` or one of its ancestors.
    pub(crate) fn flag_at(&self, pointer: &str) -> Option<&str> {
        let mut rest = Some(pointer);
        while let Some(here) = rest.filter(|path| !path.is_empty()) {
            if let Some(flag) = self.flags.get(here) {
                return Some(flag);
            }
            rest = here.rsplit_once('/').map(|(above, _)| above);
        }
        // If the pointer refers to a whole role, return the flag that chose the role's plugin.
        let plugin = self.flags.get(&format!("{pointer}/plugin"));
        plugin.map(String::as_str)
    }

    /// Returns whether the value at `pointer` comes from this command's file or flags. All other values come from the stored spec, and
    /// an earlier command validated them.
    pub fn is_given(&self, pointer: &str) -> bool {
        self.path.is_some() || self.flag_at(pointer).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_of_the_flag_that_said_it_or_what_is_around_it() {
        let flag = |pointer: &str, flag: &str| (pointer.to_owned(), flag.to_owned());
        let loaded = LoadedSpec {
            flags: [
                flag("/spec/orgs", "--orgs"),
                flag("/spec/services/kms/plugin", "--kms"),
            ]
            .into(),
            ..LoadedSpec::default()
        };
        assert_eq!(loaded.flag_at("/spec/orgs/2/name"), Some("--orgs"));
        assert_eq!(loaded.flag_at("/spec/services/kms"), Some("--kms"));
        assert_eq!(loaded.flag_at("/spec/services/kms/options/a"), None);
        assert!(loaded.is_given("/spec/orgs") && !loaded.is_given("/spec/storage/size"));
        let error = loaded.refuse("/spec/orgs/0", "`x` is none", None);
        assert_eq!(error.to_string(), "--orgs: `x` is none");
    }
}

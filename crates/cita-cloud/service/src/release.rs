//! Releases v4.0.0 and v5.0.0, in which each service has a separate configuration file. Unlike v4.0.0, v5.0.0 verifies who signed a change
//! to the chain's settings.
//!
//! Both releases have the same services and almost the same files. So each plugin supports both, with one image per release.

use chain_plugin_sdk::descriptor::Image;
use chain_plugin_sdk::{CallContext, Topology};

use crate::RELEASE;

/// A CITA-Cloud release before 6.7.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Release {
    /// Release v4.0.0.
    #[default]
    V4,
    /// Release v5.0.0.
    V5,
}

impl Release {
    /// All releases before 6.7.
    pub const ALL: [Self; 2] = [Self::V4, Self::V5];

    /// Returns the name of the release, such as `v5.0.0`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::V4 => RELEASE,
            Self::V5 => "v5.0.0",
        }
    }

    /// Returns the release of a chain.
    #[must_use]
    pub fn of(topology: &Topology) -> Self {
        if topology.release == Self::V5.name() {
            Self::V5
        } else {
            Self::V4
        }
    }

    /// Returns the names of both releases, for the `series` field of a plugin descriptor. That field lists the releases that a plugin
    /// supports.
    #[must_use]
    pub fn series() -> Vec<String> {
        Self::ALL.map(|release| release.name().to_owned()).into()
    }
}

/// The default images of a service.
#[derive(Debug, Clone, Copy)]
pub struct Images {
    /// The name of the service's container.
    pub container: &'static str,
    /// The image for v4.0.0. The plugin descriptor declares this image under the container's name.
    pub v4: &'static str,
    /// The image for v5.0.0.
    pub v5: &'static str,
}

impl Images {
    /// Returns the images for the plugin descriptor.
    #[must_use]
    pub fn declared(&self) -> Vec<Image> {
        let image = |name: String, default: &str| Image {
            name,
            default: default.to_owned(),
        };
        vec![
            image(self.container.to_owned(), self.v4),
            image(self.own_name(), self.v5),
        ]
    }

    fn own_name(&self) -> String {
        format!("{}-{}", self.container, Release::V5.name())
    }

    /// Returns the image for `release`. An image that the user set applies to every release.
    #[must_use]
    pub fn chosen(&self, at: &CallContext<'_>, release: Release) -> String {
        let given = at.image(self.container);
        // If the user has set a custom image, use that image. An image is not custom if its name ends with the default image's name,
        // because a registry mirror only adds a prefix.
        if release == Release::V4 || !given.ends_with(self.v4) {
            return given;
        }
        at.image(&self.own_name())
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use serde_json::json;

    use super::*;

    #[test]
    fn each_release_has_its_own_image_and_the_users_is_for_both() {
        let images = Images {
            container: "controller",
            v4: "citacloud/controller_poc:v4.0.0",
            v5: "citacloud/controller:v5.0.0",
        };
        let host = TestHost::new();
        let chosen = |prefix: &str, own: Option<&str>, release: Release| {
            let mut given: Vec<(String, String)> = images
                .declared()
                .into_iter()
                .map(|image| (image.name, format!("{prefix}{}", image.default)))
                .collect();
            if let Some(own) = own {
                given[0].1 = own.to_owned();
            }
            let given: Vec<(&str, &str)> = given
                .iter()
                .map(|(name, image)| (name.as_str(), image.as_str()))
                .collect();
            let call = TestHost::call("node/node0", "controller", &json!({}), &given);
            images.chosen(&host.at(&call), release)
        };
        assert_eq!(chosen("", None, Release::V4), images.v4);
        assert_eq!(chosen("", None, Release::V5), images.v5);
        assert_eq!(
            chosen("mirror.example/", None, Release::V5),
            "mirror.example/citacloud/controller:v5.0.0"
        );
        for release in Release::ALL {
            assert_eq!(
                chosen("", Some("own/controller:1"), release),
                "own/controller:1"
            );
        }
    }
}

//! Maps Docker Hub references as Docker does. References to other registries stay unchanged.

/// The host that serves the registry API.
const API_HOST: &str = "registry-1.docker.io";
/// The names of Docker Hub in references.
const ALIASES: [&str; 2] = ["docker.io", "index.docker.io"];
/// The server name under which `docker login` stores the credentials.
const LOGIN_SERVER: &str = "https://index.docker.io/v1/";

/// Returns the host that serves the API of `registry`.
pub(crate) fn api_host(registry: &str) -> &str {
    if ALIASES.contains(&registry) {
        API_HOST
    } else {
        registry
    }
}

/// Returns the repository's name in the API. On Docker Hub, the default namespace is `library`.
pub(crate) fn api_repository(registry: &str, repository: &str) -> String {
    if ALIASES.contains(&registry) && !repository.contains('/') {
        format!("library/{repository}")
    } else {
        repository.to_owned()
    }
}

/// Returns the server name to pass to a credential helper.
pub(crate) fn login_server(registry: &str) -> &str {
    if api_host(registry) == API_HOST {
        LOGIN_SERVER
    } else {
        registry
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credential_helpers_get_the_server_name_that_docker_uses() {
        for registry in ["docker.io", "index.docker.io", "registry-1.docker.io"] {
            assert_eq!(login_server(registry), "https://index.docker.io/v1/");
        }
        assert_eq!(login_server("registry.example"), "registry.example");
    }
}

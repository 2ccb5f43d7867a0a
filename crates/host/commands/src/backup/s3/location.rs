//! Turns an `s3://` URL and the standard `AWS_*` variables into the settings of a client.

use std::collections::BTreeMap;
use std::time::Duration;

use chain_model::spec::schedule::split_s3_url;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::path::Path;
use object_store::{BackoffConfig, Certificate, ClientOptions, RetryConfig};

use super::S3Error;

/// The settings for the S3 client's built-in retries. The retry period is short, because retries also delay the error message for a
/// wrong endpoint.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(250),
        max_backoff: Duration::from_secs(3),
        base: 3.0,
    },
    max_retries: 100,
    retry_timeout: Duration::from_secs(20),
};

/// The location of an S3 object or folder, together with the client settings for its bucket.
pub(in crate::backup) struct Location {
    pub(super) settings: AmazonS3Builder,
    pub(super) key: Path,
}

impl Location {
    /// Like [`Self::from_env`], but refuses the URL of a bucket or a folder.
    pub fn object(url: &str) -> Result<Self, S3Error> {
        match split_s3_url(url) {
            Some((_, key)) if !key.is_empty() && !key.ends_with('/') => Self::from_env(url),
            _ => Err(S3Error::Url),
        }
    }

    pub(super) fn from_env(url: &str) -> Result<Self, S3Error> {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        Self::new(url, variables)
    }

    pub(super) fn new(
        url: &str,
        variables: impl Iterator<Item = (String, String)>,
    ) -> Result<Self, S3Error> {
        let (bucket, key) = split_s3_url(url).ok_or(S3Error::Url)?;
        let key = Path::parse(key).map_err(|_| S3Error::Url)?;
        // Install the process-wide crypto provider that the HTTP client needs. Ignore the error, which only means that a provider is
        // already installed.
        #[expect(deprecated, reason = "kube uses this provider too")]
        let _ = tokio_rustls::rustls::crypto::ring::default_provider().install_default();
        let settings = configure(variables)?.with_bucket_name(bucket);
        Ok(Self { settings, key })
    }
}

fn read_ca_bundle(path: &str) -> Result<Vec<Certificate>, S3Error> {
    let failed = |cause| S3Error::CaBundle(path.to_owned(), cause);
    let pem = std::fs::read(path).map_err(failed)?;
    match Certificate::from_pem_bundle(&pem) {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(failed(std::io::Error::other("expected PEM certificates"))),
    }
}

/// Configures a client from environment variables. Sends no request.
fn configure(
    variables: impl Iterator<Item = (String, String)>,
) -> Result<AmazonS3Builder, S3Error> {
    let variables: BTreeMap<_, _> = variables
        .filter(|(name, _)| name.starts_with("AWS_"))
        .collect();
    // The default of 30 seconds is too short to upload one part.
    let mut options = ClientOptions::new().with_timeout(Duration::from_mins(10));
    if let Some(path) = variables.get("AWS_CA_BUNDLE").map(|path| path.trim())
        && !path.is_empty()
    {
        for certificate in read_ca_bundle(path)? {
            options = options.with_root_certificate(certificate);
        }
    }
    let mut builder = AmazonS3Builder::new()
        .with_client_options(options)
        .with_retry(RETRIES)
        // Disable bulk deletion, because some servers do not support `DeleteObjects`.
        .with_disable_bulk_delete(true);
    let mut uses_instance_role = false;
    for (name, value) in variables {
        // Trim the value, because a Secret that was created from a file often ends with a newline.
        let value = value.trim();
        uses_instance_role |= name == "AWS_EC2_METADATA_DISABLED" && value == "false";
        let (Ok(key), false) = (name.to_ascii_lowercase().parse(), value.is_empty()) else {
            continue;
        };
        // Validate the value, because the client panics on values that are invalid in a URL or a header.
        let is_plain = value.bytes().all(|byte| byte.is_ascii_graphic());
        match key {
            Key::Endpoint | Key::S3Endpoint => {
                let is_http = value.starts_with("http://");
                let is_url = url::Url::parse(value).is_ok_and(|url| url.password().is_none());
                if !(is_plain && is_url && (is_http || value.starts_with("https://"))) {
                    return Err(S3Error::Endpoint);
                }
                if is_http {
                    builder = builder.with_allow_http(true);
                }
            }
            Key::AccessKeyId | Key::Token | Key::Region | Key::DefaultRegion if !is_plain => {
                return Err(S3Error::Characters(name));
            }
            _ => {}
        }
        builder = builder.with_config(key, value);
    }
    // Check that credentials are configured. Without them, the client would get credentials from the instance metadata service, and the pod
    // would use the cloud role of its Kubernetes node by accident.
    let has = |key| builder.get_config_value(&key).is_some();
    let has_credentials = (has(Key::AccessKeyId) && has(Key::SecretAccessKey))
        || (has(Key::WebIdentityTokenFile) && has(Key::RoleArn))
        || (has(Key::ContainerCredentialsFullUri) && has(Key::ContainerAuthorizationTokenFile))
        || has(Key::ContainerCredentialsRelativeUri);
    if !has_credentials && !uses_instance_role {
        return Err(S3Error::NoCredentials);
    }
    Ok(builder)
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;

    fn configured(variables: &str) -> Result<AmazonS3Builder, S3Error> {
        let pairs = variables.split(',').filter_map(|pair| pair.split_once('='));
        configure(pairs.map(|(name, value)| (format!("AWS_{name}"), value.to_owned())))
    }

    #[test]
    fn the_error_explains_how_to_use_a_profile() {
        let error = configured("PROFILE=work").err().unwrap();
        assert!(
            error
                .with_hints()
                .contains("aws configure export-credentials")
        );
    }

    #[test]
    fn incomplete_credentials_do_not_fall_back_to_the_instance_role() {
        for variables in [
            "",
            "ACCESS_KEY_ID=,SECRET_ACCESS_KEY=",
            "ROLE_ARN=a",
            "EC2_METADATA_DISABLED=true",
        ] {
            assert!(
                matches!(configured(variables), Err(S3Error::NoCredentials)),
                "{variables}"
            );
        }
        assert!(configured("ROLE_ARN=a,WEB_IDENTITY_TOKEN_FILE=b").is_ok());
    }

    #[test]
    fn values_are_trimmed_and_checked() {
        let builder = configured("ACCESS_KEY_ID=a\n,SECRET_ACCESS_KEY=b").unwrap();
        assert_eq!(builder.get_config_value(&Key::AccessKeyId).unwrap(), "a");
        assert!(matches!(
            configured("ACCESS_KEY_ID=a\nb"),
            Err(S3Error::Characters(_))
        ));
        assert!(matches!(
            configured("ENDPOINT_URL=host:9000"),
            Err(S3Error::Endpoint)
        ));
    }
}

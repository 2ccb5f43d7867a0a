use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::*;

const SERVER: &str = "server: 'https://127.0.0.1:1'";

/// Loads a test kubeconfig that has one cluster and one user, with the given fields. The kubeconfig's folder also has a file named `token`.
fn load(cluster: &str, user: &str) -> Result<(Config, Option<TokenFile>), ClusterError> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config");
    std::fs::write(folder.path().join("token"), "from-file\n").unwrap();
    let text = format!(
        "current-context: ''
preferences: null
contexts: [{{name: a, context: {{cluster: c, user: u, extensions: [{{name: e}}]}}}}, {{name: b, context: {{}}}}]
clusters: [{{name: c, cluster: {{{cluster}}}}}]
users: [{{name: u, user: {{{user}}}}}]
"
    );
    std::fs::write(&path, text).unwrap();
    let kubeconfig = read_kubeconfig_file(&path).unwrap();
    assert_eq!(kubeconfig.current_context, None);
    let context = kubeconfig.contexts[0].context.as_ref().unwrap();
    let (mut config, _) = resolve(&kubeconfig, context, &ConnectFlags::default())?;
    let token_file = select_credentials(&mut config.auth_info)?;
    Ok((config, token_file))
}

fn refusal(cluster: &str, user: &str) -> String {
    load(cluster, user).err().unwrap().to_string()
}

#[test]
fn empty_fields_count_as_missing() {
    let cluster = format!("{SERVER}, certificate-authority: '', tls-server-name: ''");
    let user = "token: '', tokenFile: '', as: '', client-certificate-data: '', client-key: '', exec: \
                {command: login, interactiveMode: '', provideClusterInfo: null, args: [''], env: [{name: A}]}";
    let (config, token_file) = load(&cluster, user).unwrap();
    assert!(config.root_cert.is_none() && config.tls_server_name.is_none() && token_file.is_none());
    let expected = json!({"exec": {
        "command": "login", "provideClusterInfo": false, "args": [""], "env": [{"name": "A", "value": ""}],
    }});
    assert_eq!(json!(config.auth_info), expected);
}

#[test]
fn a_ca_bundle_may_be_wrapped_and_contain_invalid_certificates() {
    let certificate = rcgen::generate_simple_self_signed(["a".to_owned()]).unwrap();
    let der = certificate.cert.der().to_vec();
    let block = |der: &[u8]| {
        let digits = BASE64.encode(der);
        format!("-----BEGIN CERTIFICATE-----\n{digits}\n-----END CERTIFICATE-----\n")
    };
    let cluster = |bundle: String| {
        let mut data = BASE64.encode(bundle);
        data.insert_str(30, "\\r\\n");
        format!("{SERVER}, certificate-authority-data: \"{data}\\n\"")
    };
    let (config, _) = load(&cluster(block(b"invalid") + &block(&der)), "").unwrap();
    assert_eq!(config.root_cert, Some(vec![der]));
    assert!(refusal(&cluster(block(b"invalid")), "").ends_with("expected PEM"));
}

#[test]
fn a_server_without_a_scheme_gets_credentials_only_over_tls() {
    let url = |cluster, user| load(cluster, user).unwrap().0.cluster_url.to_string();
    assert_eq!(url("server: 'a:6443'", "token: t"), "https://a:6443/");
    assert_eq!(url("server: 'a:8001'", ""), "http://a:8001/");
    assert_eq!(
        url("server: b, server: a, insecure-skip-tls-verify: true", ""),
        "https://a/"
    );
    for server in ["/api", "ftp://a", "https://", "a b", "*", "https://:1"] {
        let error = refusal(&format!("server: '{server}'"), "");
        assert!(error.contains("expected a URL"), "{server}: {error}");
    }
}

#[test]
fn credentials_have_the_precedence_of_client_go() {
    let (config, file) = load(SERVER, "token: old, tokenFile: token, exec: {command: x}").unwrap();
    assert_eq!(file.unwrap().header(Instant::now()), "Bearer from-file");
    assert_eq!(json!(config.auth_info), json!({}));
    for (user, expected) in [
        ("token: \"t\\n\", tokenFile: none", json!({"token": "t"})),
        ("token: t, client-key: unused", json!({"token": "t"})),
        ("username: u", json!({"username": "u", "password": ""})),
    ] {
        assert_eq!(json!(load(SERVER, user).unwrap().0.auth_info), expected);
    }
    assert!(refusal(SERVER, "tokenFile: none").starts_with("cannot read the token file"));
    let error = refusal(SERVER, "token: \"very\\nsecret\"");
    assert!(error.contains("line break") && !error.contains("secret"));
}

#[test]
fn a_syntax_error_does_not_quote_credentials() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config");
    std::fs::write(&path, "users:\n- user:\n    token: hush\n   bad: [\n").unwrap();
    let error = read_kubeconfig_file(&path).unwrap_err().to_string();
    assert!(error.contains("line 4") && !error.contains("hush"));
}

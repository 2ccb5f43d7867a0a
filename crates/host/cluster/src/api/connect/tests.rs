use super::*;

#[test]
fn durations_are_those_of_kubectl() {
    let parsed = |text| parse_timeout(text).ok().flatten().map(|d| d.as_millis());
    assert_eq!(parsed("0"), None);
    assert_eq!(parsed("5"), Some(5_000));
    assert_eq!(parsed("1m30s"), Some(90_000));
    assert_eq!(parsed("250ms"), Some(250));
    assert_eq!(parsed("1.5s"), Some(1_500));
    assert!(parse_timeout("soon").is_err());
    assert!(parse_timeout("3x").is_err());
}

#[test]
fn a_token_is_never_shown() {
    let flags = ConnectFlags {
        token: Some(Token("very-secret".into())),
        ..ConnectFlags::default()
    };
    assert!(!format!("{flags:?}").contains("very-secret"));
}

#[test]
fn the_namespace_needs_no_server() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config");
    std::fs::write(
        &path,
        "apiVersion: v1\nkind: Config\ncurrent-context: a\ncontexts:\n- name: a\n  context: {cluster: c, user: u, namespace: team}\n",
    )
    .unwrap();
    let mut flags = ConnectFlags {
        kubeconfig: Some(path),
        ..ConnectFlags::default()
    };
    assert_eq!(namespace_of(&flags).unwrap(), "team");
    flags.context = Some("b".into());
    let error = namespace_of(&flags).unwrap_err().to_string();
    assert!(
        error.contains("\"b\"") && error.ends_with("available: a"),
        "{error}"
    );
    flags.namespace = Some("mine".into());
    assert_eq!(namespace_of(&flags).unwrap(), "mine");
}

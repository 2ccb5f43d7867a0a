//! Tests that the most likely failures of a first chain produce helpful errors.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_pvc_without_its_driver_is_named_by_every_command() {
    let admin = plane().namespace("driver").await;
    let tool = Tool::new(&admin.namespace);
    let kind = admin
        .kind_of("storage.k8s.io/v1", "StorageClass")
        .await
        .unwrap();
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": admin.namespace},
        "provisioner": "absent.example", "volumeBindingMode": "WaitForFirstConsumer",
    });
    admin.create(&kind, "", &class).await.unwrap();
    let create = format!(
        "create demo --stack evm --nodes 1 --storage-class {} --wait --timeout 20s",
        admin.namespace
    );
    for line in [&create, "status demo", "doctor demo", "logs node0"] {
        let output = tool.output(line);
        let printed = text(&[output.stdout, output.stderr].concat());
        printed.assert_contains("PVC demo-node0-data has no volume");
        printed.assert_contains("absent.example");
    }
    tool.fails("logs node0", 1).assert_contains("add -f");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hint_for_a_chain_that_does_not_fit_leads_to_a_running_chain() {
    plane::with_own_plane("small", async |plane| {
        let admin = plane.namespace("small").await;
        let tool = Tool::new(&admin.namespace);
        let run = |line: &str| {
            let output = launcher::command(tool.path(""))
                .args(line.split_whitespace())
                .current_dir(tool.path(""))
                .env("KUBECONFIG", &plane.kubeconfig)
                .output()
                .unwrap();
            (output.status.success(), text(&output.stderr))
        };
        let resources = json!({"requests": {"memory": "1000Gi"}, "limits": {"memory": "1000Gi"}});
        let file =
            json!({"spec": {"stack": "evm", "services": {"client": {"resources": resources}}}});
        std::fs::write(tool.path("chain.yaml"), file.to_string()).unwrap();
        let (is_ready, printed) = run(&format!(
            "create demo -f chain.yaml --nodes=4 --wait --timeout 20s -n {}",
            admin.namespace
        ));
        assert!(!is_ready, "{printed}");
        printed.assert_contains("warning: the chain requests 4000.");
        let (_, after_timeout) = printed.split_once("the new chain does not fit").unwrap();
        let (_, commands) = after_timeout.split_once("run `kubectl chain ").unwrap();
        let (purge, create) = commands.split_once("`, and then: kubectl chain ").unwrap();
        let create = create.lines().next().unwrap();
        create.assert_contains("--nodes 3");
        for line in [&format!("{purge} --yes"), &create.replace("20s", "2m")] {
            let (is_done, printed) = run(line);
            assert!(is_done, "{line}\n{printed}");
        }
    })
    .await;
}

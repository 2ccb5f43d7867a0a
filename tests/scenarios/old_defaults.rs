//! Tests that the chains of earlier releases close, and that no command opens them again silently.

use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, kubectl_output};
use super::world::World;

#[test]
fn a_closed_chain_survives_a_rollback_and_a_restore_names_what_it_opens() {
    let mut world = World::new(Chain::find("c67-3021653"));
    let services = || {
        let arguments = "get services -n default -l chain.dev/chain=c67";
        String::from_utf8(kubectl_output(arguments, String::new())).unwrap()
    };
    services().assert_contains("NodePort");
    let asked = world.user.output("apply c67").2;
    asked.assert_contains("spec.options.publishExecutor is true");
    let doctor = world.run("doctor --no-probe");
    assert_eq!(doctor.code, Some(1));
    let doctor = doctor.output;
    doctor.assert_contains("apply c67 --old-defaults=close");

    world.succeed("apply --old-defaults keep --wait").unwrap();
    world.succeed("backup").unwrap();
    assert_eq!(world.user.output("apply c67").0, Some(0));
    services().assert_contains("NodePort");

    world.succeed("apply --old-defaults close --wait").unwrap();
    services().assert_lacks("NodePort");
    world.succeed("doctor").unwrap();
    let rollback = world.succeed("rollback 1").unwrap().output;
    rollback.assert_contains("spec.options.clientsFrom keeps its closed value");
    services().assert_lacks("NodePort");
    let exposed = "apply c67 --expose-type NodePort --dry-run -o yaml";
    let objects = world.user.output(exposed).1;
    let published = objects.matches("\n  type: NodePort").count();
    assert_eq!(published, 1, "only the RPC, and no executor");

    world.succeed("delete --purge").unwrap();
    let restore = world.succeed("restore").unwrap().output;
    restore.assert_contains("spec.options.publishExecutor is true");
}

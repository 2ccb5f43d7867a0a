//! Tests that a vote which fails or is interrupted cannot take effect later.

use chain_rehearsal::TextAssertions as _;
use rustix::process::Signal;

use super::chains::Chain;
use super::process::Process;
use super::wait_until;
use super::world::World;

#[test]
fn a_vote_is_withdrawn_after_a_timeout_an_interrupt_and_a_kill() {
    let mut world = World::new(Chain::find("besu"));
    let network = world.network();
    let pending = || {
        network
            .lock()
            .unwrap()
            .voters
            .pending
            .values()
            .flatten()
            .count()
    };
    network.lock().unwrap().ignores_votes = true;

    let failed = world.run("run remove-validator node3 timeout=3");
    assert_eq!((failed.code, pending()), (Some(1), 0), "{}", failed.output);
    failed.output.assert_contains("your votes are withdrawn");
    for signal in [Signal::INT, Signal::KILL] {
        let vote = Process::start(&world, "run remove-validator node3", &[]);
        wait_until("all validators have voted", || pending() == 4);
        vote.signal(signal);
        assert!(!world.finish(vote).succeeded());
        if signal == Signal::KILL {
            assert_eq!(pending(), 4);
            world.succeed("doctor --fix --force-unlock").unwrap();
        }
        assert_eq!(pending(), 0);
    }
    network.lock().unwrap().ignores_votes = false;
    world.expect("heal", &[]);
    assert_eq!(network.lock().unwrap().voters.members.len(), 4);
}

package real

import (
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

// partyStepKinds lists the steps of a network with several parties. The argument is the party that acts.
func partyStepKinds(n network) []stepKind {
	partners := slices.Sorted(maps.Keys(n.partnerNodes))
	all := append([]string{"alpha"}, partners...)
	own := []stepKind{{(*soak).stopTwoParties, "stop-two", 1, 0, partners}, {(*soak).drainTwoParties, "drain-two", 1, 0, nil}}
	if n.protocol == "fabric" {
		own = []stepKind{{onPartyNode(func(s *soak, node string) { s.attempt("rotate", node, timeoutFlag()) }), "rotate", 2, 8 * time.Second, all}}
	}
	return append(own, []stepKind{
		{onPartyNode(func(s *soak, node string) { s.complete("restart", node, timeoutFlag()) }), "restart", 2, 8 * time.Second, all},
		{onPartyNode(func(s *soak, _ string) { s.undo = nil; s.rollBack() }), "rollback", 3, time.Second, all},
		{onPartyNode(func(s *soak, _ string) { s.backUpParty() }), "backup", 2, 8 * time.Second, all},
		{onPartyNode(func(s *soak, _ string) { s.restoreParty() }), "restore", 1, 8 * time.Second, partners},
		{onPartyNode(func(s *soak, node string) { s.loseVolumes(node) }), "lose-volume", 1, 0, all},
		{onPartyNode(func(s *soak, node string) { s.kubectl("delete", "pod", s.pod(node).Name) }), "lose-pod", 2, 0, all},
		{func(s *soak) { s.damaged = false; s.shareBundle(s.party(s.step.argument)) }, "bundle", 2, 0, all},
	}...)
}

// as runs commands with the credentials of one party.
func (s *soak) as(party *run, commands func()) {
	alpha := s.run
	defer func() { s.run = alpha }()
	s.run = party
	commands()
}

// onPartyNode runs a step for the party in its argument, with that party's first node.
func onPartyNode(step func(s *soak, node string)) func(*soak) {
	return func(s *soak) { s.as(s.party(s.step.argument), func() { step(s, s.nodes()[0]) }) }
}

func (s *soak) beginWithParties() {
	createParties(s.run)
	if s.isFabric() {
		s.fabric().BlockCache = map[string][]client.Block{}
	}
	addon, err := filepath.Abs("soak-addon")
	s.check(err)
	for _, party := range s.parties() {
		party.must("plugin", "install", addon, "-y")
		if fabric, ok := party.ledger.(*client.Fabric); ok {
			fabric.BlockCache = s.fabric().BlockCache
		}
	}
	s.checkParties()
}

// checkParties lets each party follow its own remedies, starting with the party that has acted. No party may fork or lose a transaction.
func (s *soak) checkParties() {
	parties := s.parties()
	actor := max(0, slices.IndexFunc(parties, func(party *run) bool { return party.partyName == s.step.argument }))
	parties = slices.Concat(parties[actor:], parties[:actor])
	if s.damaged {
		s.as(parties[0], s.heal)
	}
	// Each `doctor` waits for a block, so they run together.
	diagnoses := tryConcurrently(parties, slices.Repeat([][]string{{"doctor", chainName}}, len(parties))...)
	for index, party := range parties {
		if !strings.Contains(diagnoses[index].output, "no problems found") {
			s.as(party, s.heal)
		} else if err := s.traffic.AwaitCommit(s.pauseLimit() + reconnectAllowance); err != nil {
			s.check(fmt.Errorf("`doctor` reports no problem, but %w", err))
		}
		if fabric, ok := party.ledger.(*client.Fabric); ok {
			s.check(fabric.Reload(interrupted))
		}
		party.verifyBlocks()
	}
}

func (s *soak) backUpParty() (archive string) {
	archive = filepath.Join(s.t.TempDir(), "backup.age")
	s.complete("backup", chainName, "-o", archive, "-r", agePublicKey, timeoutFlag())
	return archive
}

// restoreParty loses no transaction, because the other parties keep the ledger.
func (s *soak) restoreParty() {
	archive, key := s.backUpParty(), filepath.Join(s.t.TempDir(), "key")
	s.check(os.WriteFile(key, []byte(agePrivateKey), 0o600))
	s.heal()
	purge := []string{"delete", chainName, "--purge", "-y", timeoutFlag()}
	if s.isFabric() {
		// Every transaction needs this party's endorsement.
		purge = append(purge, "--allow-quorum-loss")
	}
	s.must(purge...)
	s.awaitStopped(s.nodes()...)
	s.forgetBlocks(s.nodes()...)
	if args := []string{"restore", archive, "-i", key, "--wait", timeoutFlag()}; !s.attempt(args...) {
		s.succeedOrRefuse(s.try(args...))
	}
}

// stopTwoParties stops a partner's validator. No other party may then stop a validator.
func (s *soak) stopTwoParties() {
	first := s.party(s.step.argument)
	first.must("stop", "node0", "--wait", timeoutFlag())
	for _, party := range s.parties() {
		if party.chain != first.chain {
			party.expectFailure(party.try("stop", "node0"), "another party's validator is down", first.partyName)
		}
	}
	s.awaitCommit()
	first.must("start", "node0", "--wait", timeoutFlag())
}

// drainTwoParties lets two partners drain at once. With `stop`, one of them is refused. Budgets cannot refuse their evictions, so the
// network must resume afterward.
func (s *soak) drainTwoParties() {
	partners := s.parties()[1:]
	stop := []string{"stop", "node0", "--wait", timeoutFlag()}
	if outcomes := tryConcurrently(partners, stop, stop); s.succeedOrRefuse(outcomes[0]) == s.succeedOrRefuse(outcomes[1]) {
		s.errorf("exactly one party may stop its validator: %v", outcomes)
	}
	s.awaitCommit()
	for _, party := range partners {
		party.must("start", "node0", "--wait", timeoutFlag())
	}
	start, pods := time.Now(), []client.Pod{partners[0].pod("node0"), partners[1].pod("node0")}
	for index, party := range partners {
		s.await(func() error { return party.evict(pods[index]).err })
	}
	for index, party := range partners {
		party.awaitNewPod(pods[index])
	}
	s.awaitCommit()
	log.Printf("two evictions paused the network for %s", s.traffic.Summarize(start, time.Now()).LongestPause)
}

// evict does what `kubectl drain` does to one pod, as the administrator of the cluster.
func (r *run) evict(pod client.Pod) outcome {
	admin := &client.Cluster{Kubeconfig: r.admin, Namespace: r.cluster.Namespace}
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", admin.Namespace, pod.Name)
	command := admin.Command(interrupted, "kubectl", "create", "--raw", path, "-f", "-")
	command.Stdin = strings.NewReader(fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod.Name))
	return execute(command)
}

package real

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"chain.dev/real/client"
)

// partyStepKinds lists the steps of a network with several parties. The argument is the party that acts.
func partyStepKinds(n network) []stepKind {
	partners := slices.Sorted(maps.Keys(n.partnerNodes))
	all := append([]string{"alpha"}, partners...)
	own := stepKind{(*soak).stopTwoParties, "stop-two", 2, 0, partners}
	if n.protocol == "fabric" {
		own = stepKind{onPartyNode(func(s *soak, node string) { s.attempt("rotate", node, timeoutFlag()) }), "rotate", 2, 8 * time.Second, all}
	}
	return []stepKind{
		own,
		{onPartyNode(func(s *soak, node string) { s.complete("restart", node, timeoutFlag()) }), "restart", 2, 8 * time.Second, all},
		{onPartyNode(func(s *soak, _ string) { s.undo = nil; s.rollBack() }), "rollback", 3, time.Second, all},
		{onPartyNode(func(s *soak, _ string) { s.backUpParty() }), "backup", 2, 8 * time.Second, all},
		{onPartyNode(func(s *soak, _ string) { s.restoreParty() }), "restore", 1, 8 * time.Second, partners},
		{onPartyNode(func(s *soak, node string) { s.loseVolumes(node) }), "lose-volume", 1, 0, all},
		{onPartyNode(func(s *soak, node string) { s.kubectl("delete", "pod", s.pod(node).Name) }), "lose-pod", 2, 0, all},
		{func(s *soak) { s.shareBundle(s.party(s.step.argument)) }, "bundle", 2, 0, all},
	}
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
	for _, party := range slices.Concat(parties[actor:], parties[:actor]) {
		s.as(party, s.heal)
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

package real

import (
	"errors"
	"slices"
	"strings"

	"chain.dev/real/client"
)

// fabric-ledger is the smallest Fabric network. Its scenarios change what both the spec and the ledger record.
func init() {
	n := fabric("2.5", "2.5.16")
	n.name, n.voters, n.others = "fabric-ledger", 1, n.others[:1]
	n.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["orgs"], spec["peers"], spec["orderers"] = 1, 1, 1
		return spec
	}
	n.scenarios = []scenario{
		{name: "rollback-organization", steps: rollBackOrganization},
		{name: "leftover-organization", steps: removeLeftoverOrganization},
		{name: "remove-entries", steps: removeEntries},
		{name: "replace-orderers", steps: replaceOrderers},
	}
	registerNetwork(n)
}

// change runs a command on the chain, waits for its result, and expects a text in its output.
func (r *run) change(expected, command string, args ...string) {
	r.t.Helper()
	o := r.try(slices.Concat([]string{command, chainName, "--wait", timeoutFlag()}, args)...)
	r.succeed(o)
	if !strings.Contains(o.output, expected) {
		r.errorf("`%s` does not print `%s`", o.command, expected)
	}
}

// editedFile writes a variant of chain.yaml and returns its path.
func (r *run) editedFile(edit func(spec, chaincode object)) string {
	original := r.spec
	defer func() { r.spec = original }()
	r.spec = func(s settings) object {
		spec := original(s)
		edit(spec, spec["chaincodes"].([]object)[0])
		return spec
	}
	return r.file(r.settings)
}

func rollBackOrganization(r *run) {
	const plan = "plan: remove organization org2 from channel " + client.FabricChannel
	r.change("", "apply", "--orgs", "2")
	r.change(plan, "apply", "-f", r.editedFile(func(spec, _ object) {
		spec["orgs"], spec["channels"] = 2, []object{{"name": client.FabricChannel, "orgs": []string{"org1"}}}
	}))
	r.awaitCommit()
	r.change("", "rollback")
	r.awaitCommit()
	r.change(plan, "rollback", "1")
	r.must("test", chainName)
}

// removeLeftoverOrganization forces a rollback while the ledger cannot change, which halts the network.
func removeLeftoverOrganization(r *run) {
	r.change("", "apply", "--orgs", "2")
	r.awaitCommit()
	r.must("stop", chainName, "--all", "--wait")
	r.expectFailure(r.try("rollback", chainName), "the chain is stopped", "kubectl chain start")
	r.must("rollback", chainName, "--allow-quorum-loss")
	r.must("start", chainName, "--all")
	const situation, remedy = "a member of the channel has no peers", "run channel-remove-org"
	r.await(func() error {
		if o := r.doctor(); !strings.Contains(o.output, "lack its endorsement") {
			return errors.New(o.String())
		}
		return nil
	})
	r.expectUnhealthy(situation, remedy)
	r.expectFailure(r.try("test", chainName, "--timeout=20s"), situation, remedy)
	r.followDoctor()
	r.must("test", chainName)
}

// removeEntries removes a chaincode, a user, a channel and a collection from the spec.
func removeEntries(r *run) {
	r.change("plan: disable chaincode", "apply", "-f", r.editedFile(func(spec, _ object) { spec["chaincodes"] = []object{} }))
	r.change("", "rollback")
	r.awaitCommit()

	r.change("", "apply", "--users", "2")
	r.expectFailure(r.try("rollback", chainName), "the user is not revoked", "run identity-revoke User2@org1")
	r.must("run", "identity-revoke", "User2@org1", "--chain", chainName)
	r.change("", "rollback")

	r.change("", "apply", "-f", r.editedFile(func(_, chaincode object) {
		chaincode["collections"] = []object{{"name": "secret", "policy": "OR('Org1MSP.member')"}}
	}))
	r.expectFailure(r.try("rollback", chainName), "the collection is committed", "Fabric cannot undo this")

	r.must("run", "channel-create", "name=trade", "--chain", chainName)
	r.change("Fabric cannot delete channel trade", "rollback")
	r.followDoctor()
	r.must("run", "channel-join", "trade", "--chain", chainName)
}

// replaceOrderers replaces the only orderer twice, so that two past configurations have no running orderer.
func replaceOrderers(r *run) {
	for index := range 2 {
		r.must("run", "orderer-add", "--chain", chainName)
		removal := r.try("run", "orderer-remove", r.voter(index), "--chain", chainName)
		r.succeed(removal)
		if strings.Contains(removal.output, "cannot read") {
			r.errorf("`%s` did not record the former addresses", removal.command)
		}
		r.awaitCommit()
	}
	r.voters, r.others = 0, []string{r.voter(2), "peer0.org1", "peer1.org1"}
	r.must("run", "cert-renew", "orderer", "--chain", chainName)
	r.change("", "apply", "--peers", "2")
	r.verify()
	loseVolume("peer1.org1", "", needsRepair)(r)
}

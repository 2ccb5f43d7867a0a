package real

import (
	"cmp"
	"os"
)

// oldBinary is an earlier release of kubectl-chain.
var oldBinary = os.Getenv("CHAIN_TEST_OLD_BINARY")

func init() {
	if oldBinary == "" {
		return
	}
	upgrade := scenario{name: "upgrade-parties", create: createOldParties, steps: upgradePartyByParty, seamless: true}
	registerNetwork(twoValidatorParties("besu", "upgrade-besu", upgrade))
	registerNetwork(twoValidatorParties("goquorum-qbft", "upgrade-goquorum", upgrade))
	registerNetwork(fabricParties("upgrade-fabric", 3, 2, upgrade))
}

// twoValidatorParties has three QBFT validators at alpha, and one at beta.
func twoValidatorParties(base, name string, scenarios ...scenario) network {
	n := variant(base, name, func(spec object) { spec["nodes"], spec["expose"] = 3, object{"type": "NodePort"} })
	n.voters, n.partnerNodes = 3, map[string][]string{"beta": {"node0"}}
	n.prepare, n.scenarios = func(r *run) { r.becomeParty("alpha") }, scenarios
	return n
}

// withOldBinary runs commands with the earlier release, if one is set.
func withOldBinary(commands func()) {
	tested := binary
	defer func() { binary = tested }()
	binary = cmp.Or(oldBinary, tested)
	commands()
}

func createOldParties(r *run) { withOldBinary(func() { createParties(r) }) }

// upgradePartyByParty follows the upgrade guide. In between, the parties exchange bundles of different releases.
func upgradePartyByParty(r *run) {
	beta := r.party("beta")
	r.upgradeTool()

	fromAlpha, fromBeta := r.exportBundle(), ""
	withOldBinary(func() {
		beta.must("join", "-f", fromAlpha, timeoutFlag())
		beta.awaitHealthy()
		beta.must("test", chainName, timeoutFlag())
		fromBeta = beta.exportBundle()
	})
	r.must("join", "-f", fromBeta, timeoutFlag())
	r.awaitHealthy()

	beta.upgradeTool()
	r.shareBundle(beta)
}

// upgradeTool applies and closes a chain of the earlier release, and checks that no change remains.
func (r *run) upgradeTool() {
	r.must("apply", chainName, "--old-defaults=close", "--wait", timeoutFlag())
	r.must("diff", chainName)
	r.awaitHealthy()
}

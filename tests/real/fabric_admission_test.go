package real

import (
	"context"
	"fmt"
	"strings"

	"chain.dev/real/client"
)

func init() {
	registerNetwork(fabricParties("fabric-two-companies", 1, 2,
		scenario{name: "admit", steps: admitAndInvoke, seamless: true},
		scenario{name: "upgrade-chaincode", create: createParties, steps: upgradeAcrossParties, seamless: true},
		scenario{name: "revoke-own-key", create: createParties, steps: revokeWithoutOrderers, seamless: true},
		scenario{name: "rotate-own-peer", create: createParties, seamless: true, steps: func(r *run) {
			r.party("beta").must("rotate", "peer0.org3", timeoutFlag())
		}},
	))
}

// expectOutput runs a command that must succeed and print a text.
func (r *run) expectOutput(text string, args ...string) {
	if output := r.stdout(binary, args...); !strings.Contains(output, text) {
		r.errorf("%v does not print %q:\n%s", args, text, output)
	}
}

func admitAndInvoke(r *run) {
	admitToFabric(r)
	if output := r.stdout(binary, "status"); strings.Contains(output, "waiting for") {
		r.errorf("the admission is incomplete:\n%s", output)
	}
	r.party("beta").expectOutput("is committed", "run", "chaincode-invoke", client.FabricChaincode, "call=put order1 paid", "orgs=org3,org1")
	r.awaitCommit()
	r.expectOutput("paid", "run", "chaincode-query", client.FabricChaincode, "call=get order1")
}

func upgradeAcrossParties(r *run) {
	upgrade := []string{"run", "chaincode-upgrade", client.FabricChaincode, "version=2.0", "image=" + image("chain-test/chaincode:2.0"), "gateway=true"}
	r.must(upgrade...)
	r.expectOutput("waiting for Org3MSP", "status")
	r.party("beta").expectOutput("2.0 is committed", upgrade...)
	r.must("run", "bring-up")
	r.settings.secondChaincode = true
	r.awaitCommit()
	for _, party := range r.parties() {
		party.expectOutput("2.0", "run", "chaincode-query", client.FabricChaincode, "call=version")
	}
}

// revokeWithoutOrderers checks that the channel rejects beta's old keys, although alpha runs no command.
func revokeWithoutOrderers(r *run) {
	beta := r.party("beta")
	beta.must("run", "identity-issue", "org=org3", "name=Leaked")
	for _, command := range [][]string{{"run", "identity-revoke", "Leaked@org3"}, {"rotate", timeoutFlag(), "Admin@org3"}} {
		user := command[len(command)-1]
		old, err := client.OpenFabricAs(beta.cluster, "user/"+user, "Org3MSP")
		r.check(err)
		query := func(ctx context.Context, pod client.Pod) error {
			_, err := old.Query(ctx, pod, "version")
			return err
		}
		beta.ask("peer0.org3", query)
		beta.must(command...)
		beta.ask("peer0.org3", func(ctx context.Context, pod client.Pod) error {
			if err := query(ctx, pod); err == nil || !strings.Contains(err.Error(), "access denied") {
				return fmt.Errorf("the old key of %s is not denied: %v", user, err)
			}
			return nil
		})
	}
}

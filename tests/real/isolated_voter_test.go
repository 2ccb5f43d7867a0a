package real

import "fmt"

// isolationPolicy leaves a node only DNS and the RPC port of its proxy.
const isolationPolicy = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: isolation}
spec:
  podSelector: {matchLabels: {chain.dev/node: %s}}
  policyTypes: [Ingress, Egress]
  ingress: [{ports: [{port: 8545}]}]
  egress: [{ports: [{port: 53, protocol: UDP}]}]
`

func init() {
	register(scenario{name: "isolated-voter", steps: stopBesideIsolatedVoter, initial: &settings{}}, "besu", "goquorum-qbft")
}

// stopBesideIsolatedVoter checks that a validator with a ready pod and without peers does not count toward the quorum.
func stopBesideIsolatedVoter(r *run) {
	r.discardChainAfterwards()
	isolated, other := r.voter(2), r.voter(1)
	// The chain's own policy would still admit the peers.
	r.must("apply", chainName, "--network-policy=false", "--wait", timeoutFlag())
	r.kubectl("apply", "-f", r.writeFile(fmt.Sprintf(isolationPolicy, isolated)))
	// Open connections survive a new policy.
	pod := r.pod(isolated)
	r.kubectl("delete", "pod", pod.Name)
	r.awaitNewPod(pod)
	r.kubectl("wait", "pod", pod.Name, "--for=condition=Ready", timeoutFlag())

	reason := isolated + " is down (no peers)"
	for _, verb := range []string{"stop", "restart"} {
		r.expectFailure(r.try(verb, other, "--chain", chainName), isolated+" has no peers", reason)
	}
	var status struct{ FaultTolerance struct{ Voters int } }
	r.decode(&status, binary, "status", chainName)
	if status.FaultTolerance.Voters != 0 {
		r.errorf("`status` reports %d spare voters although %s has no peers", status.FaultTolerance.Voters, isolated)
	}
	r.awaitCommit()

	r.must("stop", isolated, "--chain", chainName, "--wait", timeoutFlag())
	r.awaitCommit()
	r.kubectl("delete", "networkpolicy", "isolation")
	r.must("start", isolated, "--chain", chainName, "--wait", timeoutFlag())
}

package real

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"time"

	"chain.dev/real/client"
)

// Each party has one validator behind a load balancer.

const externalService = chainName + "-node0-outside"

func init() {
	newAddress := scenario{name: "new-address", create: createBehindLoadBalancers, steps: joinNewAddress}
	registerNetwork(behindLoadBalancers("goquorum-qbft", "goquorum-addresses", []string{"beta"}, newAddress))
	registerNetwork(behindLoadBalancers("besu", "besu-addresses", []string{"beta", "gamma"},
		scenario{name: "full-mesh", create: createBehindLoadBalancers, steps: stopFounder},
		newAddress,
		scenario{name: "host-name", create: createBehindLoadBalancers, steps: followHostName},
		scenario{name: "remove-party", create: createBehindLoadBalancers, steps: removeGammaAndRestart},
	))
}

func behindLoadBalancers(base, name string, partners []string, scenarios ...scenario) network {
	n := variant(base, name, func(spec object) {
		spec["nodes"], spec["expose"], spec["options"] = 1, object{"type": "LoadBalancer"}, object{"exposePeersOnly": true}
	})
	n.voters, n.partnerNodes = 1, map[string][]string{}
	for _, partner := range partners {
		n.partnerNodes[partner] = []string{"node0"}
	}
	n.prepare, n.scenarios = func(r *run) { r.becomeParty("alpha") }, scenarios
	return n
}

// createBehindLoadBalancers lets the partners exchange bundles only after their nodes have started. Beta admits only known nodes.
func createBehindLoadBalancers(r *run) {
	r.create()
	r.loadBalancer(externalService)
	bundle := r.exportBundle()
	for _, name := range slices.Sorted(maps.Keys(r.partnerNodes)) {
		party := r.party(name)
		args := []string{"join", "-f", bundle, "-f", r.file(r.settings)}
		if name == "beta" {
			args = append(args, "--client-permissioned=true")
		}
		party.must(args...)
		var err error
		party.ledger, err = client.Open(party.cluster, r.protocol)
		r.check(err)
	}
	partners := r.parties()[1:]
	for _, party := range partners {
		party.kubectl("rollout", "status", "statefulset/"+chainName+"-node0", timeoutFlag())
		party.loadBalancer(externalService)
	}
	for _, party := range partners {
		r.shareBundle(party)
	}
	r.expectFullMesh("the last join")
	for index, party := range partners {
		party.verifyBlocks()
		for _, voter := range r.parties()[:index+1] {
			voter.must("run", "add-validator", party.partyName+"-node0")
		}
		r.awaitVoters(index + 2)
	}
}

// loadBalancer waits for the IP address of a Service.
func (r *run) loadBalancer(service string) (address string) {
	r.await(func() error {
		if address = r.stdout("kubectl", "get", "service", service, "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"); address == "" {
			return fmt.Errorf("%s has no address", service)
		}
		return nil
	})
	return address
}

func (r *run) quantity(method string) (value uint64) {
	r.ask("node0", func(ctx context.Context, pod client.Pod) error {
		text, err := client.CallEVM[string](ctx, r.cluster, pod, method)
		if err == nil {
			_, err = fmt.Sscanf(text, "0x%x", &value)
		}
		return err
	})
	return value
}

func (r *run) awaitPeers(expected int) {
	r.t.Helper()
	r.await(func() error {
		if count := r.quantity("net_peerCount"); count != uint64(expected) {
			return fmt.Errorf("%s has %d peers instead of %d", r.partyName, count, expected)
		}
		return nil
	})
}

// expectFullMesh checks that all parties connect to each other within a minute.
func (r *run) expectFullMesh(cause string) {
	start := time.Now()
	for _, party := range r.parties() {
		party.awaitPeers(len(r.partners))
	}
	log.Printf("all nodes were connected %.0fs after %s", time.Since(start).Seconds(), cause)
	if time.Since(start) > time.Minute {
		r.errorf("the nodes needed %.0fs to connect after %s", time.Since(start).Seconds(), cause)
	}
}

// withoutRestarts checks that the partners keep their processes during the steps.
func (r *run) withoutRestarts(steps func()) {
	processes := func() (all []string) {
		for _, party := range r.parties()[1:] {
			all = append(all, party.stdout("kubectl", "get", "pod", party.pod("node0").Name, "-o", "jsonpath={.status.containerStatuses[*].containerID}"))
		}
		return all
	}
	before := processes()
	if steps(); !slices.Equal(before, processes()) {
		r.errorf("a partner's node has restarted")
	}
}

// isolateFounder gives every party a new address, and ends alpha's connections. Only a partner that dials alpha can connect it.
func (r *run) isolateFounder() (address string) {
	for _, party := range r.parties() {
		party.kubectl("delete", "service", externalService)
		party.must("apply", chainName)
		party.loadBalancer(externalService)
	}
	pod := r.pod("node0")
	r.kubectl("delete", "pod", pod.Name)
	r.awaitNewPod(pod)
	r.kubectl("rollout", "status", "statefulset/"+chainName+"-node0", timeoutFlag())
	r.awaitPeers(0)
	return r.loadBalancer(externalService)
}

func (r *run) shareAllBundles() {
	for _, party := range r.parties() {
		r.shareBundle(party)
	}
}

// awaitResumption runs the printed remedy if the validators wait in long rounds.
func (r *run) awaitResumption() {
	if r.traffic.AwaitCommit(30*time.Second) != nil {
		r.expectFailure(r.doctor(), "the chain has halted", "restart-validators")
		r.restartValidatorsTogether()
	}
}

// restartValidatorsTogether starts each partner's command while alpha's validator is down.
func (r *run) restartValidatorsTogether(args ...string) {
	args = append([]string{"run", "restart-validators"}, args...)
	parties := r.parties()
	outcomes := make(chan outcome, len(parties))
	for _, party := range parties {
		go func() { outcomes <- party.try(args...) }()
		r.sleep(8 * time.Second)
	}
	for range parties {
		r.succeed(<-outcomes)
	}
}

func stopFounder(r *run) {
	r.must("stop", "node0", "--wait", timeoutFlag())
	beta := r.party("beta")
	height := beta.quantity("eth_blockNumber")
	r.await(func() error {
		if beta.quantity("eth_blockNumber") < height+3 {
			return errors.New("the chain has halted without its founder")
		}
		return nil
	})
	r.must("start", "node0", "--wait", timeoutFlag())
}

func joinNewAddress(r *run) {
	r.withoutRestarts(func() {
		r.isolateFounder()
		r.expectFailure(r.doctor(), "alpha has no peers", "need a new bundle")
		r.shareBundle(r)
		r.expectFullMesh("join")
		r.shareAllBundles()
	})
	r.awaitResumption()
}

// setRecord calls CHAIN_TEST_DNS, a program that points a name at an address for the pods of all clusters.
func (r *run) setRecord(name, address string) {
	r.succeed(execute(exec.CommandContext(interrupted, os.Getenv("CHAIN_TEST_DNS"), name, address)))
}

func followHostName(r *run) {
	if os.Getenv("CHAIN_TEST_DNS") == "" {
		r.check(errors.New("set CHAIN_TEST_DNS"))
	}
	name := r.cluster.Namespace + ".example"
	original := r.spec
	r.spec = func(s settings) object {
		spec := original(s)
		spec["nodes"] = []object{{"name": "node0", "host": name}}
		return spec
	}
	r.must("apply", "-f", r.file(r.settings), timeoutFlag())
	r.withoutRestarts(func() {
		// The name does not resolve yet.
		r.shareBundle(r)
		for _, cause := range []string{"the first DNS record", "the changed DNS record"} {
			r.setRecord(name, r.isolateFounder())
			r.expectFullMesh(cause)
		}
		r.shareAllBundles()
	})
	r.awaitResumption()
}

// removeGammaAndRestart removes a party that keeps running. The two remaining validators then restart together.
func removeGammaAndRestart(r *run) {
	beta, gamma := r.party("beta"), r.party("gamma")
	for _, party := range []*run{beta, r, beta} {
		party.must("run", "remove-validator", "gamma-node0")
	}
	r.awaitVoters(2)
	for _, party := range []*run{beta, r} {
		party.must("join", "--remove", "gamma", "--chain", chainName, timeoutFlag())
	}
	r.partners = slices.DeleteFunc(r.partners, func(partner *chain) bool { return partner == gamma.chain })
	defer gamma.remove()
	gamma.awaitPeers(0)
	r.awaitResumption()
	// Gamma dials both nodes at least twice in this time.
	height := gamma.quantity("eth_blockNumber")
	r.sleep(70 * time.Second)
	if now := gamma.quantity("eth_blockNumber"); now != height {
		r.errorf("the removed party has followed the chain from block %d to %d", height, now)
	}
	r.restartValidatorsTogether("force=true")
}

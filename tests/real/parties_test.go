package real

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"chain.dev/real/client"
)

// Each party has its own namespace, ServiceAccount and home directory, and reaches the others through NodePorts.
// A party in CHAIN_TEST_PARTY_KUBECONFIGS also has its own cluster.
// The run of a scenario acts for alpha, whose nodes receive the traffic.

// nodePortHost is the address of a Kubernetes node in alpha's cluster. becomeParty sets it.
var nodePortHost string

// quorumParties has two QBFT validators at alpha, and one each at beta and gamma.
func quorumParties(name string, scenarios ...scenario) network {
	n := variant("goquorum-qbft", name, func(spec object) {
		spec["nodes"], spec["expose"] = spec["nodes"].(int)-2, object{"type": "NodePort"}
	})
	n.voters, n.partnerNodes = 2, map[string][]string{"beta": {"node0"}, "gamma": {"node0"}}
	n.prepare, n.scenarios = func(r *run) { r.becomeParty("alpha") }, scenarios
	return n
}

// fabricParties has the orderers and org1 at alpha, and org3 at beta. Both organizations must endorse.
func fabricParties(name string, orderers, peers int, scenarios ...scenario) network {
	n := variant("fabric-2.5", name, func(spec object) {
		delete(spec, "orderers")
		delete(spec, "peers")
		spec["expose"] = object{"type": "NodePort", "port": 30100}
		spec["orgs"] = []object{
			{"name": "orderer", "ordering": true, "orderers": exposedNodes("orderer%d", orderers)},
			{"name": "org1", "peers": exposedNodes("peer%d", peers)},
		}
	})
	n.voters, n.others, n.partnerNodes = orderers, numbered("peer%d.org1", peers), map[string][]string{"beta": numbered("peer%d.org3", peers)}
	n.prepare, n.scenarios = func(r *run) { r.becomeParty("alpha") }, scenarios
	return n
}

func numbered(format string, count int) (names []string) {
	for index := range count {
		names = append(names, fmt.Sprintf(format, index))
	}
	return names
}

func exposedNodes(format string, count int) (nodes []object) {
	for _, name := range numbered(format, count) {
		nodes = append(nodes, object{"name": name, "host": nodePortHost})
	}
	return nodes
}

// becomeParty creates the namespace, and limits all later commands to it.
func (r *run) becomeParty(name string) {
	namespace := r.cluster.Namespace
	r.kubectl("create", "namespace", namespace)
	r.kubectl("create", "serviceaccount", name)
	r.kubectl("apply", "-f", "../../docs/reference/rbac/operator.yaml")
	r.kubectl("create", "rolebinding", name, "--role=kubectl-chain-operator", "--serviceaccount="+namespace+":"+name)
	r.host = r.stdout("kubectl", "get", "nodes", "-o", `jsonpath={.items[0].status.addresses[?(@.type=="InternalIP")].address}`)
	if r.parent == nil {
		nodePortHost = r.host
	}
	var config object
	r.decode(&config, "kubectl", "config", "view", "--minify", "--flatten")
	config["users"].([]any)[0].(object)["user"] = object{"token": r.stdout("kubectl", "create", "token", name, "--duration=24h")}
	text, err := json.Marshal(config)
	r.check(err)
	home, err := os.MkdirTemp("", name)
	r.check(err)
	path := filepath.Join(home, "kubeconfig")
	r.check(os.WriteFile(path, text, 0o600))
	r.disconnect()
	ctx, cancel := context.WithCancel(interrupted)
	r.partyName, r.cluster, r.cancel = name, client.Watch(ctx, path, namespace, chainName), cancel
	r.cluster.Home = home
}

// stdout runs a command that must succeed, and returns its output without logging it.
func (r *run) stdout(program string, args ...string) string {
	r.t.Helper()
	command := r.cluster.Command(interrupted, program, args...)
	command.Stderr = os.Stdout
	output, err := command.Output()
	if err != nil {
		r.check(fmt.Errorf("`%s`: %w", command, err))
	}
	return strings.TrimSpace(string(output))
}

// partyKubeconfig applies CHAIN_TEST_PARTY_KUBECONFIGS, a comma-separated list of PARTY=PATH.
func partyKubeconfig(party string) string {
	for entry := range strings.SplitSeq(os.Getenv("CHAIN_TEST_PARTY_KUBECONFIGS"), ",") {
		if path, ok := strings.CutPrefix(entry, party+"="); ok {
			return path
		}
	}
	return kubeconfig
}

// parties returns this run, and a run for each partner.
func (r *run) parties() []*run {
	all := []*run{r}
	for _, partner := range r.partners {
		all = append(all, &run{chain: partner, t: r.t, parent: r})
	}
	return all
}

// party returns the run of a party. A new party has credentials, but no chain.
func (r *run) party(name string) *run {
	for _, party := range r.parties() {
		if party.partyName == name {
			return party
		}
	}
	n := r.network
	n.name, n.voters, n.others = name, 0, r.partnerNodes[name]
	party := &run{chain: newChainIn(partyKubeconfig(name), n), t: r.t, parent: r}
	party.traffic, r.partners = r.traffic, append(r.partners, party.chain)
	party.becomeParty(name)
	return party
}

// exportBundle returns the path of this party's current bundle.
func (r *run) exportBundle() string {
	path := filepath.Join(r.cluster.Home, r.partyName+".yaml")
	bundle := r.stdout(binary, "export", chainName, "--party", r.partyName, "--host", r.host)
	r.check(os.WriteFile(path, []byte(bundle+"\n"), 0o600))
	return path
}

// shareBundle gives the sender's current bundle to all other parties.
func (r *run) shareBundle(sender *run) {
	bundle := sender.exportBundle()
	for _, party := range r.parties() {
		if party.chain != sender.chain {
			party.must("join", "-f", bundle, timeoutFlag())
		}
	}
}

// createParties creates alpha's chain, starts the traffic, and admits the other parties.
func createParties(r *run) {
	r.create()
	start := time.Now()
	if r.protocol == "fabric" {
		admitToFabric(r)
		r.awaitCommit()
		r.expectNoFailureSince(start, "during the admission")
	} else {
		admitToQuorum(r)
	}
}

func admitToQuorum(r *run) {
	bundle := r.exportBundle()
	clientImage := r.spec(r.settings)["services"].(object)["client"].(object)["image"].(string)
	for _, name := range slices.Sorted(maps.Keys(r.partnerNodes)) {
		party := r.party(name)
		party.must("join", "-f", bundle, "--nodes=1", "--expose-type=NodePort", "--client-image", clientImage)
		var err error
		party.ledger, err = client.Open(party.cluster, r.protocol)
		r.check(err)
	}
	partners := r.parties()[1:]
	for _, party := range partners {
		r.shareBundle(party)
	}
	for _, party := range partners {
		party.verifyBlocks()
		r.must("run", "add-validator", party.partyName+"-node0")
	}
	r.awaitVoters(r.voters + len(partners))
}

func admitToFabric(r *run) {
	beta := r.party("beta")
	beta.must("join", "-f", r.exportBundle(), "--orgs", "org3="+beta.host, "--peers", strconv.Itoa(len(beta.others)),
		"--channel", client.FabricChannel, "--chaincode", client.FabricChaincode+"="+image("chain-test/chaincode:1.0"),
		"--namespaces=one", "--expose-type=NodePort", "--expose-port=30200", "--peer-image", image("hyperledger/fabric-peer:2.5.16"),
		"--wait", timeoutFlag())
	r.shareBundle(beta)
	r.must("run", "channel-add-org", client.FabricChannel, "org=org3")
	beta.must("run", "bring-up")
	var err error
	beta.ledger, err = client.OpenFabricAs(beta.cluster, "user/User1@org3", "Org3MSP")
	r.check(err)
}

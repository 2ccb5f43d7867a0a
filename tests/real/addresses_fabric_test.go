package real

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"chain.dev/real/client"
)

// Each node's `host` is the IP address of its load balancer. The cluster must honor `loadBalancerIP`.

func init() {
	n := variant("fabric-2.5", "fabric-addresses", func(object) {})
	n.others, n.partnerNodes = []string{"peer0.org1"}, map[string][]string{"beta": {"peer0.org3"}}
	n.scenarios = []scenario{
		{name: "peer-address", create: createAtAddresses, steps: movePartnerPeer},
		{name: "orderer-addresses", create: createAtAddresses, steps: moveOrderers},
	}
	registerNetwork(n)
}

// freeAddress returns an address that the cluster has given to a temporary load balancer.
func (r *run) freeAddress() string {
	r.kubectl("create", "service", "loadbalancer", "temporary", "--tcp=1")
	defer r.kubectl("delete", "service", "temporary")
	return r.loadBalancer("temporary")
}

func externalServiceOf(node string) string {
	return chainName + "-" + strings.ReplaceAll(node, ".", "-") + "-outside"
}

// fileWithHosts writes the chain file of this party. `hosts` has the channel's addresses, and `assigned` has the Services' addresses.
func (r *run) fileWithHosts(hosts, assigned map[string]string) string {
	spec, orgs, patches := fabricSpec("2.5", "2.5.16", r.settings), map[string]object{}, []object{}
	delete(spec, "orderers")
	delete(spec, "peers")
	for _, node := range r.nodes() {
		name, org, _ := strings.Cut(node, ".")
		if orgs[org] == nil {
			orgs[org] = object{"name": org, "ordering": org == "orderer"}
		}
		kind := strings.TrimRight(name, "0123456789") + "s"
		nodes, _ := orgs[org][kind].([]object)
		orgs[org][kind] = append(nodes, object{"name": name, "host": hosts[node]})
		patches = append(patches, object{
			"target": object{"kind": "Service", "name": externalServiceOf(node)},
			"patch":  object{"spec": object{"loadBalancerIP": assigned[node]}},
		})
	}
	var listed []object
	for _, name := range []string{"orderer", "org1", "org3"} {
		if orgs[name] != nil {
			listed = append(listed, orgs[name])
		}
	}
	spec["orgs"], spec["patches"], spec["expose"] = listed, patches, object{"type": "LoadBalancer"}
	text, err := json.Marshal(object{"metadata": object{"name": chainName}, "spec": spec})
	r.check(err)
	path := filepath.Join(r.cluster.Home, "chain.yaml")
	r.check(os.WriteFile(path, text, 0o600))
	return path
}

func (r *run) byNode(address func(node string) string) map[string]string {
	all := map[string]string{}
	for _, node := range r.nodes() {
		all[node] = address(node)
	}
	return all
}

func (r *run) assignedAddresses() map[string]string {
	return r.byNode(func(node string) string { return r.loadBalancer(externalServiceOf(node)) })
}

func createAtAddresses(r *run) {
	newFile := func(party *run) string {
		hosts := party.byNode(func(string) string { return party.freeAddress() })
		return party.fileWithHosts(hosts, hosts)
	}
	r.becomeParty("alpha")
	r.must("create", "-f", newFile(r), "--wait", timeoutFlag())
	r.startTraffic()
	beta := r.party("beta")
	beta.must("join", "-f", r.exportBundle(), "-f", newFile(beta), "--wait", timeoutFlag())
	r.shareBundle(beta)
	r.must("run", "channel-add-org", client.FabricChannel, "org=org3")
	beta.must("run", "bring-up")
	var err error
	beta.ledger, err = client.OpenFabricAs(beta.cluster, "user/User1@org3", "Org3MSP")
	r.check(err)
}

// replaceLoadBalancers gives the nodes' Services new addresses, and ends the open connections. It returns the new addresses.
func (r *run) replaceLoadBalancers(nodes ...string) map[string]string {
	old, assigned := r.assignedAddresses(), r.assignedAddresses()
	for _, node := range nodes {
		assigned[node] = r.freeAddress()
		r.kubectl("delete", "service", externalServiceOf(node))
	}
	r.must("apply", "-f", r.fileWithHosts(old, assigned), timeoutFlag())
	pods := []string{"delete", "pod"}
	for _, node := range nodes {
		pods = append(pods, r.pod(node).Name)
	}
	r.kubectl(pods...)
	return assigned
}

// awaitDoctor waits until `doctor` prints a text, and returns its result.
func (r *run) awaitDoctor(text string) (o outcome) {
	r.t.Helper()
	r.check(client.Eventually(interrupted, timeout, 5*time.Second, func() error {
		if o = r.doctor(); !strings.Contains(o.output, text) {
			return fmt.Errorf("`doctor` does not print %q", text)
		}
		return nil
	}))
	return o
}

func movePartnerPeer(r *run) {
	beta := r.party("beta")
	hosts := beta.replaceLoadBalancers("peer0.org3")
	beta.awaitDoctor("its load balancer has the address " + hosts["peer0.org3"])
	r.expectFailure(r.awaitDoctor("your peers cannot connect to beta-peer0.org3"), "beta cannot endorse", "endorsements")
	beta.must("apply", "-f", beta.fileWithHosts(hosts, hosts), timeoutFlag())
	beta.must("run", "cert-renew")
	beta.must("run", "address-update")
	r.shareBundle(beta)
}

var quotedCommand = regexp.MustCompile("`kubectl[ -]chain ([^`]+)`")

// moveOrderers takes away the addresses of all orderers. Alpha then runs only what the commands print.
func moveOrderers(r *run) {
	hosts := r.replaceLoadBalancers(numbered("orderer%d.orderer", r.voters)...)
	r.expectFailure(r.awaitDoctor("the orderers cannot connect to"), "ordering has halted", "set another `host`")
	applied := r.try("apply", "-f", r.fileWithHosts(hosts, hosts), timeoutFlag())
	r.succeed(applied)
	if strings.Contains(applied.output, "to renew the certificate") {
		r.errorf("`apply` advises a renewal that cannot work on a halted chain: %s", applied)
	}
	// Both commands must lead to the remedy, and the renewal must not advise itself.
	renewal := r.try("run", "cert-renew")
	r.expectFailure(renewal, "ordering has halted", "without their old addresses")
	if strings.Contains(renewal.output, "finish the restarts") {
		r.errorf("the renewal advises itself: %s", renewal)
	}
	_, hint, _ := strings.Cut(applied.output, "without their old addresses")
	hint, _, _ = strings.Cut(hint, "\n")
	commands := quotedCommand.FindAllStringSubmatch(hint, -1)
	if len(commands) == 0 {
		r.check(errors.New("`apply` prints no remedy"))
	}
	for _, command := range commands {
		r.must(withoutNamespace(strings.Fields(command[1]))...)
	}
	r.shareBundle(r)
}

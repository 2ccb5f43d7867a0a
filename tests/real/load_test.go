package real

import (
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"chain.dev/real/client"
)

const (
	manySenders   = 50
	burstDuration = 14 * time.Second
	// measuredDuration ends just before the ninth block of 5 s.
	measuredDuration = 44 * time.Second

	overloadSenders  = 400
	overloadDuration = 2 * time.Minute
	// leastOverloadRatio is the share of its peak rate that a network must keep during an overload.
	leastOverloadRatio = 0.7
)

func init() {
	for _, n := range loadNetworks() {
		n.scenarios = []scenario{{name: "burst", steps: n.commitBursts}, {name: "overload", steps: n.overload}}
		registerNetwork(n.network)
	}
}

// burstTarget is an endpoint of a running chain.
type burstTarget struct {
	*run
	endpoint client.Endpoint
}

func (t burstTarget) send(burst client.Burst) client.Throughput {
	result, err := burst.Run(interrupted, t.traffic.Ledger, t.endpoint)
	t.check(err)
	log.Printf("%s, %s, %+v: %s", t.name, t.endpoint.Host, burst, result)
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		log.Printf("load average: %s", strings.Fields(string(load))[0])
	}
	if len(result.Latencies) == 0 {
		t.check(fmt.Errorf("%s committed nothing: %s", t.name, result))
	}
	return result
}

func (r *run) serviceTarget() burstTarget { return burstTarget{r, r.failoverEndpoint()} }

// directTarget avoids the RPC proxy. Fabric has no proxy.
func (r *run) directTarget() burstTarget {
	if r.protocol == "fabric" {
		return r.serviceTarget()
	}
	endpoint, err := r.cluster.Service(r.pod(r.voter(0)).Workload + ":8545")
	r.check(err)
	return burstTarget{r, endpoint}
}

// commitBursts checks that the network accepts and commits everything while up to 500 transactions are pending.
func (loadNetwork) commitBursts(r *run) {
	target := r.serviceTarget()
	for _, senders := range []int{manySenders, 1} {
		if result := target.send(client.Burst{Senders: senders, Pending: 500, Duration: burstDuration}); result.Failed+result.Rejected > 0 {
			r.errorf("senders: %d: %s", senders, result)
		}
	}
}

// warmUp fills the caches. A JVM also needs thousands of transactions to compile its hot methods.
func (n loadNetwork) warmUp(target burstTarget) {
	target.send(client.Burst{Senders: manySenders, Pending: n.pending / 2, Duration: 2 * burstDuration})
}

// overload checks that commits continue and all pods stay ready while the senders submit more than the network can commit.
func (n loadNetwork) overload(r *run) {
	target, before := r.serviceTarget(), r.cluster.Pods()
	n.warmUp(target)
	var peak float64
	for _, pending := range []int{n.pending / 2, n.pending} {
		peak = max(peak, target.send(client.Burst{Senders: manySenders, Pending: pending, Duration: measuredDuration}).Sustained())
	}
	var sampling sync.WaitGroup
	var usages map[string]client.Usage
	var err error
	sampling.Go(func() { usages, err = r.cluster.MeasureUsage(overloadDuration) })
	end := time.Now().Add(overloadDuration)
	rate := target.send(client.Burst{Senders: overloadSenders, Pending: 5 * n.pending, Duration: overloadDuration}).Sustained()
	sampling.Wait()
	r.check(err)
	work := n.title + ", overload"
	r.report(measurement{Work: work, Unit: "tx/s", Value: rate, Peer: "peak", PeerValue: peak, Least: leastOverloadRatio})
	if rate < leastOverloadRatio*peak {
		r.errorf("the network committed %.0f tx/s during the overload, and %.0f tx/s at its peak", rate, peak)
	}
	// On an EVM chain, `test` sends from a new account.
	r.must("test", chainName, timeoutFlag())
	r.report(measurement{Work: work + ": backlog and a new sender", Unit: "s", Value: time.Since(end).Seconds(), Unchecked: true})
	for _, old := range before {
		undisturbed := func(pod client.Pod) bool {
			return pod.UID == old.UID && pod.Ready && pod.Disruptions == old.Disruptions
		}
		if !slices.ContainsFunc(r.cluster.Pods(), undisturbed) {
			r.errorf("pod %s restarted or left its Service during the overload", old.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(usages)) {
		r.report(measurement{Work: work + ": CPU of `" + name + "`", Unit: "millicores", Value: usages[name].Millicores, Unchecked: true})
		r.report(measurement{Work: work + ": memory of `" + name + "`", Unit: "MiB", Value: usages[name].MiB, Unchecked: true})
	}
}

// compare measures the chain beside a second chain with the reference settings.
func (n loadNetwork) compare(r *run) {
	reference := &run{chain: newChain(n.referenceNetwork()), t: r.t}
	defer func() {
		r.problems = append(r.problems, reference.problems...)
		reference.remove()
	}()
	reference.create()
	targets := []burstTarget{r.serviceTarget(), reference.directTarget()}
	proxied := n.protocol != "fabric"
	if proxied {
		// Both paths must lead to the same node, because the nodes may have different amounts of CPU.
		method := map[string]string{"besu": "net_enode", "goquorum-qbft": "eth_coinbase"}[n.protocol]
		direct, err := r.cluster.BehindProxy(interrupted, targets[0].endpoint, method)
		r.check(err)
		targets = append(targets, burstTarget{r, direct})
	}
	burst := client.Burst{Senders: manySenders, Pending: n.pending, Duration: measuredDuration}
	for _, target := range targets[:2] {
		n.warmUp(target)
	}
	many := alternate(burst, targets)
	burst.Senders = 1
	one := alternate(burst, targets)
	for _, row := range []struct {
		work    string
		results []client.Throughput
	}{{n.title + ", 1 sender", one}, {fmt.Sprintf("%s, %d senders", n.title, manySenders), many}} {
		ours, theirs := row.results[0], row.results[1]
		if ours.Failed > 0 {
			r.errorf("%s: %s", row.work, ours)
		}
		r.report(measurement{Work: row.work, Unit: "tx/s", Value: ours.Sustained(), Peer: n.reference, PeerValue: theirs.Sustained(), Least: 1})
		r.report(measurement{
			Work: row.work + ": p99 latency", Unit: "s", Value: ours.P99().Seconds(),
			Peer: n.reference, PeerValue: theirs.P99().Seconds(), Unchecked: true,
		})
		if proxied {
			r.report(measurement{
				Work: row.work + ": `CHAIN-rpc`", Unit: "tx/s", Value: ours.Sustained(),
				Peer: "direct", PeerValue: row.results[2].Sustained(), Least: 0.9,
			})
		}
	}
}

// alternate sends the burst in the order A, B, B, A, with any third target in the middle, so that a steady drift
// affects all targets equally.
func alternate(burst client.Burst, targets []burstTarget) []client.Throughput {
	results := make([]client.Throughput, len(targets))
	for index, target := range targets {
		results[index].Add(target.send(burst))
	}
	for index, target := range slices.Backward(targets[:2]) {
		results[index].Add(target.send(burst))
	}
	return results
}

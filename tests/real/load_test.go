package real

import (
	"fmt"
	"log"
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
	// measuredDuration ends just before the fifth block of 5 s.
	measuredDuration = 24 * time.Second

	overloadSenders  = 400
	overloadDuration = 2 * time.Minute

	// These limit the CPU time per transaction: beside the makers' reference, and during an overload beside the normal load.
	directLimit, proxyLimit, overloadLimit = 1.05, 1.15, 1.5
	// fabricLimit allows for the additional blocks of the default batch timeout, which is shorter than that of the reference.
	fabricLimit = 1.15
	// besuAllowance is added to the limits of Besu, whose default makes twice as many blocks as the reference.
	besuAllowance = 0.25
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

func (t burstTarget) send(burst client.Burst) client.Throughput { return sendTogether(burst, t)[0] }

// sendTogether sends the burst to all targets at the same time, so that a change of the computer's speed affects them equally.
func sendTogether(burst client.Burst, targets ...burstTarget) []client.Throughput {
	results, failures := make([]client.Throughput, len(targets)), make([]error, len(targets))
	var tasks sync.WaitGroup
	for index, t := range targets {
		tasks.Go(func() {
			results[index], failures[index] = burst.Measure(interrupted, t.cluster, t.traffic.Ledger, t.endpoint)
		})
	}
	tasks.Wait()
	for index, t := range targets {
		t.check(failures[index])
		t.logResult(burst, results[index])
	}
	return results
}

func (t burstTarget) logResult(burst client.Burst, result client.Throughput) {
	log.Printf("%s, %s, %+v: %s", t.name, t.endpoint.Host, burst, result)
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		log.Printf("load average: %s", strings.Fields(string(load))[0])
	}
	if len(result.Latencies) == 0 {
		t.check(fmt.Errorf("%s committed nothing: %s", t.name, result))
	}
}

func (r *run) serviceTarget() burstTarget { return burstTarget{r, r.failoverEndpoint()} }

// directTarget avoids the RPC proxy. Fabric has no proxy.
func (r *run) directTarget() burstTarget {
	if r.protocol == "fabric" {
		return r.serviceTarget()
	}
	r.admitOutsideClients()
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

func (n loadNetwork) overload(r *run) {
	n.warmUp(r.serviceTarget())
	n.overloadAfter(r, r.serviceTarget().send(client.Burst{Senders: manySenders, Pending: n.pending, Duration: measuredDuration}))
}

// overloadAfter checks that commits continue and all pods stay ready while the senders submit more than the network can commit.
func (n loadNetwork) overloadAfter(r *run, normal client.Throughput) {
	target, before := r.serviceTarget(), r.cluster.Pods()
	var sampling sync.WaitGroup
	var usages map[string]client.Usage
	var err error
	sampling.Go(func() { usages, err = r.cluster.MeasureUsage(overloadDuration) })
	result := target.send(client.Burst{Senders: overloadSenders, Pending: 5 * n.pending, Duration: overloadDuration})
	sampling.Wait()
	r.check(err)
	r.report(measurement{
		Work: n.title + ", overload", Unit: "ms", Value: result.Cost(), Note: describeSpeed(result),
		Peer: fmt.Sprint(manySenders, " senders"), PeerValue: normal.Cost(), PeerNote: describeSpeed(normal), Limit: overloadLimit,
	})
	if result.Cost() > overloadLimit*normal.Cost() {
		r.errorf("during the overload: %s; before: %s", result, normal)
	}
	// On an EVM chain, `test` sends from a new account.
	r.must("test", chainName, timeoutFlag())
	for _, old := range before {
		undisturbed := func(pod client.Pod) bool {
			return pod.UID == old.UID && pod.Ready && pod.Disruptions == old.Disruptions
		}
		if !slices.ContainsFunc(r.cluster.Pods(), undisturbed) {
			r.errorf("pod %s restarted or left its Service during the overload", old.Name)
		}
	}
	log.Printf("the busiest containers during the overload: %+v", usages)
}

func describeSpeed(result client.Throughput) string {
	return fmt.Sprintf("%.0f tx/s, p99 %.1f s", result.Sustained(), result.P99().Seconds())
}

// compare measures the chain beside a second chain with the reference settings, and then alone during an overload.
func (n loadNetwork) compare(r *run) { n.overloadAfter(r, n.compareWithReference(r)) }

// compareWithReference returns the chain's result with many senders.
func (n loadNetwork) compareWithReference(r *run) client.Throughput {
	reference := &run{chain: newChain(n.referenceNetwork()), t: r.t}
	defer func() {
		r.problems = append(r.problems, reference.problems...)
		reference.remove()
	}()
	reference.create()
	service, theirs := r.serviceTarget(), reference.directTarget()
	paths := []loadPath{{"", service, fabricLimit}}
	if n.protocol != "fabric" {
		// Both paths must lead to the same node, because the nodes may have different amounts of CPU.
		method := map[string]string{"besu": "net_enode", "goquorum-qbft": "eth_coinbase"}[n.protocol]
		direct, err := r.cluster.BehindProxy(interrupted, service.endpoint, method)
		r.check(err)
		allowance := map[string]float64{"besu": besuAllowance}[n.protocol]
		paths = []loadPath{{", `CHAIN-rpc`", service, proxyLimit + allowance}, {"", burstTarget{r, direct}, directLimit + allowance}}
	}
	n.warmUp(service)
	n.warmUp(theirs)
	normal := n.compareCost(fmt.Sprintf("%s, %d senders", n.title, manySenders), manySenders, paths, theirs)
	n.compareCost(n.title+", 1 sender", 1, paths, theirs)
	return normal
}

// loadPath is a way to the chain, with the suffix and the limit of its rows.
type loadPath struct {
	suffix string
	target burstTarget
	limit  float64
}

// compareCost reports one row per path, and returns the unlimited throughput of the first path.
//
// The cost is measured at a fixed rate. Without one, the nodes use all the CPU, so the cost would only mirror the throughput.
func (n loadNetwork) compareCost(work string, senders int, paths []loadPath, theirs burstTarget) client.Throughput {
	unlimited := client.Burst{Senders: senders, Pending: n.pending, Duration: measuredDuration}
	ourSpeed, theirSpeed := paths[0].target.send(unlimited), theirs.send(unlimited)
	// Both networks together can sustain this rate.
	rate := max(1, int(min(ourSpeed.Sustained(), theirSpeed.Sustained())/3))
	paced := client.Burst{Senders: senders, Pending: n.pending, Duration: measuredDuration, Rate: rate}
	for index, path := range paths {
		results := sendTogether(paced, path.target, theirs)
		if results[0].Failed+ourSpeed.Failed > 0 {
			path.target.errorf("%s: %s; without a rate limit: %s", work, results[0], ourSpeed)
		}
		row := measurement{Work: work + path.suffix, Unit: "ms", Value: results[0].Cost(), Peer: n.reference, PeerValue: results[1].Cost(), Limit: path.limit}
		if index == 0 {
			row.Note, row.PeerNote = describeSpeed(ourSpeed), describeSpeed(theirSpeed)
		}
		path.target.report(row)
	}
	return ourSpeed
}

package real

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"chain.dev/real/client"
)

// measurement is a row for tests/bench, which compares it with its limit or with tests/bench/README.md.
type measurement struct {
	Work, Unit, Peer        string
	Value, PeerValue, Limit float64
	// Note and PeerNote follow the values in the table, and are not checked.
	Note, PeerNote string
}

func (r *run) report(m measurement) {
	line, err := json.Marshal(m)
	r.check(err)
	// The benchmark reads whole lines, and the previous output may lack a final newline.
	fmt.Printf("\nmeasurement: %s\n", line)
}

// TestSpeed measures what users wait for. `make bench` runs it.
func TestSpeed(t *testing.T) {
	measure := func(name, networkName string, s scenario) {
		t.Run(name, func(t *testing.T) {
			all := allNetworks()
			c := newChain(all[slices.IndexFunc(all, func(n network) bool { return n.name == networkName })])
			defer c.remove()
			(&run{chain: c, t: t}).execute(s)
		})
	}
	for _, n := range []struct{ name, title string }{{"besu", "Besu"}, {"goquorum-qbft", "GoQuorum"}, {"fabric-2.5", "Fabric"}} {
		measure(n.name, n.name, scenario{name: "speed", create: timeCreate(n.title), steps: timeRestart(n.title), seamless: true})
	}
	measure("fabric-bft", "fabric-bft", scenario{name: "speed", create: timeCreate("Fabric BFT"), steps: func(*run) {}})
	measure("backup", "goquorum-raft", scenario{name: "speed", steps: timeBackup})
	measure("backup-minimal", "goquorum-qbft", scenario{name: "speed", steps: timeMinimalBackup})
	measure("backup-member", "goquorum-member", scenario{name: "speed", steps: countStoppedValidators})
	for _, n := range oldNetworks() {
		measure(n.name, n.name, scenario{name: "speed", steps: func(r *run) { n.grow(r); n.dropConnections(r); n.compareDowntime(r) }})
	}
	for _, n := range loadNetworks() {
		measure(n.name, n.name, scenario{name: "speed", steps: n.compare})
		if n.protocol == "besu" {
			measure("receipt", n.name, scenario{name: "speed", create: n.timeQuietChain, steps: func(*run) {}})
		}
	}
}

func timeCreate(title string) func(*run) {
	return func(r *run) {
		start := time.Now()
		own, responses := r.ownTime("create", "-f", r.file(r.settings), "--wait")
		r.startTraffic()
		work := title + ", `create` to first transaction"
		if r.protocol != "fabric" {
			r.reportShare(work, time.Since(start), own, 2*time.Second)
			return
		}
		// The own share includes the requests in which the nodes join the channel and install the chaincode.
		r.reportShare(work, time.Since(start), own, 3*time.Second)
		r.report(measurement{Work: work + ": own share without responses", Unit: "s", Value: (own - responses).Seconds(), Limit: 1})
	}
}

func timeRestart(title string) func(*run) {
	return func(r *run) {
		r.expectReplaced(false, func() {
			start, nodes := time.Now(), time.Duration(len(r.nodes()))
			own, _ := r.ownTime("restart", chainName, "--all")
			r.reportShare(title+", `restart --all`, per node", time.Since(start)/nodes, own/nodes, time.Second)
		})
	}
}

func (r *run) reportShare(work string, total, own, limit time.Duration) {
	r.report(measurement{Work: work, Unit: "s", Value: total.Seconds(), Peer: "pods and consensus", PeerValue: (total - own).Seconds()})
	r.report(measurement{Work: work + ": own share", Unit: "s", Value: own.Seconds(), Limit: limit.Seconds()})
}

// ownTime runs a command, and returns the time that it did not spend waiting for pods or for the consensus.
func (r *run) ownTime(args ...string) (own, responses time.Duration) {
	start, done := time.Now(), make(chan outcome)
	go func() { done <- r.try(append(args, timeoutFlag(), "-v=2")...) }()
	var waits []client.Period
	workloads := map[string]bool{}
	for previous := start; ; {
		select {
		case o := <-done:
			whole := client.Period{From: start, To: time.Now()}
			r.succeed(o)
			return client.OwnTime(whole, waits, o.output)
		case now := <-time.After(10 * time.Millisecond):
			ready := map[string]bool{}
			for _, pod := range r.cluster.Pods() {
				if workloads[pod.Workload] = true; pod.Ready {
					ready[pod.Workload] = true
				}
			}
			if len(ready) < len(workloads) {
				waits = append(waits, client.Period{From: previous, To: now})
			}
			previous = now
		}
	}
}

package real

import (
	"time"

	"chain.dev/real/client"
)

// timeQuietChain creates the chain and its reference, and measures them before any other traffic starts.
func (n loadNetwork) timeQuietChain(r *run) {
	reference := &run{chain: newChain(n.referenceNetwork()), t: r.t}
	defer reference.remove()
	for _, created := range []*run{r, reference} {
		created.must("create", "-f", created.file(created.settings), "--wait", timeoutFlag())
	}
	latency := func(target burstTarget) float64 {
		median, err := client.QuietLatency(interrupted, target.endpoint, 40, 2*time.Second)
		r.check(err)
		return median.Seconds()
	}
	service := r.serviceTarget()
	// The idle minute comes first, because the nodes are still busy with their start.
	blocks, err := client.IdleBlocks(interrupted, service.endpoint, time.Minute)
	r.check(err)
	// One block per 5 s, and one more at the edge of the minute.
	r.report(measurement{Work: n.title + ", blocks of an idle minute", Unit: "blocks", Value: float64(blocks), Limit: 13})
	work, ours, theirs := n.title+", receipt on a quiet chain", latency(service), latency(reference.directTarget())
	r.report(measurement{Work: work, Unit: "s", Value: ours, Limit: 1})
	r.report(measurement{Work: work + ", compared", Unit: "s", Value: ours, Peer: n.reference, PeerValue: theirs, Limit: 0.7})
	r.startTraffic()
}

package real

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"chain.dev/real/client"
)

func init() {
	n := quorumParties("goquorum-two-parties", scenario{name: "fork", create: createParties, steps: forkQuorumParties})
	delete(n.partnerNodes, "gamma")
	registerNetwork(n)
}

// forkQuorumParties restores a quorum with data loss. Both parties must report the fork, and beta must keep its branch until `repair`.
func forkQuorumParties(r *run) {
	beta, start := r.party("beta"), time.Now()
	r.must(append(partyBackup("fork.age"), "--minimal")...)
	kept := beta.awaitBlocks(len(r.awaitBlocks(1)) + 10)
	beta.must("stop", "node0", "--wait", timeoutFlag())
	height := len(r.awaitBlocks(1))
	r.must("delete", chainName, "--purge", "-y", "--allow-quorum-loss", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	r.traffic.AllowLoss(start)
	r.check(os.WriteFile(filepath.Join(r.cluster.Home, "key"), []byte(agePrivateKey), 0o600))
	r.must("restore", "fork.age", "-i", "key", "--allow-data-loss", timeoutFlag())
	// Without the turns of the absent validator, this branch soon becomes the longer one.
	r.must("run", "remove-validator", "beta-node0")
	r.awaitBlocks(height + 3)

	beta.must("start", "node0")
	// The fork must remain visible after the nodes have dropped their first connections.
	for range 2 {
		r.sleep(30 * time.Second)
		for _, party := range r.parties() {
			r.await(func() error {
				if o := party.doctor(); !o.refused() || !strings.Contains(strings.Join(strings.Fields(o.output), " "), "ledger has forked") {
					return fmt.Errorf("%s does not report the fork: %s", party.partyName, o)
				}
				return nil
			})
		}
	}
	if last := len(kept) - 1; beta.awaitBlocks(len(kept))[last].Hash != kept[last].Hash {
		r.errorf("beta has replaced its block %d", last)
	}
	beta.must(partyBackup("branch.age")...)
	beta.must("repair", "node0", "-y", timeoutFlag())
}

// awaitBlocks returns the ledger of the party's first node, as soon as that ledger has this many blocks.
func (r *run) awaitBlocks(count int) (blocks []client.Block) {
	ledger, err := client.Open(r.cluster, r.protocol)
	r.check(err)
	r.ask(r.nodes()[0], func(ctx context.Context, pod client.Pod) (err error) {
		if blocks, err = ledger.Blocks(ctx, pod); err == nil && len(blocks) < count {
			r.sleep(2 * time.Second)
			return fmt.Errorf("%s has %d of %d blocks", pod.Node, len(blocks), count)
		}
		return err
	})
	return blocks
}

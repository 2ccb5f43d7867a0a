package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

// storedLedger answers with fixed blocks for each node.
type storedLedger struct {
	Ledger
	blocks map[string][]Block
}

func (l storedLedger) Blocks(_ context.Context, pod Pod) ([]Block, error) {
	return l.blocks[pod.Node], nil
}

func TestVerify(t *testing.T) {
	genesis, first := Block{Hash: "g"}, Block{Hash: "1", Transactions: []string{"acknowledged"}}
	for name, test := range map[string]struct {
		second    []Block
		seen      []string
		complaint string
	}{
		"a node may be ahead":      {second: []Block{genesis, first, {Hash: "2"}}},
		"a transaction is missing": {second: []Block{genesis}, complaint: "b: 1 of 1 acknowledged transactions are missing"},
		"the nodes disagree":       {second: []Block{genesis, {"x", first.Transactions}}, complaint: "b: block 1 has hash x"},
		"a block was replaced":     {second: []Block{genesis, first}, seen: []string{"g", "x"}, complaint: "a: block 1 has hash 1"},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Now()
			traffic := Traffic{
				Cluster: &Cluster{ctx: t.Context(), pods: map[string]Pod{"a": {Node: "a"}, "b": {Node: "b"}}},
				Ledger:  storedLedger{blocks: map[string][]Block{"a": {genesis, first}, "b": test.second}},
				final:   test.seen,
				transactions: []transaction{
					{id: "acknowledged", finished: now.Add(-time.Minute)},
					{id: "acknowledged during a backup", finished: now},
					{id: "failed", finished: now.Add(-time.Minute), err: errors.New("timeout")},
					{id: "in flight"},
				},
			}
			traffic.AllowLoss(now.Add(-time.Second))
			err := traffic.Verify([]string{"a", "b"}, 0)
			if (err == nil) != (test.complaint == "") || err != nil && !strings.HasPrefix(err.Error(), test.complaint) {
				t.Errorf("got %v, expected %q", err, test.complaint)
			}
		})
	}
}

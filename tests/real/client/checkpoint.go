package client

import "slices"

// Checkpoint has the transactions and blocks that a backup must contain.
type Checkpoint struct {
	transactions []transaction
	final        []string
}

// Checkpoint records what Verify requires now. Call it before a backup begins.
func (t *Traffic) Checkpoint() Checkpoint { return Checkpoint{t.snapshot(), slices.Clone(t.final)} }

// Rewind makes Verify require the checkpoint, including transactions that an earlier restore has discarded, and all future
// transactions. Call it while no node runs.
func (t *Traffic) Rewind(to Checkpoint) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.final = slices.Clone(to.final)
	for i := range t.transactions {
		t.transactions[i].mayBeLost = i >= len(to.transactions) || !to.transactions[i].acknowledged() || to.transactions[i].mayBeLost
	}
}

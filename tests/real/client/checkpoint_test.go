package client

import (
	"slices"
	"testing"
	"time"
)

func TestRewindSwitchesBetweenHistories(t *testing.T) {
	var traffic Traffic
	commit := func(id string) Checkpoint {
		traffic.transactions = append(traffic.transactions, transaction{id: id, finished: time.Now()})
		traffic.final = append(traffic.final, id)
		return traffic.Checkpoint()
	}
	rewind := func(to Checkpoint, expected ...string) {
		traffic.Rewind(to)
		var required []string
		for _, record := range traffic.transactions {
			if !record.mayBeLost {
				required = append(required, record.id)
			}
		}
		if !slices.Equal(required, expected) || !slices.Equal(traffic.final, expected) {
			t.Errorf("transactions %v and blocks %v are required instead of %v", required, traffic.final, expected)
		}
	}
	first, second := commit("a"), commit("b")
	rewind(first, "a")
	third := commit("c")
	rewind(second, "a", "b")
	rewind(third, "a", "c")
}

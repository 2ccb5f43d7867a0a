package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pool commits all its transactions once a second.
type pool struct {
	Ledger
	capacity int
	// dropAt is the number of the submission from which the pool silently drops that account's transactions.
	dropAt int

	mutex       sync.Mutex
	submissions int
	dropped     string
	pending     []string
}

func (p *pool) connect(context.Context, Endpoint) (burstConnection, error) { return p, nil }

func (p *pool) prepare(account string, sequence uint64, _ []byte) (string, func(context.Context) error) {
	id := fmt.Sprint(account, sequence)
	return id, func(context.Context) error {
		time.Sleep(time.Millisecond)
		p.mutex.Lock()
		defer p.mutex.Unlock()
		if p.submissions++; p.submissions == p.dropAt {
			p.dropped = account
		}
		if len(p.pending) == p.capacity {
			return errors.New("the pool is full")
		}
		if account != p.dropped {
			p.pending = append(p.pending, id)
		}
		return nil
	}
}

func (p *pool) nextBlock(ctx context.Context) (ids []string, err error) {
	err = Sleep(ctx, time.Second)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	ids, p.pending = p.pending, nil
	return ids, err
}

func TestBurst(t *testing.T) {
	const almostTen = 9500 * time.Millisecond
	for name, test := range map[string]struct {
		pool  *pool
		burst Burst
		want  string
	}{
		"pending transactions are bounded": {
			&pool{capacity: 100}, Burst{Senders: 4, Pending: 20, Duration: almostTen}, "20.0 tx/s (20.0 sustained), p99 1.00s, committed 200, failed 0, rejected 0",
		},
		"latency includes rejections": {
			&pool{capacity: 5}, Burst{Senders: 1, Pending: 20, Duration: almostTen}, "5.0 tx/s (5.0 sustained), p99 2.00s, committed 50, failed 0, rejected 10 (the pool is full)",
		},
		"a sender continues after a loss": {
			&pool{capacity: 100, dropAt: 2}, Burst{Senders: 1, Pending: 7, Duration: burstTimeout + almostTen}, "1.0 tx/s (1.2 sustained), p99 1.00s, committed 70, failed 7, rejected 0",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got, err := test.burst.Run(t.Context(), test.pool, Endpoint{}); err != nil || got.String() != test.want {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, test.want)
			}
		})
	}
}

func TestBurstFailsIfNothingCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := Burst{Senders: 1, Pending: 1, Duration: time.Second}.Run(t.Context(), &pool{capacity: 1, dropAt: 1}, Endpoint{})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v; want a timeout", err)
		}
	})
}

func TestABurstKeepsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		burst := Burst{Senders: 5, Pending: 500, Duration: 9990 * time.Millisecond, Rate: 20}
		result, err := burst.Run(t.Context(), &pool{capacity: 1000}, Endpoint{})
		result.CPU = map[string]time.Duration{"node": 900 * time.Millisecond, "proxy": 100 * time.Millisecond}
		if err != nil || len(result.Latencies) != 200 || result.Cost() != 5 {
			t.Errorf("%s: %v", result, err)
		}
	})
}

package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// burstTimeout is how long a transaction of a burst may take before it counts as failed.
	burstTimeout = time.Minute
	// rejectionPause is the longest time that a sender waits for the next block after a rejection.
	rejectionPause = 2 * time.Second
	// longestRampUp is how long empty blocks at the start of a burst count as latency, and not as lost throughput.
	longestRampUp = 10 * time.Second
)

// Endpoint is a client port. Host is the name that TLS verifies.
type Endpoint struct{ Host, Address string }

// Burst is a bounded load. Each sender submits one transaction after the other, without waiting for their commits.
type Burst struct {
	Senders int
	// Pending limits the uncommitted transactions. Each sender has an equal share.
	Pending int
	// Duration is how long the senders submit. The burst then waits for the pending transactions.
	Duration time.Duration
	// Rate limits the transactions per second of all senders together. Zero means no limit.
	Rate int
}

// Throughput is the result of one or more bursts.
type Throughput struct {
	// Latencies has the time from the first submission to the commit, for each committed transaction.
	Latencies []time.Duration
	// Elapsed ends with the last commit, but not before the senders stop.
	Elapsed time.Duration
	// Rejected counts submissions that returned an error. Failed counts accepted transactions that were not committed in time.
	Rejected, Failed int
	LastRejection    error
	// CPU has the CPU time of the nodes' containers by name, if the burst was measured.
	CPU map[string]time.Duration
	// window runs from the first block with commits to the first block after the senders stop. inWindow counts its commits,
	// including late ones.
	window   time.Duration
	inWindow int
}

// Add merges the result of another burst.
func (t *Throughput) Add(other Throughput) {
	t.Latencies = append(t.Latencies, other.Latencies...)
	t.Elapsed += other.Elapsed
	t.Rejected += other.Rejected
	t.Failed += other.Failed
	t.window += other.window
	t.inWindow += other.inWindow
	for name, used := range other.CPU {
		if t.CPU == nil {
			t.CPU = map[string]time.Duration{}
		}
		t.CPU[name] += used
	}
	if other.LastRejection != nil {
		t.LastRejection = other.LastRejection
	}
}

// PerSecond returns the rate of committed transactions.
func (t Throughput) PerSecond() float64 { return float64(len(t.Latencies)) / t.Elapsed.Seconds() }

// Sustained returns the rate of commits while the senders were active, regardless of their latency.
func (t Throughput) Sustained() float64 { return float64(t.inWindow) / t.window.Seconds() }

// Cost returns the CPU time of all containers per committed transaction, in milliseconds.
func (t Throughput) Cost() (milliseconds float64) {
	for _, used := range t.CPU {
		milliseconds += used.Seconds() * 1000 / float64(len(t.Latencies))
	}
	return milliseconds
}

// P99 returns the 99th percentile of the latency by nearest rank, or zero if nothing was committed.
func (t Throughput) P99() time.Duration {
	if len(t.Latencies) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(t.Latencies))[(len(t.Latencies)*99+99)/100-1]
}

func (t Throughput) String() string {
	text := fmt.Sprintf("%.1f tx/s (%.1f sustained), p99 %.2fs, committed %d, failed %d, rejected %d",
		t.PerSecond(), t.Sustained(), t.P99().Seconds(), len(t.Latencies), t.Failed, t.Rejected)
	if t.CPU != nil {
		text += fmt.Sprintf(", %.2f ms of CPU time each (%v)", t.Cost(), t.CPU)
	}
	if t.LastRejection != nil {
		text += fmt.Sprintf(" (%.200v)", t.LastRejection)
	}
	return text
}

// burstLedger is a Ledger that supports bursts. The connection lasts until ctx ends.
type burstLedger interface {
	connect(ctx context.Context, endpoint Endpoint) (burstConnection, error)
}

type burstConnection interface {
	// prepare builds an account's transaction with this sequence number. submit may be repeated after an error.
	// The transaction stores data, which may be nil.
	prepare(account string, sequence uint64, data []byte) (id string, submit func(context.Context) error)
	// nextBlock waits for the next block, and returns the IDs of its valid transactions.
	nextBlock(ctx context.Context) ([]string, error)
}

// Measure is like Run, and also measures the CPU time of the cluster's nodes until the last commit.
func (b Burst) Measure(ctx context.Context, cluster *Cluster, ledger Ledger, endpoint Endpoint) (Throughput, error) {
	before, err := cluster.CPUTime(ledger.Kinds()...)
	if err != nil {
		return Throughput{}, err
	}
	result, err := b.Run(ctx, ledger, endpoint)
	if err != nil {
		return result, err
	}
	result.CPU, err = cluster.CPUTime(ledger.Kinds()...)
	for name := range result.CPU {
		if result.CPU[name] -= before[name]; result.CPU[name] < 0 {
			err = errors.Join(err, fmt.Errorf("container %s restarted during the burst", name))
		}
	}
	return result, err
}

// Run sends the burst to one endpoint, and reads the commits from the blocks of the same endpoint.
func (b Burst) Run(ctx context.Context, ledger Ledger, endpoint Endpoint) (Throughput, error) {
	target, supported := ledger.(burstLedger)
	if !supported {
		return Throughput{}, errors.New("bursts support only Besu, GoQuorum and Fabric")
	}
	if b.Senders < 1 || b.Pending < b.Senders || b.Duration <= 0 {
		return Throughput{}, errors.New("a burst needs a duration, a sender, and at least one pending transaction per sender")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connection, err := target.connect(ctx, endpoint)
	if err != nil {
		return Throughput{}, err
	}
	run := &burstRun{connection: connection, block: make(chan struct{})}
	go func() { cancel(run.follow(ctx)) }()
	// The clock starts right after a commit, so that every burst starts at the same point of the block period.
	if err := run.commitOne(ctx); err != nil {
		return Throughput{}, fmt.Errorf("the first transaction of the burst failed: %w", err)
	}
	run.mutex.Lock()
	run.start, run.end, run.result.Elapsed = time.Now(), time.Now().Add(b.Duration), b.Duration
	run.mutex.Unlock()
	sending, stop := context.WithTimeout(ctx, b.Duration)
	defer stop()
	if b.Rate > 0 {
		run.turns = make(chan struct{}, b.Rate)
		go run.pace(sending, time.Second/time.Duration(b.Rate))
	}
	for range b.Senders {
		run.tasks.Go(func() { run.send(ctx, sending, b.Pending/b.Senders) })
	}
	run.tasks.Wait()
	run.mutex.Lock()
	defer run.mutex.Unlock()
	// A network that has halted produces no block that ends the window.
	run.result.window = max(run.result.window, min(run.end.Sub(run.windowStart), b.Duration), time.Nanosecond)
	return run.result, context.Cause(ctx)
}

type burstRun struct {
	connection burstConnection
	start, end time.Time
	tasks      sync.WaitGroup
	waiting    sync.Map // transaction ID -> chan time.Time
	// turns has one value for each transaction that may be sent. It is nil without a rate limit.
	turns chan struct{}

	mutex sync.Mutex
	// block is closed and replaced at each block.
	block       chan struct{}
	result      Throughput
	windowStart time.Time
}

// pace issues one turn per interval. The senders can catch up on up to one second of turns.
func (r *burstRun) pace(sending context.Context, interval time.Duration) {
	defer close(r.turns)
	for next := time.Now(); Sleep(sending, time.Until(next)) == nil; next = next.Add(interval) {
		select {
		case r.turns <- struct{}{}:
		default:
		}
	}
}

func (r *burstRun) follow(ctx context.Context) error {
	for {
		ids, err := r.connection.nextBlock(ctx)
		if err != nil {
			return fmt.Errorf("cannot read the next block: %w", err)
		}
		now, committed := time.Now(), 0
		r.mutex.Lock()
		for _, id := range ids {
			if commit, found := r.waiting.LoadAndDelete(id); found {
				commit.(chan time.Time) <- now
				committed++
			}
		}
		if r.windowStart.IsZero() {
			if !r.start.IsZero() && (committed > 0 || now.Sub(r.start) >= longestRampUp) {
				r.windowStart = now
			}
		} else if r.result.window < r.end.Sub(r.windowStart) {
			r.result.window = now.Sub(r.windowStart)
			r.result.inWindow += committed
		}
		close(r.block)
		r.block = make(chan struct{})
		r.mutex.Unlock()
	}
}

// submit sends one transaction. After a rejection it tries again at each block, until `retrying` ends.
func (r *burstRun) submit(ctx, retrying context.Context, account string, sequence uint64) (<-chan time.Time, error) {
	id, submit := r.connection.prepare(account, sequence, nil)
	commit := make(chan time.Time, 1)
	r.waiting.Store(id, commit)
	for {
		err := submit(ctx)
		// An earlier attempt may have arrived although it returned an error.
		if err == nil || len(commit) > 0 {
			return commit, nil
		}
		r.mutex.Lock()
		r.result.Add(Throughput{Rejected: 1, LastRejection: err})
		block := r.block
		r.mutex.Unlock()
		select {
		case <-block:
		case <-time.After(rejectionPause):
		case <-retrying.Done():
		}
		if retrying.Err() != nil || ctx.Err() != nil {
			return nil, err
		}
	}
}

func (r *burstRun) commitOne(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, burstTimeout)
	defer cancel()
	commit, err := r.submit(ctx, ctx, rand.Text(), 0)
	if err != nil {
		return err
	}
	select {
	case <-commit:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// send is one sender. A lost transaction blocks all later nonces of its account, so the sender then opens a new account.
func (r *burstRun) send(ctx, sending context.Context, pending int) {
	slots := make(chan struct{}, pending)
	for {
		var blocked atomic.Bool
		account := rand.Text()
		for sequence := uint64(0); ; sequence++ {
			// Each pending transaction frees its slot within burstTimeout.
			slots <- struct{}{}
			if r.turns != nil {
				<-r.turns
			}
			if sending.Err() != nil {
				return
			}
			if blocked.Load() {
				break
			}
			sent := time.Now()
			attempt, cancel := context.WithTimeout(ctx, burstTimeout)
			commit, err := r.submit(attempt, sending, account, sequence)
			if err != nil {
				cancel()
				break
			}
			r.tasks.Go(func() {
				defer cancel()
				if !r.record(attempt, sent, commit) {
					blocked.Store(true)
				}
				<-slots
			})
		}
		<-slots
	}
}

// record waits for the outcome of an accepted transaction, and reports whether it was committed.
func (r *burstRun) record(ctx context.Context, sent time.Time, commit <-chan time.Time) bool {
	var committed time.Time
	select {
	case committed = <-commit:
	case <-ctx.Done():
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if committed.IsZero() {
		r.result.Failed++
		return false
	}
	r.result.Latencies = append(r.result.Latencies, committed.Sub(sent))
	r.result.Elapsed = max(r.result.Elapsed, committed.Sub(r.start))
	return true
}

package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// SendInterval is the time between two transactions. Set it before the first call of Send.
var SendInterval = 500 * time.Millisecond

// attemptTimeout limits the time from sending a transaction to one node until that node has committed it.
const attemptTimeout = 25 * time.Second

// transaction is the record of one numbered transaction.
type transaction struct {
	label, id string
	// finished is zero while the transaction is in flight.
	sent, finished time.Time
	retried        bool
	err            error
	// mayBeLost marks a transaction that a restored network does not have to contain.
	mayBeLost bool
}

func (t transaction) acknowledged() bool { return !t.finished.IsZero() && t.err == nil }

// Traffic sends numbered transactions and records which of them were acknowledged as committed.
type Traffic struct {
	// Reloads makes a Fabric client reload its credentials before a retry.
	Reloads atomic.Bool
	Cluster *Cluster
	Ledger  Ledger

	service      atomic.Pointer[Pod]
	mutex        sync.Mutex
	transactions []transaction
	// final has the block hashes that Verify has seen, by height.
	final []string
}

// Send starts the traffic, which continues until the context of the cluster ends.
func Send(cluster *Cluster, ledger Ledger) *Traffic {
	t := &Traffic{Cluster: cluster, Ledger: ledger}
	prefix := rand.Text()[:8]
	cluster.children.Go(func() {
		for number := 0; Sleep(cluster.ctx, SendInterval) == nil; number++ {
			record := transaction{label: fmt.Sprintf("%s-%d", prefix, number), sent: time.Now()}
			t.mutex.Lock()
			t.transactions = append(t.transactions, record)
			t.mutex.Unlock()
			cluster.children.Go(func() { t.send(number, record) })
		}
	})
	return t
}

// UseService sends transactions and their retries to a Service until stop is called. host is the name that TLS verifies.
func (t *Traffic) UseService(host, address string) (stop func()) {
	t.service.Store(&Pod{Node: host, Workload: host, Kind: t.Ledger.Kinds()[0], serviceAddress: address})
	return func() { t.service.Store(nil) }
}

// send tries one node, and after an error one other node.
func (t *Traffic) send(number int, record transaction) {
	node, id, err := t.attempt(number, record.label, "")
	if err != nil {
		first := err
		record.retried = true
		// Without a leader, every peer rejects the transaction in the same way, so an immediate retry cannot succeed.
		if rejection, ok := errors.AsType[*rpcError](err); ok && rejection.NoLeader {
			_ = Sleep(t.Cluster.ctx, FabricElection)
		}
		if fabric, ok := t.Ledger.(*Fabric); ok && t.Reloads.Load() {
			first = errors.Join(first, fabric.Reload(t.Cluster.ctx))
		}
		// Fabric invalidates a transaction that is endorsed before a policy change and ordered after it. A sole peer gets the retry too.
		if rejection, ok := errors.AsType[*rpcError](err); ok && rejection.PolicyFailure {
			log.Printf("resubmitting the transaction of %s: %v", record.sent.Format("15:04:05.000"), err)
			if len(t.Cluster.Pods("peer")) == 1 {
				node = ""
			}
		}
		if _, id, err = t.attempt(number, record.label, node); err != nil {
			err = fmt.Errorf("%w; retry: %w", first, err)
		}
	}
	record.id, record.err, record.finished = id, err, time.Now()
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.transactions[number] = record
}

// attempt chooses among the ready nodes in turn, as a load balancer does.
func (t *Traffic) attempt(number int, label, except string) (node, id string, err error) {
	pods := slices.DeleteFunc(t.Cluster.Pods(t.Ledger.Kinds()[0]), func(pod Pod) bool { return !pod.Ready || pod.Node == except })
	if service := t.service.Load(); service != nil {
		pods = []Pod{*service}
	}
	if len(pods) == 0 {
		return "", "", errors.New("no node is ready")
	}
	pod := pods[number%len(pods)]
	ctx, cancel := context.WithTimeout(t.Cluster.ctx, attemptTimeout)
	defer cancel()
	id, err = t.Ledger.Submit(ctx, pod, label)
	if ctx.Err() == nil {
		t.Cluster.Report(pod, err)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", pod.Node, err)
	}
	return pod.Node, id, err
}

func (t *Traffic) snapshot() []transaction {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return slices.Clone(t.transactions)
}

// AllowLoss exempts the transactions that were acknowledged between a time and now from Verify.
func (t *Traffic) AllowLoss(since time.Time) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for i, record := range t.transactions {
		t.transactions[i].mayBeLost = record.mayBeLost || record.finished.After(since)
	}
}

// Summary describes the transactions that were sent in a period.
type Summary struct {
	Sent, Acknowledged, Retried, InFlight int
	// Failures has an error for each transaction that failed on both attempts.
	Failures []error
	// LongestPause is the longest time within the period in which no transaction was acknowledged.
	LongestPause time.Duration
}

// Summarize describes the period between two times.
func (t *Traffic) Summarize(from, to time.Time) (summary Summary) {
	times := []time.Time{from, to}
	for _, record := range t.snapshot() {
		if record.acknowledged() && record.finished.After(from) && record.finished.Before(to) {
			times = append(times, record.finished)
		}
		if record.sent.Before(from) || record.sent.After(to) {
			continue
		}
		summary.Sent++
		if record.retried {
			summary.Retried++
		}
		switch {
		case record.finished.IsZero():
			summary.InFlight++
		case record.err == nil:
			summary.Acknowledged++
		default:
			summary.Failures = append(summary.Failures, fmt.Errorf("sent at %s: %w", record.sent.Format(time.TimeOnly), record.err))
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	for i := 1; i < len(times); i++ {
		summary.LongestPause = max(summary.LongestPause, times[i].Sub(times[i-1]))
	}
	return summary
}

// Settle waits for the outcome of every transaction that was sent in the period, and then describes the period.
func (t *Traffic) Settle(from, to time.Time) Summary {
	for {
		if summary := t.Summarize(from, to); summary.InFlight == 0 || Sleep(t.Cluster.ctx, 200*time.Millisecond) != nil {
			return summary
		}
	}
}

// AwaitCommit waits until a transaction that is sent from now on has been acknowledged.
func (t *Traffic) AwaitCommit(timeout time.Duration) error {
	start := time.Now()
	return Eventually(t.Cluster.ctx, timeout, 200*time.Millisecond, func() error {
		summary := t.Summarize(start, time.Now())
		if summary.Acknowledged > 0 {
			return nil
		}
		cause := errors.New("every transaction is still in flight")
		if count := len(summary.Failures); count > 0 {
			cause = summary.Failures[count-1]
		}
		return fmt.Errorf("the client cannot commit for %s: %w", timeout, cause)
	})
}

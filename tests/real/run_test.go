package real

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chain.dev/real/client"
)

// pauseAllowance is added to a round change for the next block, the client's polling and scheduling delays.
const pauseAllowance = 5 * time.Second

type scenario struct {
	name  string
	steps func(*run)
	// seamless scenarios must not fail a transaction, or exceed the network's pause limit.
	seamless bool
	// initial, if set, gives the scenario a new chain with these settings.
	initial *settings
	// create, if set, replaces the default creation of the chain and the start of the traffic.
	create func(*run)
}

// run is one scenario on one chain.
type run struct {
	*chain
	t        *testing.T
	problems []string
	// parent is the run of alpha, if this run acts for another party.
	parent *run
}

func (r *run) execute(s scenario) {
	r.usable = false
	start := time.Now()
	var summary client.Summary
	defer func() {
		if !r.usable && r.traffic != nil {
			summary = r.traffic.Summarize(start, time.Now())
		}
		results = append(results, result{r.name, s.name, time.Since(start), summary, r.problems})
		for _, failure := range summary.Failures[:min(5, len(summary.Failures))] {
			log.Printf("failed transaction: %v", failure)
		}
		if r.t.Failed() {
			if err := r.saveLogs(s.name); err != nil {
				r.t.Error(err)
			}
		}
	}()
	if r.traffic == nil {
		if s.initial != nil {
			r.settings = *s.initial
		}
		if s.create != nil {
			s.create(r)
		} else {
			r.create()
		}
		start = time.Now()
	}
	s.steps(r)
	r.awaitCommit()
	end := time.Now()
	r.verify()
	summary = r.traffic.Settle(start, end)
	r.usable = true
	if s.seamless {
		if len(summary.Failures) > 0 {
			r.errorf("%d of %d transactions failed; the first was %v", len(summary.Failures), summary.Sent, summary.Failures[0])
		}
		r.expectShortPause(summary)
	}
}

func (r *run) create() {
	if r.prepare != nil {
		r.prepare(r)
	}
	r.must("create", "-f", r.file(r.settings), "--wait", timeoutFlag())
	r.startTraffic()
}

// startTraffic returns when the first transaction is committed.
func (r *run) startTraffic() {
	ledger, err := client.Open(r.cluster, r.protocol)
	r.check(err)
	r.traffic = client.Send(r.cluster, ledger)
	r.awaitCommit()
}

// errorf records a problem, and the scenario continues.
func (r *run) errorf(format string, args ...any) {
	r.t.Helper()
	owner := cmp.Or(r.parent, r)
	owner.problems = append(owner.problems, fmt.Sprintf(format, args...))
	r.t.Errorf(format, args...)
}

// check ends the scenario if there is an error.
func (r *run) check(err error) {
	r.t.Helper()
	if err != nil {
		r.errorf("%v", err)
		r.t.FailNow()
	}
}

// await ends the scenario unless the condition becomes true within the timeout.
func (r *run) await(condition func() error) {
	r.t.Helper()
	r.check(client.Eventually(interrupted, timeout, 500*time.Millisecond, condition))
}

func (r *run) sleep(duration time.Duration) { r.check(client.Sleep(interrupted, duration)) }

// try runs kubectl-chain.
func (r *run) try(args ...string) outcome { return r.exec(interrupted, binary, args...) }

// must runs kubectl-chain, and ends the scenario if the command fails.
func (r *run) must(args ...string) {
	r.t.Helper()
	r.succeed(r.try(args...))
}

func (r *run) kubectl(args ...string) {
	r.t.Helper()
	r.succeed(r.exec(interrupted, "kubectl", args...))
}

// decode runs a command with `-o json`. It accepts a failure with valid output, because health checks report problems that way.
func (r *run) decode(result any, program string, args ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(interrupted, timeout)
	defer cancel()
	var stderr strings.Builder
	command := r.cluster.Command(ctx, program, append(args, "-o", "json")...)
	command.Stderr = &stderr
	output, exit := command.Output()
	if err := json.Unmarshal(output, result); err != nil {
		r.check(fmt.Errorf("`%s`: %w: %s", command, errors.Join(exit, err), &stderr))
	}
}

func (r *run) succeed(o outcome) {
	r.t.Helper()
	if o.err != nil {
		r.check(errors.New(o.String()))
	}
}

func timeoutFlag() string { return fmt.Sprintf("--timeout=%.0fs", timeout.Seconds()) }

// file writes chain.yaml and returns its path.
func (r *run) file(s settings) string {
	spec := r.spec(s)
	if s.schedules != nil {
		spec["schedules"] = s.schedules
	}
	if s.storage != nil {
		spec["storage"] = s.storage
	}
	if s.arbitraryUser {
		assignArbitraryUser(spec)
	}
	// Small CPU requests let every network fit on a small cluster.
	for _, service := range spec["services"].(object) {
		if service := service.(object); service["image"] != nil && !r.defaultResources {
			service["resources"] = object{"requests": object{"cpu": "10m"}}
		}
	}
	text, err := json.Marshal(object{"metadata": object{"name": chainName}, "spec": spec})
	r.check(err)
	folder := r.t.TempDir()
	if s.fromSource {
		r.writeSource(folder, s)
	}
	if r.genesis != "" {
		r.check(os.WriteFile(filepath.Join(folder, "genesis.json"), []byte(r.genesis), 0o600))
	}
	path := filepath.Join(folder, "chain.yaml")
	r.check(os.WriteFile(path, text, 0o600))
	return path
}

// apply changes chain.yaml and waits until the change is complete.
func (r *run) apply(change func(*settings)) {
	r.t.Helper()
	change(&r.settings)
	r.must("apply", "-f", r.file(r.settings), "--wait", timeoutFlag())
}

func (r *run) fabric() *client.Fabric { return r.traffic.Ledger.(*client.Fabric) }

func (r *run) pod(node string) client.Pod {
	r.t.Helper()
	pod, err := r.cluster.Pod(node)
	r.check(err)
	return pod
}

// awaitNewPod waits until the node has another pod, whose containers have started.
func (r *run) awaitNewPod(old client.Pod) {
	r.t.Helper()
	r.await(func() error {
		if pod, err := r.cluster.Pod(old.Node); err != nil || pod.UID == old.UID || !pod.Started {
			return fmt.Errorf("%s has no new running pod", old.Node)
		}
		return nil
	})
}

func (r *run) awaitStopped(nodes ...string) {
	r.t.Helper()
	r.await(func() error {
		for _, node := range nodes {
			if _, err := r.cluster.Pod(node); err == nil {
				return fmt.Errorf("%s still has a pod", node)
			}
		}
		return nil
	})
}

// ask retries a request to a node until it succeeds.
func (r *run) ask(node string, request func(context.Context, client.Pod) error) {
	r.t.Helper()
	r.await(func() error {
		ctx, cancel := context.WithTimeout(interrupted, 30*time.Second)
		defer cancel()
		pod, err := r.cluster.Pod(node)
		if err != nil {
			return err
		}
		// A port-forward can hang after a network partition.
		if err = request(ctx, pod); ctx.Err() != nil {
			r.cluster.Report(pod, err)
		}
		return err
	})
}

func (r *run) status() outcome { return r.try("status", chainName, "--probe") }
func (r *run) doctor() outcome { return r.try("doctor", chainName) }

// expectUnhealthy checks that `status --probe` and `doctor` fail now, and that their output contains the hint.
func (r *run) expectUnhealthy(situation, hint string) {
	r.t.Helper()
	r.expectFailure(r.status(), situation, hint)
	r.expectFailure(r.doctor(), situation, hint)
}

func (r *run) expectFailure(o outcome, situation, hint string) {
	r.t.Helper()
	if !o.refused() {
		r.errorf("`%s`: %s although %s", o.command, o.status(), situation)
	} else if !strings.Contains(o.output, hint) {
		r.errorf("`%s` does not name `%s` although %s", o.command, hint, situation)
	}
}

// awaitHealthy waits until `status --probe` and `doctor` exit with 0.
func (r *run) awaitHealthy() {
	r.t.Helper()
	for _, command := range []func() outcome{r.status, r.doctor} {
		r.check(client.Eventually(interrupted, timeout, 5*time.Second, func() error {
			if o := command(); o.err != nil {
				return fmt.Errorf("after recovery: %s", o)
			}
			return nil
		}))
	}
}

// awaitCommit ends the scenario if the client cannot commit. In that case the health checks must fail too.
func (r *run) awaitCommit() {
	r.t.Helper()
	if err := r.traffic.AwaitCommit(timeout / 2); err != nil {
		r.errorf("%v", err)
		r.expectUnhealthy("the client cannot commit", "")
		r.t.FailNow()
	}
}

// verify runs the checks that follow every scenario.
func (r *run) verify() {
	r.t.Helper()
	for _, party := range r.parties() {
		party.verifyBlocks()
		party.awaitHealthy()
		if !r.hasNoTestTransaction {
			party.must("test", chainName, timeoutFlag())
		}
	}
}

// verifyBlocks checks that the nodes of one party have every acknowledged transaction, and have not forked.
func (r *run) verifyBlocks() {
	r.t.Helper()
	r.check(r.traffic.VerifyParty(r.cluster, cmp.Or(r.ledger, r.traffic.Ledger), r.nodes(), timeout))
}

func (r *run) expectShortPause(summary client.Summary) {
	r.t.Helper()
	if limit := r.pauseLimit(); summary.LongestPause > limit {
		r.errorf("no transaction was committed for %.1fs; the limit is %s", summary.LongestPause.Seconds(), limit)
	}
}

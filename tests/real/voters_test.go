package real

import (
	"context"
	"fmt"
	"strings"
	"time"

	"chain.dev/real/client"
)

// expectProgress checks that the network stays within its pause limit during the steps.
func (r *run) expectProgress(steps func()) {
	start := time.Now()
	steps()
	r.expectShortPause(r.traffic.Summarize(start, time.Now()))
}

func (r *run) awaitVoters(expected int) {
	r.t.Helper()
	r.ask(r.voter(0), func(ctx context.Context, pod client.Pod) error {
		count, err := r.traffic.Ledger.Voters(ctx, pod)
		if err == nil && count != expected {
			err = fmt.Errorf("the chain has %d voters instead of %d", count, expected)
		}
		return err
	})
}

func stopVoter(r *run) {
	first, second := r.voter(1), r.voter(2)
	r.must("stop", chainName, first)
	if o := r.try("stop", chainName, second); !o.refused() || !strings.Contains(o.output, "must run") {
		r.errorf("a second stop that breaks quorum was not refused: %s", o)
		r.must("start", chainName, second)
		r.awaitCommit()
	}
	r.awaitStopped(first)
	// The wait is long enough for the stopped voter to miss its turn as proposer.
	r.expectProgress(func() { r.sleep(r.pauseLimit() + 2*pauseAllowance) })
	r.must("start", chainName, first)
}

func loseQuorum(r *run) {
	first, second := r.voter(1), r.voter(2)
	r.must("stop", chainName, first, second, "--allow-quorum-loss")
	r.awaitStopped(first, second)
	r.sleep(pauseAllowance)
	halted := time.Now()
	// A consensus with a remedy gets the time to back off to long rounds.
	if r.sleep(r.roundChange); r.remedy != "" {
		r.sleep(4 * r.roundChange)
	}
	r.expectUnhealthy("the chain has lost its quorum", "")
	r.expectFailure(r.try("test", chainName, "--timeout=5s"), "the chain has lost its quorum", "")
	if count := r.traffic.Summarize(halted, time.Now()).Acknowledged; count > 0 {
		r.errorf("%d transactions were acknowledged without a quorum", count)
	}

	r.must("start", chainName, first, second)
	restarted := time.Now()
	r.check(client.Eventually(interrupted, timeout, 3*time.Second, func() error {
		if r.traffic.Summarize(restarted, time.Now()).Acknowledged > 0 {
			return nil
		}
		o := r.status()
		if o.err == nil {
			if err := r.traffic.AwaitCommit(r.roundChange + pauseAllowance); err != nil {
				r.errorf("`%s` exited with 0, but %v", o.command, err)
			}
			return nil
		}
		if r.remedy != "" && strings.Contains(o.output, "run "+r.remedy) {
			r.must("run", r.remedy, "--chain", chainName)
			return nil
		}
		return fmt.Errorf("the chain does not resume: %s", o)
	}))
}

// expectNoOrphanedVote runs a command that would remove the node of the newest voter. The command must refuse, or remove the
// vote too. The result is true if the command has removed the voter.
func (r *run) expectNoOrphanedVote(args ...string) bool {
	r.t.Helper()
	o := r.try(args...)
	if o.err != nil {
		if !o.refused() || !strings.Contains(o.output, "remove") {
			r.errorf("expected a refusal that says how to remove the vote: %s", o)
		}
		return false
	}
	r.sleep(r.roundChange)
	r.ask(r.voter(0), func(ctx context.Context, pod client.Pod) error {
		count, err := r.traffic.Ledger.Voters(ctx, pod)
		if err == nil && count != r.voters {
			r.expectUnhealthy("a voter has no node", "")
			r.check(fmt.Errorf("`%s` removed the node of %s and left its vote", o.command, r.voter(r.voters)))
		}
		return err
	})
	return true
}

// addRemoveValidator is for a consensus whose validators are voted in and out with operations.
func addRemoveValidator(r *run) {
	original, validator := r.settings, "validator="+r.voter(r.voters)
	r.apply(func(s *settings) { s.extraVoters = 1 })
	r.check(r.traffic.Verify(r.nodes(), timeout))
	r.must("run", "add-validator", validator, "--chain", chainName)
	r.awaitVoters(r.voters + 1)
	r.awaitCommit()
	if !r.expectNoOrphanedVote("apply", "-f", r.file(original), timeoutFlag()) {
		r.must("run", "remove-validator", validator, "--chain", chainName)
	}
	r.apply(func(s *settings) { *s = original })
	r.awaitVoters(r.voters)
}

// addRemoveMember is for a consensus whose membership follows the number of nodes.
func addRemoveMember(r *run) {
	r.apply(func(s *settings) { s.extraVoters = 1 })
	r.awaitVoters(r.voters + 1)
	r.check(r.traffic.Verify(r.nodes(), timeout))
	r.apply(func(s *settings) { s.extraVoters = 0 })
	r.awaitVoters(r.voters)
}

func addRemoveOrderer(r *run) {
	r.must("run", "orderer-add", "--chain", chainName)
	r.settings.extraVoters = 1
	r.awaitVoters(r.voters + 1)
	r.check(r.traffic.Verify(r.nodes(), timeout))
	if !r.expectNoOrphanedVote("rollback", chainName, timeoutFlag()) {
		r.must("run", "orderer-remove", r.voter(r.voters), "--chain", chainName)
	}
	r.settings.extraVoters = 0
	r.awaitVoters(r.voters)
	r.awaitStopped(r.voter(r.voters))
}

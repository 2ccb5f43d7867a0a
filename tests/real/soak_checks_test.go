package real

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// reconnectAllowance is the time that the client needs to give up a request and to replace a port-forward.
const reconnectAllowance = 30 * time.Second

var (
	soakRemedyPattern = regexp.MustCompile(
		"(?m)kubectl chain ((?:apply|repair|restart|rollback|rotate|run|start|doctor \\S+ --fix)\\b.*?)(?:[;`]|, |$)")
	// urgentWarnings need their remedy before the next step. Other warnings are advice, which could undo a step.
	urgentWarnings = []string{
		"command-interrupted", "health-check-pending", "plugin/gateway-outdated", "upgrade-pending", "volume-full", "volume-resize-pending",
	}
)

func (f finding) isError() bool { return f.Severity == "error" }

// diagnose runs `doctor`. If there is no error, the client must be able to commit.
func (s *soak) diagnose() []finding {
	findings := s.findings()
	for _, found := range findings {
		if found.Code == "duplicate-identity" {
			s.check(fmt.Errorf("a key runs twice: %s", found.Message))
		}
	}
	if !slices.ContainsFunc(findings, finding.isError) {
		if err := s.traffic.AwaitCommit(s.pauseLimit() + reconnectAllowance); err != nil {
			s.check(fmt.Errorf("`doctor` reports no error, but %w", err))
		}
	}
	return findings
}

// remedyFor returns the command of a finding, or nil if an operator should not run it now.
func (s *soak) remedyFor(f finding) []string {
	args := f.commandMatching(soakRemedyPattern)
	needsPowerOff := slices.Contains(args, "--original-is-gone") || slices.Contains(args, "--delete-unreachable-volumes")
	switch {
	case needsPowerOff && !s.poweredOff:
		return nil
	case f.isError() && s.damaged, !f.isError() && slices.Contains(urgentWarnings, f.Code):
		return args
	case slices.Contains(args, "--rebalance") && !s.poweredOff:
		return args
	}
	return nil
}

// heal follows `doctor` until it reports no error. It waits if an error has no remedy.
func (s *soak) heal() {
	attempts := map[string]int{}
	for count, deadline := 0, time.Now().Add(2*timeout); ; s.sleep(2 * time.Second) {
		findings := s.diagnose()
		broken := slices.ContainsFunc(findings, finding.isError)
		var commands [][]string
		for _, found := range findings {
			if args := s.remedyFor(found); args != nil && !(broken && found.Code == "placement") {
				commands = append(commands, args)
			}
		}
		if !broken && commands == nil {
			return
		}
		if time.Now().After(deadline) || commands != nil && count == 2*maxRemedies {
			s.check(fmt.Errorf("after %d remedies, `doctor` still reports %+v", count, findings))
		}
		if commands == nil {
			continue
		}
		// A remedy exits with 1 while another node is still broken, so the other remedies come before a repetition.
		args := slices.MinFunc(commands, func(a, b []string) int { return attempts[fmt.Sprint(a)] - attempts[fmt.Sprint(b)] })
		attempts[fmt.Sprint(args)]++
		if s.succeedOrRefuse(s.try(args...)) {
			s.sleep(pauseAllowance)
		}
		s.remedies++
		count, deadline = count+1, time.Now().Add(2*timeout)
	}
}

// succeedOrRefuse ends the run after a crash, a usage error or a timeout.
func (s *soak) succeedOrRefuse(o outcome) (refused bool) {
	s.t.Helper()
	if !o.refused() {
		s.succeed(o)
	}
	return o.refused()
}

// checkInvariants follows each step.
func (s *soak) checkInvariants() {
	if s.partnerNodes != nil {
		s.checkParties()
		return
	}
	s.heal()
	s.await(func() error {
		var running []string
		for _, pod := range s.cluster.Pods(s.traffic.Ledger.Kinds()...) {
			running = append(running, pod.Node)
		}
		slices.Sort(running)
		if expected := slices.Sorted(slices.Values(s.nodes())); !slices.Equal(running, expected) {
			return fmt.Errorf("the pods belong to %v instead of %v", running, expected)
		}
		return nil
	})
	if s.isFabric() {
		s.check(s.fabric().Reload(interrupted))
	}
	s.check(s.traffic.Verify(s.nodes(), timeout))
	// The client cannot count BFT consenters.
	if s.name != soakBFT {
		s.awaitVoters(s.voters + s.settings.extraVoters)
	}
	if s.isFabric() {
		s.expectChaincodeVersion()
		s.checkPrivateValues()
	}
}

// forgetBlocks makes the next check read the whole ledger of these nodes.
func (s *soak) forgetBlocks(nodes ...string) {
	if s.isFabric() {
		for _, node := range nodes {
			delete(s.fabric().BlockCache, node)
		}
	}
}

func TestUnitSoakRemedies(t *testing.T) {
	for remedy, expected := range map[string]string{
		"run: kubectl chain doctor real --fix -n a":                        "doctor real --fix",
		"run `kubectl chain rotate node1 -n a` again":                      "rotate node1 -y",
		"kubectl chain repair node1 -n a\nor wait":                         "repair node1 -y",
		"kubectl chain run cert-renew only=a,b -n a, then wait":            "run cert-renew only=a,b",
		"kubectl chain doctor real -n a":                                   "",
		"if it is off: kubectl chain repair node1 --original-is-gone -n a": "",
	} {
		found := finding{Severity: "error", Remedy: remedy}
		if command := strings.Join((&soak{damaged: true}).remedyFor(found), " "); command != expected {
			t.Errorf("%q gives %q instead of %q", remedy, command, expected)
		}
		if (&soak{}).remedyFor(found) != nil {
			t.Errorf("%q would hide an error of an undisturbed change", remedy)
		}
	}
}

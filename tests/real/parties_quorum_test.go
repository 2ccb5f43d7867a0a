package real

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

func init() {
	registerNetwork(quorumParties("goquorum-three-parties",
		scenario{name: "absent-validator", create: createParties, steps: refuseWithAbsentValidator},
		scenario{name: "concurrent-changes", create: createParties, steps: changeConcurrently},
		scenario{name: "rotate-key", create: createParties, steps: rotateWithPrintedCommands},
		scenario{name: "restore-majority", create: createParties, steps: restoreQuorumMajority},
	))
}

func partyBackup(archive string) []string {
	return []string{"backup", chainName, "-o", archive, "-r", agePublicKey, timeoutFlag()}
}

// refuseWithAbsentValidator checks that no party can take a second validator down.
func refuseWithAbsentValidator(r *run) {
	beta, gamma, start := r.party("beta"), r.party("gamma"), time.Now()
	gamma.must("stop", "node0", "--wait", timeoutFlag())
	for _, args := range [][]string{
		{"stop", "node0"},
		{"apply", chainName, "--client-verbosity=2"},
		partyBackup("refused.age"),
		{"delete", chainName, "--purge", "-y"},
	} {
		beta.expectFailure(beta.try(args...), "gamma's validator is down", "gamma")
	}
	r.expectFailure(r.try("apply", chainName, "--client-verbosity=2"), "gamma's validator is down", "gamma")
	for _, o := range []outcome{r.status(), r.doctor()} {
		if !strings.Contains(o.output, "not connected") || !strings.Contains(o.output, "gamma") || strings.Contains(o.output, "tolerance: 1 voter") {
			r.errorf("`%s` does not report gamma's absent validator", o.command)
		}
	}
	gamma.must("start", "node0", "--wait", timeoutFlag())
	r.expectNoFailureSince(start, "while one validator was down")
}

// changeConcurrently lets a party with one validator back up, first alone and then while another party restarts its validators.
func changeConcurrently(r *run) {
	gamma := r.party("gamma")
	gamma.must(partyBackup("alone.age")...)
	gamma.awaitHealthy()
	r.runConcurrently([]*run{r, gamma}, []string{"apply", chainName, "--client-verbosity=2", "--wait", timeoutFlag()}, partyBackup("together.age"))
}

// tryConcurrently starts one command for each party at the same time.
func tryConcurrently(parties []*run, commands ...[]string) []outcome {
	outcomes := make([]outcome, len(parties))
	var group sync.WaitGroup
	for index, party := range parties {
		group.Go(func() { outcomes[index] = party.try(commands[index]...) })
	}
	group.Wait()
	return outcomes
}

// runConcurrently is like tryConcurrently, but a party that is refused tries again.
func (r *run) runConcurrently(parties []*run, commands ...[]string) {
	start := time.Now()
	outcomes := tryConcurrently(parties, commands...)
	for index, party := range parties {
		if outcomes[index].refused() {
			r.awaitCommit()
			outcomes[index] = party.try(commands[index]...)
		}
		party.succeed(outcomes[index])
	}
	r.expectShortPause(r.traffic.Settle(start, time.Now()))
}

var printedCommand = regexp.MustCompile(`(?m)hint: (?:ask (.+) to run: )?kubectl[ -]chain (.+?)(?: -n \S+)?(?: > (\S+))?$`)

// rotateWithPrintedCommands replaces beta's validator key. Each party runs only what `rotate` prints.
func rotateWithPrintedCommands(r *run) {
	beta, start, count := r.party("beta"), time.Now(), 0
	for attempt := 1; ; attempt++ {
		o := beta.try("rotate", "node0", timeoutFlag())
		if count++; o.err == nil {
			break
		}
		if attempt == 3 || !o.refused() {
			r.check(fmt.Errorf("the printed commands did not finish the rotation: %s", o))
		}
		for _, match := range printedCommand.FindAllStringSubmatch(o.output, -1) {
			names, args, file := strings.Split(match[1], " and "), strings.Fields(match[2]), match[3]
			if match[1] != "" && !strings.HasSuffix(match[0], " -n NAMESPACE") {
				r.errorf("a command for another party has beta's namespace: %s", match[0])
			}
			var bundle string
			if file != "" {
				bundle, count = beta.stdout(binary, args...), count+1
			}
			for _, party := range r.parties() {
				if file != "" {
					r.check(os.WriteFile(filepath.Join(party.cluster.Home, file), []byte(bundle+"\n"), 0o600))
				} else if slices.Contains(names, party.partyName) {
					party.must(args...)
					count++
				}
			}
		}
	}
	log.Printf("the rotation took %d commands", count)
	r.awaitVoters(4)
	r.expectNoFailureSince(start, "during the rotation")
}

// restoreQuorumMajority restores validators that can commit alone, from a backup that lacks acknowledged transactions.
func restoreQuorumMajority(r *run) {
	beta, gamma := r.party("beta"), r.party("gamma")
	for _, party := range []*run{beta, r, beta} {
		party.must("run", "remove-validator", "gamma-node0")
	}
	r.awaitVoters(3)
	ports := func() string {
		return r.stdout("kubectl", "get", "services", "-o", `jsonpath={..ports[?(@.name=="p2p")].nodePort}`)
	}
	exported := ports()
	r.must(partyBackup("majority.age")...)
	r.awaitCommit()
	r.sleep(10 * time.Second)
	purge := []string{"delete", chainName, "--purge", "-y", timeoutFlag()}
	r.expectFailure(r.try(purge...), "the other parties need these validators", "--allow-quorum-loss")
	r.must(append(purge, "--allow-quorum-loss")...)
	r.awaitStopped(r.nodes()...)
	for _, party := range []*run{beta, gamma} {
		party.must("stop", "node0", "--wait", "--allow-quorum-loss", timeoutFlag())
	}

	r.check(os.WriteFile(filepath.Join(r.cluster.Home, "key"), []byte(agePrivateKey), 0o600))
	start := time.Now()
	r.expectFailure(r.try("restore", "majority.age", "-i", "key", "--timeout=45s"), "the other parties may be ahead", "--allow-data-loss")
	if r.traffic.Summarize(start, time.Now()).Acknowledged > 0 {
		r.errorf("the restored validators committed before they had seen the other parties")
	}
	for _, party := range []*run{beta, gamma} {
		party.must("start", "node0")
	}
	r.must("restore", "majority.age", "-i", "key", "--wait", timeoutFlag())
	if now := ports(); now != exported {
		r.errorf("the restore moved the peer ports from %s to %s", exported, now)
	}
}

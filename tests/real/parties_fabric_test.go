package real

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"chain.dev/real/client"
)

func init() {
	registerNetwork(fabricParties("fabric-shared-recovery", 1, 1,
		scenario{name: "orderer-down", create: createParties, steps: reportForeignOrderer},
		scenario{name: "restore-older", create: createParties, steps: restoreBehindPartner},
		scenario{name: "restore-current", create: createParties, steps: restoreLevelWithPartner},
		scenario{name: "leave", create: createParties, steps: leaveChannel},
		scenario{name: "lift-veto", create: createParties, steps: liftVeto},
	))
	registerNetwork(fabricParties("fabric-shared-ordering", 2, 1,
		scenario{name: "absent-orderer", create: createSharedOrdering, steps: refuseWithAbsentOrderer},
		scenario{name: "concurrent-changes", create: createSharedOrdering, steps: stopOrderersConcurrently},
		scenario{name: "remove-orderer", create: createSharedOrdering, steps: removeBetasOrderer},
		scenario{name: "lost-approvals", create: createParties, steps: loseApprovals},
	))
}

const alphasOrderer, betasOrderer = "orderer0.orderer", "orderer0.ordb"

func reportForeignOrderer(r *run) {
	beta, start := r.party("beta"), time.Now()
	r.expectFailure(r.try(partyBackup("refused.age")...), "beta needs this orderer", "would lose quorum")
	r.expectNoFailureSince(start, "during the refused backup")
	r.must("stop", alphasOrderer, "--allow-quorum-loss", "--wait", timeoutFlag())
	for _, o := range []outcome{beta.try("status"), beta.status(), beta.doctor(), r.try("status"), r.status()} {
		if !o.refused() || !strings.Contains(o.output, "no quorum") {
			r.errorf("`%s` must fail, and report the lost quorum", o.command)
		}
	}
	r.must("start", alphasOrderer, "--wait", timeoutFlag())
}

// purgeShared deletes alpha's chain, and returns the command that restores the archive.
func (r *run) purgeShared(archive string) []string {
	r.must("delete", chainName, "--purge", "-y", "--allow-quorum-loss", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	return []string{"restore", archive, "-i", r.writeFile(agePrivateKey), timeoutFlag()}
}

func (r *run) awaitError(text string) {
	r.check(client.Eventually(interrupted, timeout, 5*time.Second, func() error {
		if o := r.status(); !o.refused() || !strings.Contains(o.output, text) {
			return fmt.Errorf("`%s` does not report %q", o.command, text)
		}
		return nil
	}))
}

// restoreBehindPartner forces a fork, which both parties must detect. Beta follows the guide, and keeps its copy.
func restoreBehindPartner(r *run) {
	beta, began := r.party("beta"), time.Now()
	r.must(append(partyBackup("older.age"), "--allow-quorum-loss")...)
	r.awaitCommit()
	r.sleep(time.Minute)
	restore := r.purgeShared("older.age")
	r.traffic.AllowLoss(began)
	r.expectFailure(r.try(restore...), "beta has newer blocks", "of party beta is ahead")
	r.expectFailure(r.try("start", alphasOrderer), "the loss is not confirmed", "could fork")
	beta.must("stop", chainName, "--all", "--allow-quorum-loss")
	beta.must(partyBackup("before-loss.age")...)
	r.must(append(restore, "--allow-data-loss")...)
	beta.must("start", chainName, "--all")
	r.awaitError("has forked")
	beta.expectUnhealthy("the ledger has forked", "repair peer0.org3")
	beta.must("repair", "peer0.org3", "-y", timeoutFlag())
	if beta.stdout("kubectl", "exec", beta.pod("peer0.org3").Name, "-c", "peer", "--", "find", "/var/hyperledger/production/.discarded", "-name", "blockfile_*") == "" {
		r.errorf("the repair did not keep beta's blocks")
	}
}

// restoreLevelWithPartner needs no confirmation, because no block follows the backup.
func restoreLevelWithPartner(r *run) {
	beta := r.party("beta")
	// Every transaction needs the endorsement of this server.
	const server = client.FabricChaincode + ".org3"
	beta.must("stop", server, "--allow-quorum-loss", "--wait", timeoutFlag())
	r.sleep(5 * time.Second)
	r.must(append(partyBackup("current.age"), "--allow-quorum-loss")...)
	r.must(r.purgeShared("current.age")...)
	beta.must("start", server, "--wait", timeoutFlag())
}

var updateFile = regexp.MustCompile(`--file (\S+\.(?:pb|tx))`)

// signForBeta runs a command of beta that writes a channel update, which alpha signs and submits.
func (r *run) signForBeta(args ...string) { r.signFor(r.party("beta"), args...) }

// signFor runs a command of another party that writes a channel update, and then signs and submits the update.
func (r *run) signFor(author *run, args ...string) {
	o := author.try(args...)
	author.succeed(o)
	match := updateFile.FindStringSubmatch(o.output)
	if match == nil {
		r.check(fmt.Errorf("`%s` names no update file", o.command))
	}
	update, err := os.ReadFile(filepath.Join(author.cluster.Home, match[1]))
	r.check(err)
	r.must("run", "channel-submit", client.FabricChannel, "--file", r.writeFile(string(update)))
}

// leaveChannel follows the hint of a refused purge. Afterward, alpha can change the channel alone.
func leaveChannel(r *run) {
	r.discardChainAfterwards()
	beta, purge := r.party("beta"), []string{"delete", chainName, "--purge", "-y", timeoutFlag()}
	refusal := beta.try(purge...)
	beta.expectFailure(refusal, "the channel needs beta's keys", "channel-submit")
	removal := finding{Remedy: refusal.output}.commandMatching(regexp.MustCompile("kubectl chain (run channel-remove-org [^`]*)"))
	beta.signFor(r, removal...)
	beta.must(purge...)
	r.forgetParty(beta)
	r.expectOutput("updated channel", "run", "channel-update", client.FabricChannel, "maxMessageCount=17")
}

// liftVeto follows the hint of the admission. Afterward, alpha can remove beta without its signature.
func liftVeto(r *run) {
	r.discardChainAfterwards()
	beta := r.party("beta")
	beta.signFor(r, "run", "channel-update", client.FabricChannel, `policies={"Admins": "ANY Admins"}`)
	r.expectOutput("updated channel", "run", "channel-update", client.FabricChannel, "maxMessageCount=17")
	r.must("run", "channel-remove-org", client.FabricChannel, "org=Org3MSP")
	beta.must("delete", chainName, "--purge", "-y", timeoutFlag())
	r.forgetParty(beta)
}

// forgetParty removes the only partner, which has deleted its chain.
func (r *run) forgetParty(partner *run) {
	r.must("join", "--remove", partner.partyName, "--chain", chainName, timeoutFlag())
	r.partners = nil
	partner.remove()
}

// createSharedOrdering gives beta one of three consenters.
func createSharedOrdering(r *run) {
	createParties(r)
	beta, start := r.party("beta"), time.Now()
	add := []string{"run", "orderer-add", "org=ordb", "name=orderer0"}
	beta.must("apply", chainName, "--orderer-image", image("hyperledger/fabric-orderer:2.5.16"))
	beta.must(add...)
	beta.awaitHealthy()
	r.signForBeta(add...)
	r.signForBeta(add...)
	beta.must(add...)
	r.expectNoFailureSince(start, "while beta added its orderer")
	r.shareBundle(beta)
	r.awaitCommit()
}

func refuseWithAbsentOrderer(r *run) {
	beta := r.party("beta")
	beta.must("stop", betasOrderer, "--wait", timeoutFlag())
	r.expectFailure(r.try("stop", alphasOrderer), "beta's orderer is down", "of party beta is down")
	r.awaitFinding("warning", "party-node-down", betasOrderer)
	beta.must("start", betasOrderer, "--wait", timeoutFlag())
	r.must("stop", alphasOrderer, "--wait", timeoutFlag())
	for _, args := range [][]string{
		{"stop", betasOrderer},
		{"apply", chainName, "--orderer-logging=warning"},
		partyBackup("refused.age"),
		{"delete", chainName, "--purge", "-y"},
	} {
		beta.expectFailure(beta.try(args...), "alpha's orderer is down", "of party alpha is down")
	}
	beta.expectFailure(beta.try("run", "orderer-remove", betasOrderer), "alpha's orderer is down", alphasOrderer+" is down")
	r.must("start", alphasOrderer, "--wait", timeoutFlag())
}

func stopOrderersConcurrently(r *run) {
	beta := r.party("beta")
	beta.must(partyBackup("alone.age")...)
	r.awaitCommit()
	r.runConcurrently([]*run{r, beta},
		[]string{"restart", alphasOrderer, timeoutFlag()},
		[]string{"apply", chainName, "--orderer-logging=warning", "--wait", timeoutFlag()})
}

func removeBetasOrderer(r *run) {
	beta := r.party("beta")
	remove := []string{"run", "orderer-remove", betasOrderer}
	beta.must("stop", betasOrderer, "--wait", timeoutFlag())
	r.awaitCommit()
	start := time.Now()
	r.signForBeta(remove...)
	beta.must(remove...)
	r.expectNoFailureSince(start, "while beta removed its orderer")
	r.expectOutput("updated channel", "run", "channel-update", client.FabricChannel, "maxMessageCount=17")
}

// loseApprovals loses beta's only peer, which has the only copy of beta's chaincode approvals. Later peers must still catch up.
func loseApprovals(r *run) {
	beta := r.party("beta")
	for _, version := range []string{"version=1.1", "version=1.2"} {
		for _, party := range r.parties() {
			party.must("run", "chaincode-upgrade", client.FabricChaincode, version, "gateway=true")
		}
	}
	r.must("run", "bring-up")
	old := beta.pod("peer0.org3")
	beta.kubectl("delete", "pvc/"+old.Claims[0], "pod/"+old.Name)
	beta.must("apply", chainName, timeoutFlag())
	for _, args := range [][]string{{"repair", "peer0.org3", "-y"}, {"apply", chainName, "--peers=2", "--wait"}} {
		start := time.Now()
		beta.must(append(args, timeoutFlag())...)
		if time.Since(start) > 3*time.Minute {
			r.errorf("%s waited a minute at each of three approvals", args[0])
		}
		r.awaitCommit()
	}
}

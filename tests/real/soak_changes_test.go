package real

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"chain.dev/real/client"
)

const (
	extraPeer             = "peer2.org1"
	extraOrganizationPeer = "peer0.org3"
)

// soakRevision is a revision of the chain, and the nodes and versions that the checks expect of it.
type soakRevision struct {
	number   int
	settings settings
	others   []string
}

type soakBackup struct {
	soakRevision
	undo        *soakRevision
	archive     string
	checkpoint  client.Checkpoint
	privateKeys []string
}

// attempt runs a command with the disturbance of the step. It returns false if the disturbance has ended the command.
func (s *soak) attempt(args ...string) (finished bool) {
	// A rollout on the largest network waits for many nodes, and the rotation of a CA has three rollouts.
	ctx, cancel := context.WithTimeout(interrupted, 10*timeout)
	defer cancel()
	command := s.cluster.Command(ctx, binary, args...)
	pipe, err := command.StdoutPipe()
	s.check(err)
	command.Stderr = command.Stdout
	log.Printf("$ %s", command)
	s.check(command.Start())
	reader := bufio.NewReader(io.TeeReader(pipe, os.Stdout))
	_, _ = reader.Peek(1)
	done := make(chan outcome, 1)
	go func() {
		output, _ := io.ReadAll(reader)
		done <- outcome{strings.Join(args, " "), string(output), command.Wait()}
	}()
	var due <-chan time.Time
	if s.step.disturbance != "" {
		due = time.After(s.step.delay)
	}
	select {
	case result := <-done:
		s.succeed(result)
		return true
	case <-due:
	}

	log.Printf("soak: %s after %s", s.step.disturbance, s.step.delay)
	s.disturbed++
	second := []string{"restart", s.voter(0), "--chain", chainName, timeoutFlag()}
	switch s.step.disturbance {
	case "kill":
		s.damaged = true
		_ = command.Process.Kill()
		return (<-done).err == nil
	case "unlock":
		s.damaged = true
		s.succeedOrRefuse(s.try(append(second, "--force-unlock")...))
		return !s.succeedOrRefuse(<-done)
	}
	s.succeedOrRefuse(s.try(second...))
	// The first command may fail only if the second command got the lock first.
	result := <-done
	if !strings.Contains(result.output, "is being changed by") {
		s.succeed(result)
	}
	return result.err == nil
}

// complete runs a command. After an interruption, the remedies must heal the chain, and then the command must succeed.
func (s *soak) complete(args ...string) {
	if !s.attempt(args...) {
		s.heal()
		// A node that got stuck during the interruption may fall behind only now.
		if result := s.try(args...); s.succeedOrRefuse(result) {
			before := s.remedies
			if s.heal(); s.remedies == before {
				s.succeed(result)
			}
			s.must(args...)
		}
	}
}

// liveSpec returns the stored spec, which includes the changes of operations and remedies.
func (s *soak) liveSpec() object {
	var file struct{ Spec object }
	s.decode(&file, binary, "get", chainName)
	return file.Spec
}

// edit changes the stored spec and applies it.
func (s *soak) edit(change func(spec object)) {
	spec, path := s.liveSpec(), filepath.Join(s.t.TempDir(), "chain.yaml")
	change(spec)
	text, err := json.Marshal(object{"metadata": object{"name": chainName}, "spec": spec})
	s.check(errors.Join(err, os.WriteFile(path, text, 0o600)))
	log.Printf("chain.yaml: %s", text)
	s.complete("apply", "-f", path, "--wait", timeoutFlag())
}

func indexByName(entries []any, name any) int {
	return slices.IndexFunc(entries, func(entry any) bool {
		fields, _ := entry.(object)
		return entry == name || fields["name"] == name || fields["plugin"] == name
	})
}

// toggleEntry adds an entry to a list in the spec, or removes the entry with that name.
func (s *soak) toggleEntry(key string, entry object) {
	s.edit(func(spec object) {
		entries, _ := spec[key].([]any)
		if index := indexByName(entries, entry["name"]); index >= 0 {
			spec[key] = slices.Delete(entries, index, index+1)
		} else {
			spec[key] = append(entries, entry)
		}
	})
}

func without(nodes []string, node string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(other string) bool { return other == node })
}

// toggleExpected adds a peer to the nodes that the checks expect, or removes it.
func (s *soak) toggleExpected(peer string) (added bool) {
	added = !slices.Contains(s.others, peer)
	if s.others = without(s.others, peer); added {
		s.others = append(s.others, peer)
	}
	return added
}

func (s *soak) toggleAddon() {
	s.toggleEntry("addons", object{"name": "idle", "plugin": "idle", "image": image("nginx:1.30.8-alpine")})
}
func (s *soak) toggleChannel() { s.toggleEntry("channels", object{"name": "extra"}) }

func (s *soak) toggleOrganization() {
	s.toggleExpected(extraOrganizationPeer)
	s.toggleEntry("orgs", object{"name": "org3", "peers": 1})
}

func (s *soak) togglePeer() {
	count := 2
	if s.toggleExpected(extraPeer) {
		count++
	}
	s.edit(func(spec object) {
		orgs := spec["orgs"].([]any)
		orgs[indexByName(orgs, "org1")].(object)["peers"] = count
	})
}

func (s *soak) toggleImage() {
	s.settings.secondImage = !s.settings.secondImage
	s.expectReplaced(true, func() {
		s.edit(func(spec object) {
			for role, service := range s.spec(s.settings)["services"].(object) {
				if name := service.(object)["image"]; name != nil {
					spec["services"].(object)[role].(object)["image"] = name
				}
			}
		})
	})
}

func (s *soak) toggleChaincode() {
	s.settings.secondChaincode = !s.settings.secondChaincode
	s.edit(func(spec object) { spec["chaincodes"] = s.spec(s.settings)["chaincodes"] })
}

func (s *soak) toggleVoter() {
	// A rollback cannot change votes.
	s.undo = nil
	s.settings.extraVoters = 1 - s.settings.extraVoters
	node, add := s.voter(s.voters), s.settings.extraVoters == 1
	scale := []string{"scale", chainName, "--nodes", strconv.Itoa(s.voters + s.settings.extraVoters), "--wait", timeoutFlag()}
	switch {
	case s.isFabric() && add:
		s.complete("run", "orderer-add", "name="+strings.TrimSuffix(node, ".orderer"))
	case s.isFabric():
		if !s.attempt("run", "orderer-remove", node) {
			s.heal()
			// The command refuses if a remedy has already removed the orderer.
			s.succeedOrRefuse(s.try("run", "orderer-remove", node))
		}
	case add:
		s.complete(scale...)
		s.check(s.traffic.Verify([]string{node}, timeout))
		s.complete("run", "add-validator", "validator="+node)
	default:
		s.complete("run", "remove-validator", "validator="+node)
		s.complete(scale...)
	}
}

// renew and rotateKey leave an interrupted command to the remedies of `doctor`.
func (s *soak) renew() { s.attempt("run", "cert-renew") }

func (s *soak) rotateKey() {
	s.attempt(append([]string{"rotate", timeoutFlag()}, strings.Fields(s.step.argument)...)...)
}

func (s *soak) revisions() (numbers []int) {
	var history struct{ Items []struct{ Revision int } }
	s.decode(&history, binary, "history", chainName)
	for _, item := range history.Items {
		numbers = append(numbers, item.Revision)
	}
	return numbers
}

// reversible makes a change the target of the next rollback.
func reversible(change func(*soak)) func(*soak) {
	return func(s *soak) {
		s.undo = &soakRevision{slices.Max(s.revisions()), s.settings, s.others}
		change(s)
	}
}

// rollBack undoes the last reversible change. If the history has none, it makes a small change first.
func (s *soak) rollBack() {
	if s.undo == nil || !slices.Contains(s.revisions(), s.undo.number) {
		reversible((*soak).toggleAddon)(s)
	}
	s.complete("rollback", chainName, strconv.Itoa(s.undo.number), "--wait", timeoutFlag())
	s.settings, s.others, s.undo = s.undo.settings, s.undo.others, nil
}

func (s *soak) backUp() {
	backup := soakBackup{
		soakRevision: soakRevision{settings: s.settings, others: s.others}, undo: s.undo,
		archive:     filepath.Join(s.folder, fmt.Sprintf("backup-%d.age", len(s.backups))),
		privateKeys: s.private.acknowledged(), checkpoint: s.traffic.Checkpoint(),
	}
	args, mode := []string{"backup", chainName, "-o", backup.archive, "-r", agePublicKey, timeoutFlag()}, s.step.argument
	if mode == "minimal" || mode == "consistent" {
		args = append(args, "--"+mode)
	}
	// Other backups lose concurrent private writes. Every later new peer would wait a minute for each lost value.
	if mode != "consistent" {
		s.private.Lock()
		defer s.private.Unlock()
	}
	s.complete(args...)
	s.backups = append(s.backups, backup)
}

func (s *soak) restore() {
	if len(s.backups) == 0 {
		s.backUp()
	}
	number, err := strconv.Atoi(s.step.argument)
	s.check(err)
	backup := s.backups[number%len(s.backups)]
	args := s.purgeForRestore(backup.archive, time.Now())
	s.traffic.Rewind(backup.checkpoint)
	s.settings, s.others, s.undo = backup.settings, backup.others, backup.undo
	if s.isFabric() {
		clear(s.fabric().BlockCache)
		s.private.Lock()
		s.private.keys = slices.Clone(backup.privateKeys)
		s.private.Unlock()
	}
	if !s.attempt(args...) {
		// The command may refuse if only its final wait was interrupted. The checks find an incomplete restore.
		s.succeedOrRefuse(s.try(args...))
	}
}

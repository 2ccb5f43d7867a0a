package real

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"chain.dev/real/client"
)

const (
	privateCollection  = "secrets"
	missingPrivateData = "is missing private data"
)

// Each organization has one peer, so every transaction needs both peers.
func init() {
	n := fabric("2.5", "2.5.16")
	n.name, n.others = "fabric-private", []string{"peer0.org1", "peer0.org2"}
	n.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["peers"] = 1
		spec["channels"] = []object{{"name": client.FabricChannel}, {"name": "empty"}}
		chaincode := spec["chaincodes"].([]object)[0]
		chaincode["channel"] = client.FabricChannel
		chaincode["collections"] = []object{{"name": privateCollection, "policy": "OR('Org1MSP.member','Org2MSP.member')", "maxPeerCount": 1}}
		return spec
	}
	n.scenarios = []scenario{
		{name: "test-transaction", steps: testHaltedChannels},
		{name: "consistent-backup", steps: restoreConsistentBackup},
		{name: "repair-private-data", steps: repairPrivateData},
		{name: "lost-private-data", steps: restoreWithoutPrivateData},
	}
	registerNetwork(n)
}

// testHaltedChannels stops each part that a transaction needs.
func testHaltedChannels(r *run) {
	parallel := make(chan outcome, 1)
	go func() { parallel <- r.try("test", chainName) }()
	r.must("test", chainName)
	r.succeed(<-parallel)
	for _, nodes := range [][]string{{r.cluster.Pods("server")[0].Node}, {"peer0.org2"}, {r.voter(0), r.voter(1)}} {
		r.must(append([]string{"stop", chainName, "--allow-quorum-loss"}, nodes...)...)
		r.awaitStopped(nodes...)
		r.expectFailure(r.try("test", chainName, "--timeout=5s"), fmt.Sprint(nodes, " stopped"), "channel main cannot commit")
		r.must(append([]string{"start", chainName}, nodes...)...)
		r.awaitHealthy()
		r.must("test", chainName)
	}
}

// writePrivateData writes private values before and during an action. It returns the keys that were committed before the
// action, and all keys that were sent.
func (r *run) writePrivateData(action func()) (committed, sent []string) {
	put := func(ctx context.Context, pod client.Pod) error {
		key := rand.Text()
		sent = append(sent, key)
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return r.fabric().PutPrivate(ctx, pod, privateCollection, key, key)
	}
	for range 5 {
		r.ask(r.others[0], put)
		committed = append(committed, sent[len(sent)-1])
	}
	ctx, stop := context.WithCancel(interrupted)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for client.Sleep(ctx, 200*time.Millisecond) == nil {
			if pod, err := r.cluster.Pod(r.others[0]); err == nil {
				_ = put(ctx, pod)
			}
		}
	})
	action()
	return
}

// countPrivateValues counts over all peers the keys that have their value, and the keys that have only a hash.
func (r *run) countPrivateValues(peers, keys []string) (present, lost int) {
	for _, peer := range peers {
		for _, key := range keys {
			r.ask(peer, func(ctx context.Context, pod client.Pod) error {
				switch value, err := r.fabric().Query(ctx, pod, "getPrivate", privateCollection, key); {
				case value == key:
					present++
				case strings.Contains(fmt.Sprint(err), "private data matching public hash version is not available"):
					lost++
				case !strings.Contains(fmt.Sprint(err), "no key"):
					return fmt.Errorf("%s returns %q for %s: %w", peer, value, key, err)
				}
				return nil
			})
		}
	}
	return present, lost
}

func (r *run) awaitPrivateValues(peers, keys []string) {
	r.await(func() error {
		if present, _ := r.countPrivateValues(peers, keys); present < len(keys)*len(peers) {
			return fmt.Errorf("the peers have %d of %d private values", present, len(keys)*len(peers))
		}
		return nil
	})
}

// restorePrivateData makes a backup under private writes, and replaces the chain with it. It calls `started` when the restored
// peers run. It returns the output of `backup`, and the number of values that the peers lack.
func (r *run) restorePrivateData(started func(), flags ...string) (output string, lost int) {
	folder := r.t.TempDir()
	archive, passphrase := filepath.Join(folder, "backup.age"), filepath.Join(folder, "passphrase")
	r.check(os.WriteFile(passphrase, []byte(rand.Text()), 0o600))
	var backup outcome
	var began time.Time
	committed, sent := r.writePrivateData(func() {
		began = time.Now()
		backup = r.try(append([]string{"backup", chainName, "-o", archive, "--passphrase-file", passphrase, timeoutFlag()}, flags...)...)
	})
	r.succeed(backup)
	r.must("delete", chainName, "--purge", "-y", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	r.traffic.AllowLoss(began)

	restored := make(chan outcome, 1)
	go func() {
		restored <- r.try("restore", archive, "--passphrase-file", passphrase, "--wait", timeoutFlag())
	}()
	for _, peer := range r.others {
		r.awaitNewPod(client.Pod{Node: peer})
	}
	start := time.Now()
	started()
	r.succeed(<-restored)
	r.awaitCommit()
	elapsed := time.Since(start)
	if elapsed > 2*time.Minute {
		r.errorf("the first commit came %s after the peers started", elapsed)
	}
	r.awaitPrivateValues(r.others, committed)
	present, lost := r.countPrivateValues(r.others, sent)
	log.Printf("the client committed %s after the peers started; they have %d private values and lack %d", elapsed, present, lost)
	return backup.output, lost
}

func restoreConsistentBackup(r *run) {
	if _, lost := r.restorePrivateData(func() {}, "--consistent"); lost > 0 {
		r.errorf("the peers lack %d private values", lost)
	}
	if o := r.doctor(); strings.Contains(o.output, missingPrivateData) {
		r.errorf("no private value is missing: %s", o)
	}
}

// repairPrivateData rebuilds a peer. The other peer has its private values, but not its chaincode approval, which is private too.
func repairPrivateData(r *run) {
	committed, _ := r.writePrivateData(func() {})
	loseVolume("peer0.org2", "", needsRepair)(r)
	r.awaitPrivateValues(r.others, committed)
}

func restoreWithoutPrivateData(r *run) {
	output, lost := r.restorePrivateData(func() {
		r.kubectl("wait", "--for=condition=Ready", "pod/"+r.pod(r.others[0]).Name, timeoutFlag())
		r.expectFailure(r.try("test", chainName, "--timeout=3s"), "the peers wait for private data", "channel main cannot commit")
	})
	for _, warning := range []string{"interrupts commits", "private data", "--consistent"} {
		if !strings.Contains(output, warning) {
			r.errorf("`backup` does not print %q", warning)
		}
	}
	if o := r.doctor(); lost == 0 || !strings.Contains(o.output, missingPrivateData) {
		r.errorf("the peers lack %d private values: %s", lost, o)
	}
}

package real

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

// formerLimit is the default timeout of a wait for a pod.
const formerLimit = 5 * time.Minute

// expectNoEarlyClients fails if a node is ready while it is far behind, until `work` returns.
func (r *run) expectNoEarlyClients(node string, work func()) {
	ctx, stop := context.WithCancel(interrupted)
	done := make(chan string)
	go func() {
		problem, isCompared := "", false
		for problem == "" && client.Sleep(ctx, time.Second) == nil {
			if pod, err := r.cluster.Pod(node); err == nil && pod.Ready {
				others, _ := r.height(r.voter(0))
				own, err := r.height(node)
				if isCompared = isCompared || (err == nil && others > 0); err == nil && own+200 < others {
					if pod, err = r.cluster.Pod(node); err == nil && pod.Ready {
						problem = fmt.Sprintf("%s was ready with %d of %d blocks", node, own, others)
					}
				}
			}
		}
		if !isCompared {
			problem = "the heights of " + node + " were never compared"
		}
		done <- problem
	}()
	defer func() {
		stop()
		if problem := <-done; problem != "" {
			r.errorf("%s", problem)
		}
	}()
	work()
	r.sleep(3 * time.Second)
}

// addSlowNode adds a node whose CPU limit makes it catch up for longer than the default timeout.
func (n oldNetwork) addSlowNode(r *run) {
	r.settings.extraReader, r.settings.slowCPU = true, cmp.Or(os.Getenv("CHAIN_TEST_SLOW_CPU"), n.slowCPU)
	r.others = append(slices.Clone(r.others), n.newcomer)
	start := time.Now()
	r.expectNoEarlyClients(n.newcomer, func() {
		if o := r.patiently("apply", "-f", r.file(r.settings), "--wait"); !strings.Contains(o.output, "blocks/s") {
			r.errorf("`%s` does not show the rate", o.command)
		}
	})
	if elapsed := time.Since(start); elapsed < formerLimit {
		r.errorf("%s caught up within %s; set a lower CHAIN_TEST_SLOW_CPU", n.newcomer, elapsed)
	}
	r.apply(func(s *settings) { s.slowCPU = "" })
}

func (n oldNetwork) repairNewcomer(r *run) {
	old := r.pod(n.newcomer)
	r.kubectl(slices.Concat([]string{"delete", "pvc", "--wait=false"}, old.Claims)...)
	r.kubectl("delete", "pod", old.Name)
	r.kubectl(slices.Concat([]string{"delete", "pvc", "--ignore-not-found"}, old.Claims)...)
	r.expectNoEarlyClients(n.newcomer, func() { r.patiently("repair", n.newcomer, "-y", "--chain", chainName) })
	r.check(r.traffic.Verify([]string{n.newcomer}, timeout))
	r.others = slices.DeleteFunc(r.others, func(node string) bool { return node == n.newcomer })
	r.settings.extraReader = false
	r.must("apply", "-f", r.file(r.settings), "--wait", "-y", timeoutFlag())
}

func (n oldNetwork) backupCommand(archive string) []string {
	backup := []string{"backup", chainName, "--minimal", "-o", archive, "-r", agePublicKey}
	if n.protocol == "fabric" && n.voters == 1 {
		backup = append(backup, "--allow-quorum-loss")
	}
	return backup
}

// dropConnections compares a backup and a restore through a connection that drops ten times with undisturbed ones.
func (n oldNetwork) dropConnections(r *run) {
	archive, began := filepath.Join(r.t.TempDir(), "backup.age"), time.Now()
	compare := func(command string, plain, dropped float64) {
		work := fmt.Sprintf("%s, bytes of `%s` with ten drops", n.title, command)
		r.report(measurement{Work: work, Unit: "MB", Value: dropped / 1e6, Peer: "no drops", PeerValue: plain / 1e6, Limit: 1.2})
		if dropped > 1.2*plain {
			r.errorf("%s: %.0f instead of %.0f", work, dropped, plain)
		}
	}
	plain := r.through(0, nil, n.backupCommand(archive)...)
	size := func() float64 {
		info, err := os.Stat(archive)
		r.check(err)
		return float64(info.Size())
	}
	last, plainSize := time.Now(), size()
	dropped := r.through(plain, tenDrops(), n.backupCommand(archive)...)
	// The database changes its size between the two backups.
	compare("backup", float64(plain)*size()/plainSize, float64(dropped))
	if failures := r.traffic.Settle(began, time.Now()).Failures; len(failures) > 0 && !n.mayFailRequests {
		r.errorf("%d transactions failed during the backups; the first was %v", len(failures), failures[0])
	}
	plain = r.through(0, nil, withoutTimeout(r.purgeForRestore(archive, last))...)
	// Each restore replaces the blocks after the backup.
	r.traffic.ForgetBlocks()
	compare("restore", float64(plain), float64(r.through(plain, tenDrops(), withoutTimeout(r.purgeForRestore(archive, last))...)))
}

func withoutTimeout(args []string) []string {
	return slices.DeleteFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--timeout") })
}

// downtimes runs `work`, and returns for each node the seconds from its stop until its new pod is ready and has got a new block.
func (r *run) downtimes(nodes []string, work func()) map[string]float64 {
	ctx, stop := context.WithCancel(interrupted)
	defer stop()
	results := map[string]chan float64{}
	for _, node := range nodes {
		old, result := r.pod(node), make(chan float64, 1)
		results[node] = result
		go func() {
			defer close(result)
			until := func(interval time.Duration, isMet func(client.Pod) bool) {
				for pod, _ := r.cluster.Pod(node); !isMet(pod) && client.Sleep(ctx, interval) == nil; {
					pod, _ = r.cluster.Pod(node)
				}
			}
			until(20*time.Millisecond, func(pod client.Pod) bool { return !pod.Ready })
			stopped := time.Now()
			until(20*time.Millisecond, func(pod client.Pod) bool { return pod.Ready && pod.UID != old.UID })
			var wanted uint64
			for _, other := range r.nodes() {
				height, _ := r.height(other)
				wanted = max(wanted, height+1)
			}
			until(200*time.Millisecond, func(client.Pod) bool { height, _ := r.height(node); return height >= wanted })
			result <- time.Since(stopped).Seconds()
		}()
	}
	work()
	seconds := map[string]float64{}
	for node, result := range results {
		select {
		case seconds[node] = <-result:
		case <-time.After(timeout):
			r.check(fmt.Errorf("%s did not restart, or does not take part", node))
		}
	}
	return seconds
}

// compareDowntime measures a backup and a restart at two sizes. It then restores a backup that ran during compactions.
func (n oldNetwork) compareDowntime(r *run) {
	archive, nodes := filepath.Join(r.t.TempDir(), "backup.age"), slices.Sorted(maps.Values(n.measured))
	backUp := func() { r.through(0, nil, n.backupCommand(archive)...) }
	small := n.megabytes(r)
	before := r.downtimes(nodes, backUp)
	if n.newcomer != "" {
		n.backUpDuringCompaction(r, archive)
	}
	n.growTo(r, max(2000, 10*small))
	large := n.megabytes(r)
	after := r.downtimes(nodes, backUp)
	restart := r.downtimes(nodes, func() {
		for _, node := range nodes {
			r.must("restart", node, "--chain", chainName, timeoutFlag())
		}
	})
	for title, node := range n.measured {
		work := fmt.Sprintf("%s, downtime in a backup of 2 GB", title)
		log.Printf("%s: the sizes are %d MB and %d MB", title, small, large)
		for peer, value := range map[string]float64{"a tenth of the data": before[node], "`restart`": restart[node]} {
			r.report(measurement{Work: work + ", beside " + peer, Unit: "s", Value: after[node], Peer: peer, PeerValue: value, Limit: 1.5})
		}
	}
}

// backUpDuringCompaction writes so much during a backup that the databases replace their tables. It then restores that backup.
func (n oldNetwork) backUpDuringCompaction(r *run, archive string) {
	ctx, stop := context.WithCancel(interrupted)
	defer stop()
	endpoint, node := r.failoverEndpoint(), r.others[len(r.others)-1]
	if n.protocol == "fabric" {
		node = r.others[0]
	}
	go func() {
		for ctx.Err() == nil {
			// A fill fails when its node restarts.
			_ = n.more.Run(ctx, r.traffic.Ledger, endpoint)
			_ = client.Sleep(ctx, time.Second)
		}
	}()
	replaced := make(chan string, 1)
	go func() {
		defer close(replaced)
		// A linked table with one name is a table that the node has deleted.
		const script = `for d in /var/lib/besu /var/hyperledger/production; do cd $d/.chain-checkpoint && [ -e ready ] && cd data &&
			xargs stat -c '%h %n' <../link | grep '^1 ' | head -n 1; done 2>/dev/null; true`
		for client.Sleep(ctx, time.Second) == nil {
			if table, _ := r.inPod(node, script); table != "" {
				replaced <- table
				return
			}
		}
	}()
	began := time.Now()
	r.through(0, nil, n.backupCommand(archive)...)
	stop()
	if table := <-replaced; table != "" {
		log.Printf("a compaction during the backup deleted %s", table)
	} else {
		r.errorf("%s deleted no table during its copy", node)
	}
	r.must(r.purgeForRestore(archive, began)...)
	r.traffic.ForgetBlocks()
	r.awaitCommit()
	r.verify()
	if n.protocol == "fabric" {
		r.verifyBlockStore(node)
	}
}

// verifyBlockStore runs Fabric's own check on a copy of a peer's blocks.
func (r *run) verifyBlockStore(peer string) {
	folder := r.t.TempDir()
	// tar exits with 1 if the newest file grows meanwhile.
	script := fmt.Sprintf(`kubectl exec -n %s %s -c peer -- tar cf - -C /var/hyperledger/production ledgersData/chains/chains | tar xf -`, r.cluster.Namespace, r.pod(peer).Name)
	command := exec.CommandContext(interrupted, "sh", "-c", script+" && mkdir ledgersData/chains/index && ledgerutil verify . -o result")
	command.Dir, command.Env = folder, append(os.Environ(), "KUBECONFIG="+kubeconfig)
	r.succeed(execute(command))
}

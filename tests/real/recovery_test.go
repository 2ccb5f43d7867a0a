package real

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

// recovery says how a node gets its data back after it has lost a volume.
type recovery int

const (
	needsRepair recovery = iota
	// mayResync means that the node may catch up by itself. If it cannot, `status` must name `repair`.
	mayResync
)

// loseVolume deletes those PVCs of a node whose names end with the suffix, and then follows the product's hints.
func loseVolume(node, suffix string, how recovery) func(*run) {
	return func(r *run) {
		old, hint := r.pod(node), "kubectl chain repair "+node
		claims := slices.DeleteFunc(slices.Clone(old.Claims), func(claim string) bool { return !strings.HasSuffix(claim, suffix) })
		r.kubectl(slices.Concat([]string{"delete", "pvc", "--wait=false"}, claims)...)
		r.kubectl("delete", "pod", old.Name)
		r.kubectl(slices.Concat([]string{"delete", "pvc", "--ignore-not-found"}, claims)...)
		r.expectUnhealthy(node+" has no volume", "")

		r.must("apply", chainName, timeoutFlag())
		r.awaitNewPod(old)
		var last outcome
		r.check(client.Eventually(interrupted, timeout, 3*time.Second, func() error {
			if last = r.status(); last.err != nil && !strings.Contains(last.output, hint) {
				return fmt.Errorf("%s does not recover, and `status` does not name `repair`: %s", node, last)
			}
			return nil
		}))
		if how == needsRepair || last.err != nil {
			r.expectFailure(last, node+" has lost its data", hint)
			r.expectFailure(r.doctor(), node+" has lost its data", hint)
			r.must("repair", node, "-y", "--chain", chainName, timeoutFlag())
		}
		r.check(r.traffic.Verify(r.nodes(), timeout))

		// A repair of a healthy node changes nothing.
		if how == needsRepair {
			repaired := r.pod(node)
			r.must("repair", node, "-y", "--chain", chainName, timeoutFlag())
			if r.pod(node).UID != repaired.UID {
				r.errorf("a second repair restarted %s", node)
			}
		}
	}
}

func backUpAndRestore(r *run) {
	folder := r.t.TempDir()
	archive, passphrase := filepath.Join(folder, "backup.age"), filepath.Join(folder, "passphrase")
	r.check(os.WriteFile(passphrase, []byte(rand.Text()), 0o600))
	began := time.Now()
	r.must("backup", chainName, "-o", archive, "--passphrase-file", passphrase, timeoutFlag())
	r.purgeAndRestore(began, archive, "--passphrase-file", passphrase)
}

// purgeAndRestore replaces the chain with a backup that started at `began`.
func (r *run) purgeAndRestore(began time.Time, backup, keyFlag, key string) {
	r.awaitCommit()
	r.must("delete", chainName, "--purge", "-y", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	r.traffic.AllowLoss(began)
	r.must("restore", backup, keyFlag, key, "--wait", timeoutFlag())
}

func renewCertificates(r *run) {
	r.expectReplaced(false, func() { r.must("run", "cert-renew", "--chain", chainName) })
}

// renewNewFabricCertificates first waits for a minute, because the dates of certificates are rounded to the minute.
func renewNewFabricCertificates(r *run) {
	r.sleep(time.Minute)
	renewFabricCertificates(r)
}

func renewFabricCertificates(r *run) {
	expiry := r.fabric().Expiry
	renewCertificates(r)
	r.check(r.fabric().LoadIdentity(interrupted))
	if !r.fabric().Expiry.After(expiry) {
		r.errorf("the user's certificate still expires at %s", expiry)
	}
	r.awaitOldIdentitiesForgotten()
}

// awaitOldIdentitiesForgotten waits until no peer has dialed a replaced certificate for longer than Fabric's default redial interval.
func (r *run) awaitOldIdentitiesForgotten() {
	r.await(func() error {
		for _, pod := range r.cluster.Pods("peer") {
			if strings.Contains(r.stdout("kubectl", "logs", pod.Name, "-c", "peer", "--since=35s"), "changed its PKI-ID") {
				return fmt.Errorf("%s still dials the old identity of a peer", pod.Node)
			}
		}
		return nil
	})
}

// recoverFromExpiry lets the certificates of all nodes and users expire.
func recoverFromExpiry(r *run) {
	r.apply(func(s *settings) { s.certificateValidity = 24 * time.Hour })
	r.sleep(time.Until(r.fabric().Expiry) + pauseAllowance)
	if r.traffic.AwaitCommit(pauseAllowance) == nil {
		r.check(fmt.Errorf("the client still commits after its certificate has expired"))
	}
	r.expectUnhealthy("all certificates have expired", "cert-renew")
	// A node with an expired certificate keeps its connections, but cannot start again.
	deleted := []client.Pod{r.pod(r.voter(0)), r.pod(r.others[0])}
	r.kubectl("delete", "pod", deleted[0].Name, deleted[1].Name)
	for _, old := range deleted {
		r.await(func() error {
			if pod, err := r.cluster.Pod(old.Node); err != nil || pod.UID == old.UID {
				return fmt.Errorf("%s has no new pod", old.Node)
			}
			return nil
		})
	}
	renewFabricCertificates(r)
}

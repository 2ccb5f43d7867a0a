package real

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"time"
)

func init() {
	register(scenario{name: "consistent-backup", steps: backUpAllNodesTogether}, "besu", "goquorum-qbft", "cita-6.7")
}

// backUpAllNodesTogether checks that a network resumes after all its nodes stopped together, both in place and from the copies.
func backUpAllNodesTogether(r *run) {
	folder := r.t.TempDir()
	archive, passphrase := filepath.Join(folder, "backup.age"), filepath.Join(folder, "passphrase")
	r.check(os.WriteFile(passphrase, []byte(rand.Text()), 0o600))
	began := time.Now()
	result := r.try("backup", chainName, "--consistent", "-o", archive, "--passphrase-file", passphrase, timeoutFlag())
	r.succeed(result)
	if !strings.Contains(result.output, "interrupts commits") {
		r.errorf("the plan does not announce the downtime: %s", result)
	}
	r.awaitCommit()
	r.must("delete", chainName, "--purge", "-y", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	r.traffic.AllowLoss(began)
	result = r.try("restore", archive, "--passphrase-file", passphrase, "--wait", timeoutFlag())
	r.succeed(result)
	if !strings.Contains(result.output, "test transaction committed") {
		r.errorf("the restore committed no test transaction: %s", result)
	}
}

package real

import (
	"os"
	"path/filepath"
	"strings"
)

func init() {
	register(scenario{name: "rehearsal", steps: func(r *run) {
		archive, key := filepath.Join(r.t.TempDir(), "backup.age"), filepath.Join(r.t.TempDir(), "key")
		r.check(os.WriteFile(key, []byte(agePrivateKey), 0o600))
		r.must("backup", chainName, "-o", archive, "-r", agePublicKey, timeoutFlag())
		rehearsal := r.try("backup", "verify", archive, "-i", key, "--rehearse", timeoutFlag())
		r.succeed(rehearsal)
		if !strings.Contains(rehearsal.output, "LAST HASH") {
			r.errorf("the rehearsal printed no last block: %s", rehearsal.output)
		}
		r.awaitCommit()
	}}, "besu", "fabric-2.5")
}

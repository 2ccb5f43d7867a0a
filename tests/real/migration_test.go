package real

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

func init() {
	register(scenario{name: "recreated-objects", steps: operateRecreatedObjects}, "goquorum-qbft")
}

// recreateObjects replaces the chain's objects with copies, as a migration tool does. The pods and volumes stay.
func (r *run) recreateObjects() {
	var list object
	r.decode(&list, "kubectl", "get", "statefulsets,configmaps,secrets,services,pdb,networkpolicies", "-l", "chain.dev/chain")
	text, err := json.Marshal(list)
	path := filepath.Join(r.t.TempDir(), "objects.json")
	r.check(errors.Join(err, os.WriteFile(path, text, 0o600)))
	r.kubectl("delete", "--cascade=orphan", "-f", path)
	r.kubectl("create", "-f", path)
	r.awaitHealthy()
}

func operateRecreatedObjects(r *run) {
	before := r.pod("node0").UID
	r.recreateObjects()
	r.must("diff", chainName)
	r.must("apply", chainName, "--wait", timeoutFlag())
	if r.pod("node0").UID != before {
		r.errorf("apply restarted node0")
	}
	r.recreateObjects()
	r.must("backup", chainName, "--minimal", "--volumes=stop", "-o", filepath.Join(r.t.TempDir(), "backup.age"), "-r", agePublicKey, timeoutFlag())
	r.must("apply", chainName, "--wait", timeoutFlag())
	r.must("diff", chainName)
}

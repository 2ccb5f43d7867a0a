package real

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

func init() {
	register(scenario{name: "minimal-backup", steps: func(r *run) {
		if stopped := r.replaceWithBackup("--minimal", "--volumes=stop"); len(stopped) != 1 {
			r.errorf("the backup stopped %v instead of one validator", stopped)
		}
	}}, "besu")

	member := variant("goquorum-qbft", "goquorum-member", func(spec object) {
		nodes := make([]object, 5)
		for index := range nodes {
			nodes[index] = object{"name": fmt.Sprintf("node%d", index)}
		}
		nodes[4]["options"] = object{"validator": false}
		spec["nodes"], spec["options"] = nodes, object{"minimalBackups": true}
	})
	member.others = []string{"node4"}
	member.scenarios = []scenario{{name: "minimal-backup", steps: func(r *run) {
		if stopped := r.replaceWithBackup("--volumes=stop"); !slices.Equal(stopped, r.others) {
			r.errorf("the backup stopped %v instead of %v", stopped, r.others)
		}
	}}}
	registerNetwork(member)

	// Only the copied peer of org1 can supply the private values.
	private := variant("fabric-2.5", "fabric-minimal", func(spec object) {
		spec["orgs"] = 1
		spec["chaincodes"].([]object)[0]["collections"] = []object{{"name": privateCollection, "policy": "OR('Org1MSP.member')"}}
	})
	private.others = private.others[:2]
	private.scenarios = []scenario{{name: "minimal-backup", steps: func(r *run) {
		committed, _ := r.writePrivateData(func() {})
		if stopped := r.replaceWithBackup("--minimal", "--volumes=stop"); len(stopped) != r.voters+1 {
			r.errorf("the backup stopped %v instead of one peer and the orderers", stopped)
		}
		r.awaitPrivateValues(r.others, committed)
	}}}
	registerNetwork(private)
}

// variant returns a standard network with another name and an edited spec.
func variant(base, name string, edit func(spec object)) network {
	all := networks()
	n := all[slices.IndexFunc(all, func(n network) bool { return n.name == base })]
	original := n.spec
	n.name, n.spec = name, func(s settings) object {
		spec := original(s)
		edit(spec)
		return spec
	}
	return n
}

// replaceWithBackup makes a backup, and replaces the chain with it. It returns the nodes that the backup stopped.
func (r *run) replaceWithBackup(flags ...string) (stopped []string) {
	archive, before := filepath.Join(r.t.TempDir(), "backup.age"), map[string]string{}
	for _, node := range r.nodes() {
		before[node] = r.pod(node).UID
	}
	began := time.Now()
	backup := r.try(append([]string{"backup", chainName, "-o", archive, "-r", agePublicKey, timeoutFlag()}, flags...)...)
	r.succeed(backup)
	if strings.Contains(backup.output, "warning: cannot") {
		r.errorf("a step of the backup failed: %s", backup.output)
	}
	for _, node := range r.nodes() {
		if r.pod(node).UID != before[node] {
			stopped = append(stopped, node)
		}
	}
	r.awaitCommit()
	r.must(r.purgeForRestore(archive, began)...)
	return stopped
}

// purgeForRestore deletes the chain, and returns the command that restores the backup that began at the given time.
func (r *run) purgeForRestore(archive string, began time.Time) []string {
	key := filepath.Join(r.t.TempDir(), "key")
	r.check(os.WriteFile(key, []byte(agePrivateKey), 0o600))
	r.must("delete", chainName, "--purge", "-y", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	r.traffic.AllowLoss(began)
	return []string{"restore", archive, "-i", key, "--wait", timeoutFlag()}
}

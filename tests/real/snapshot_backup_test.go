package real

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// csiDriver names a driver that supports snapshots and has no VolumeSnapshotClass yet, such as hostpath.csi.k8s.io.
var csiDriver = os.Getenv("CHAIN_TEST_CSI_DRIVER")

const retainClass = "chain-test-retain"

func init() {
	if csiDriver == "" {
		return
	}
	n := variant("fabric-2.5", "fabric-snapshots", func(spec object) {
		spec["orgs"], spec["storage"] = 1, object{"class": retainClass, "size": "1Gi"}
	})
	n.others, n.prepare = n.others[:2], createRetainClasses
	n.scenarios = []scenario{{name: "snapshot-backup", steps: restoreFromSnapshots}}
	registerNetwork(n)
}

func createRetainClasses(r *run) {
	metadata := object{"name": retainClass}
	classes, err := json.Marshal(object{"apiVersion": "v1", "kind": "List", "items": []object{
		{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata, "provisioner": csiDriver, "reclaimPolicy": "Retain"},
		{"apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshotClass", "metadata": metadata, "driver": csiDriver, "deletionPolicy": "Retain"},
	}})
	r.check(err)
	path := filepath.Join(r.t.TempDir(), "classes.json")
	r.check(os.WriteFile(path, classes, 0o600))
	r.kubectl("apply", "-f", path)
	r.t.Cleanup(func() {
		for name := range r.boundStorage("persistentvolumes") {
			r.kubectl("patch", "persistentvolume", name, "-p", `{"spec": {"persistentVolumeReclaimPolicy": "Delete"}}`)
		}
		r.kubectl("delete", "-f", path)
	})
}

// restoreFromSnapshots covers both methods: a peer has one volume and keeps running, and an orderer stops for its two snapshots.
func restoreFromSnapshots(r *run) {
	if stopped := r.replaceWithBackup(); len(stopped) != r.voters {
		r.errorf("the backup stopped %v instead of only the orderers", stopped)
	}
	r.await(func() error {
		for name, owner := range r.boundStorage("persistentvolumes,volumesnapshotcontents") {
			if strings.HasSuffix(owner, "-backup") {
				return fmt.Errorf("%s keeps the data of %s", name, owner)
			}
		}
		return nil
	})
}

// boundStorage maps cluster-wide objects to the names of their PVCs or snapshots in the chain's namespace.
func (r *run) boundStorage(kinds string) map[string]string {
	type reference struct{ Name, Namespace string }
	var list struct {
		Items []struct {
			Metadata reference
			Spec     struct{ ClaimRef, VolumeSnapshotRef reference }
		}
	}
	r.decode(&list, "kubectl", "get", kinds)
	owners := map[string]string{}
	for _, item := range list.Items {
		for _, owner := range []reference{item.Spec.ClaimRef, item.Spec.VolumeSnapshotRef} {
			if owner.Namespace == r.cluster.Namespace {
				owners[item.Metadata.Name] = owner.Name
			}
		}
	}
	return owners
}

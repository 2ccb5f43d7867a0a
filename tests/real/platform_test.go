package real

import (
	"fmt"
	"strings"
)

// arbitraryID is a typical ID from the range of an OpenShift project. No image has a user with this ID.
const arbitraryID = 1000680000

var arbitraryUser = scenario{name: "arbitrary-user", steps: runAsArbitraryUser, initial: &settings{arbitraryUser: true}}

// assignArbitraryUser sets the IDs as OpenShift's admission and container runtime would.
func assignArbitraryUser(spec object) {
	context := object{"runAsUser": arbitraryID, "runAsGroup": 0, "fsGroup": arbitraryID}
	patch := object{"spec": object{"template": object{"spec": object{"securityContext": context}}}}
	patches := []object{{"target": object{"kind": "StatefulSet"}, "patch": patch}}
	if spec["chaincodes"] != nil {
		patches = append(patches, object{"target": object{"kind": "Deployment"}, "patch": patch})
	}
	spec["platform"], spec["patches"] = "openshift", patches
}

// runAsArbitraryUser covers a first start, a start with existing data, and the pods that copy volumes.
func runAsArbitraryUser(r *run) {
	r.expectArbitraryUser()
	backUpAndRestore(r)
	r.awaitCommit()
	r.expectArbitraryUser()
}

func (r *run) expectArbitraryUser() {
	for _, node := range r.nodes() {
		o := r.exec(interrupted, "kubectl", "exec", "--quiet", r.pod(node).Name, "--", "sh", "-c", "echo $(id -u):$(id -g)")
		r.succeed(o)
		if ids := strings.TrimSpace(o.output); ids != fmt.Sprintf("%d:0", arbitraryID) {
			r.errorf("%s runs as %s", node, ids)
		}
	}
}

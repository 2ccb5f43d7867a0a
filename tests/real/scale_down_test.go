package real

import (
	"slices"
	"strings"
)

func init() {
	local := &settings{storage: object{"class": "local"}}
	register(scenario{name: "scale-down", steps: startAfterScaleDown, initial: local}, "goquorum-qbft")
}

// startAfterScaleDown starts a stopped chain after an autoscaler has removed the idle Kubernetes nodes.
// All volumes are intact but unreachable, so no command may delete them or suggest their deletion.
func startAfterScaleDown(r *run) {
	const (
		situation  = "no Kubernetes node can mount a volume"
		waitHint   = "wait for a Kubernetes node"
		deleteFlag = "--delete-unreachable-volumes"
	)
	// The final check compares the blocks with the hashes that this call records.
	r.verifyBlocks()
	claims := r.claimStates()
	var hosts []string
	for _, node := range r.nodes() {
		if host := r.pod(node).KubernetesNode; !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	r.must("stop", chainName, "--all", "--wait", timeoutFlag())
	r.awaitStopped(r.nodes()...)

	var powerOn []func()
	for _, host := range hosts {
		powerOn = append(powerOn, r.powerOff(host))
		r.kubectl("delete", "node", host)
	}
	r.must("start", chainName, "--all")
	for _, node := range r.nodes() {
		r.awaitFinding("error", "volume-unreachable", node)
	}
	for _, o := range []outcome{r.try("status", chainName), r.status(), r.doctor()} {
		if !strings.Contains(o.output, waitHint) || strings.Contains(o.output, deleteFlag) {
			r.errorf("`%s` must print `%s` and not `%s`, because %s", o.command, waitHint, deleteFlag, situation)
		}
	}
	repair := slices.Concat([]string{"repair"}, r.nodes(), []string{"--chain", chainName, deleteFlag, "-y", timeoutFlag()})
	r.expectFailure(r.try(repair...), situation, "--allow-data-loss")
	if now := r.claimStates(); now != claims {
		r.errorf("the PVCs have changed from\n%sto\n%s", claims, now)
		r.t.FailNow()
	}

	for _, start := range powerOn {
		start()
	}
}

// claimStates returns one line for each PVC. The line changes when the PVC is deleted or replaced.
func (r *run) claimStates() string {
	r.t.Helper()
	const columns = "NAME:.metadata.name,UID:.metadata.uid,DELETED:.metadata.deletionTimestamp"
	o := r.exec(interrupted, "kubectl", "get", "pvc", "-o", "custom-columns="+columns)
	r.succeed(o)
	return o.output
}

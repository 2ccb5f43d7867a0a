package real

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

// readLimit is how long a read-only command may take while a Kubernetes node is off.
const readLimit = time.Minute

var (
	powerOff        = scenario{name: "power-off", steps: survivePowerLoss}
	lostLocalVolume = scenario{name: "lost-local-volume", steps: loseLocalVolume, initial: &settings{storage: object{"class": "local"}}}
)

// dispensableVoter returns the pod of a voter on a Kubernetes node whose loss the chain survives, according to `status`.
func (r *run) dispensableVoter() client.Pod {
	r.followDoctor()
	var status struct {
		FaultTolerance struct{ KubernetesNode *struct{ Critical []string } }
	}
	r.decode(&status, binary, "status", chainName)
	tolerance := status.FaultTolerance.KubernetesNode
	for index := range r.voters {
		if pod := r.pod(r.voter(index)); tolerance != nil && !slices.Contains(tolerance.Critical, pod.KubernetesNode) {
			return pod
		}
	}
	r.check(fmt.Errorf("`status` names no Kubernetes node that the chain can lose: %+v", tolerance))
	return client.Pod{}
}

// controlNode runs CHAIN_TEST_POWER, also after an interruption.
func controlNode(args ...string) outcome {
	return execute(exec.Command(os.Getenv("CHAIN_TEST_POWER"), args...))
}

// powerOff turns a Kubernetes node off until the scenario and its checks have ended, or until you call powerOn.
func (r *run) powerOff(node string) (powerOn func()) {
	if os.Getenv("CHAIN_TEST_POWER") == "" {
		r.check(errors.New("set CHAIN_TEST_POWER to a program that takes `off NODE` and `on NODE`"))
	}
	isOff := true
	powerOn = func() {
		if !isOff {
			return
		}
		isOff = false
		r.succeed(controlNode("on", node))
		for _, condition := range []string{"create", "condition=Ready"} {
			r.succeed(r.exec(context.Background(), "kubectl", "wait", "node/"+node, "--for="+condition, timeoutFlag()))
		}
	}
	r.t.Cleanup(powerOn)
	r.succeed(controlNode("off", node))
	return powerOn
}

// expectPromptReads checks that the read-only commands return in time, and that `logs` prints the lines of a healthy node.
func (r *run) expectPromptReads(dead string) {
	nodes := r.nodes()
	healthy := nodes[slices.IndexFunc(nodes, func(node string) bool { return r.pod(node).KubernetesNode != dead })]
	logs := func() outcome { return r.try("logs", "--all", "--tail=1", "--chain", chainName) }
	var last outcome
	for _, command := range []func() outcome{r.status, r.doctor, logs} {
		start := time.Now()
		if last = command(); time.Since(start) > readLimit {
			r.errorf("`%s` took %.0fs", last.command, time.Since(start).Seconds())
		}
	}
	if !strings.Contains(last.output, healthy) {
		r.errorf("`%s` printed nothing from %s", last.command, healthy)
	}
}

func survivePowerLoss(r *run) {
	old := r.dispensableVoter()
	r.powerOff(old.KubernetesNode)
	r.awaitCommit()
	// Kubernetes needs about 50 seconds to notice the failure. The commands must work before and after that.
	r.expectPromptReads(old.KubernetesNode)
	r.awaitFinding("error", "kubernetes-node-down", old.KubernetesNode)
	r.useFailoverAddress()
	r.expectProgress(func() { r.expectPromptReads(old.KubernetesNode) })

	unconfirmed := r.try("repair", old.Node, "-y", "--chain", chainName, timeoutFlag())
	r.expectFailure(unconfirmed, "the old pod may still run", "--original-is-gone")
	if r.pod(old.Node).UID != old.UID {
		r.errorf("`%s` replaced the pod without evidence", unconfirmed.command)
	}
	r.followDoctor()
	r.awaitNewPod(old)
}

func loseLocalVolume(r *run) {
	old := r.dispensableVoter()
	r.powerOff(old.KubernetesNode)
	r.kubectl("delete", "node", old.KubernetesNode)
	r.awaitFinding("error", "volume-unreachable", old.Node)
	r.awaitCommit()
	r.followDoctor()
	r.awaitNewPod(old)
}

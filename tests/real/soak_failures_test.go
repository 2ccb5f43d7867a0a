package real

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"chain.dev/real/client"
)

// victim returns the pod of the step's node, or another pod if `status` promises to survive only the loss of another Kubernetes node.
func (s *soak) victim() (pod client.Pod, survives bool) {
	var status struct {
		FaultTolerance struct{ KubernetesNode *struct{ Critical []string } }
	}
	s.decode(&status, binary, "status", chainName)
	tolerance := status.FaultTolerance.KubernetesNode
	for _, node := range append([]string{s.step.argument}, s.nodes()...) {
		if pod := s.pod(node); tolerance != nil && !slices.Contains(tolerance.Critical, pod.KubernetesNode) {
			return pod, true
		}
	}
	return s.pod(s.step.argument), false
}

func (s *soak) awaitOutage(pod client.Pod, survives bool) {
	s.kubectl("wait", "node/"+pod.KubernetesNode, "--for=condition=Ready=Unknown", timeoutFlag())
	s.awaitFinding("error", "kubernetes-node-down", pod.KubernetesNode)
	if survives {
		s.awaitCommit()
	}
}

func (s *soak) drain() {
	node := s.pod(s.step.argument).KubernetesNode
	s.t.Cleanup(func() { s.succeed(s.exec(context.Background(), "kubectl", "uncordon", node)) })
	s.kubectl("drain", node, "--delete-emptydir-data", "--pod-selector=chain.dev/chain="+chainName, timeoutFlag())
	s.awaitCommit()
}

// cut disconnects a Kubernetes node. Its pods still run, so a replacement would run their keys twice.
func (s *soak) cut() {
	victim, survives := s.victim()
	node, before := victim.KubernetesNode, s.cluster.Pods(s.traffic.Ledger.Kinds()...)
	s.t.Cleanup(func() {
		s.succeed(controlNode("heal", node))
		s.kubectl("wait", "node/"+node, "--for=condition=Ready", timeoutFlag())
	})
	s.succeed(controlNode("cut", node))
	s.awaitOutage(victim, survives)
	s.expectFailure(s.try("repair", victim.Node, "-y", timeoutFlag()), "the old pod still runs", "--original-is-gone")
	for _, old := range before {
		if old.KubernetesNode == node && s.pod(old.Node).UID != old.UID {
			s.errorf("the key of %s runs twice: its pod was replaced while %s was cut off", old.Node, node)
		}
	}
}

// losePower heals the chain before the Kubernetes node returns.
func (s *soak) losePower() {
	victim, survives := s.victim()
	s.powerOff(victim.KubernetesNode)
	s.awaitOutage(victim, survives)
	s.poweredOff = true
	s.heal()
	s.poweredOff = false
}

func (s *soak) blackOut() {
	for _, node := range without(s.kubernetesNodes(), s.pod(s.voter(0)).KubernetesNode) {
		s.powerOff(node)
	}
	s.sleep(pauseAllowance)
	s.diagnose()
}

// freeze suspends the processes of a node until the step ends. The signal comes from outside, because PID 1 ignores a SIGSTOP
// from its own container.
func (s *soak) freeze(node string) {
	pod := s.pod(node)
	var live struct {
		Status struct {
			ContainerStatuses []struct{ ContainerID string }
		}
	}
	s.decode(&live, "kubectl", "get", "pod", pod.Name)
	for _, container := range live.Status.ContainerStatuses {
		_, id, _ := strings.Cut(container.ContainerID, "://")
		// SIGCONT fails if a remedy or a liveness probe has replaced the container.
		s.t.Cleanup(func() { controlNode("signal", pod.KubernetesNode, "CONT", id) })
		s.succeed(controlNode("signal", pod.KubernetesNode, "STOP", id))
	}
}

func (s *soak) freezeNode() {
	s.freeze(s.step.argument)
	s.sleep(s.roundChange)
	s.awaitCommit()
	s.heal()
}

// freezeQuorum freezes two voters, which halts each network with or without its extra voter.
func (s *soak) freezeQuorum() {
	s.freeze(s.voter(1))
	s.freeze(s.voter(2))
	s.sleep(pauseAllowance)
	s.heal()
}

func (s *soak) loseVolumes(nodes ...string) {
	var pods, claims []string
	for _, node := range nodes {
		pod := s.pod(node)
		pods, claims = append(pods, pod.Name), append(claims, pod.Claims...)
	}
	s.kubectl(append([]string{"delete", "pvc", "--wait=false"}, claims...)...)
	s.kubectl(append([]string{"delete", "pod"}, pods...)...)
	s.kubectl(append([]string{"delete", "pvc", "--ignore-not-found"}, claims...)...)
	s.forgetBlocks(nodes...)
	if len(nodes) == 1 {
		s.awaitCommit()
	}
}

func (s *soak) volumeGiB() (size int) {
	_, err := fmt.Sscanf(fmt.Sprint(s.liveSpec()["storage"].(object)["size"]), "%dGi", &size)
	s.check(err)
	return size
}

// fill deletes its files after the recovery, so that later backups stay small.
func (s *soak) fill() {
	node, size := s.step.argument, s.volumeGiB()
	s.runOnVolume(node, fillScript, "100", strconv.Itoa(size<<20))
	// The node needs some blocks to run into the limit.
	s.sleep(3 * pauseAllowance)
	s.awaitCommit()
	s.heal()
	if s.volumeGiB() == size {
		s.errorf("no remedy has expanded the full volume of %s", node)
	}
	s.runOnVolume(node, `rm -f "$1"/filler* "$1"/.discarded/filler*`)
}

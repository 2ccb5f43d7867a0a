package main

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var noon = metav1.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

// pod returns a scheduled pod with one container for each image.
func pod(images ...string) *corev1.Pod {
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "test", Namespace: "default"},
		Spec:       corev1.PodSpec{NodeName: "node-1"},
		Status:     corev1.PodStatus{Phase: corev1.PodPending},
	}
	for _, image := range images {
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "c-" + image, Image: image})
	}
	return p
}

func TestNextStep(t *testing.T) {
	with := func(change func(*corev1.Pod)) *corev1.Pod {
		p := pod("geth")
		change(p)
		return p
	}
	job := []metav1.OwnerReference{{Kind: "Job", Name: "seed"}}
	for name, test := range map[string]struct {
		pod   *corev1.Pod
		step  podStep
		delay time.Duration
	}{
		"without a node":      {with(func(p *corev1.Pod) { p.Spec.NodeName = "" }), stepNone, 0},
		"scheduled":           {pod("geth"), stepStart, 0},
		"image cannot be had": {with(func(p *corev1.Pod) { p.Status = unpulledStatus(p, noon) }), stepNone, 0},
		"running":             {with(func(p *corev1.Pod) { p.Status = runningStatus(p, "10.244.0.1", noon) }), stepNone, 0},
		"never ready": {with(func(p *corev1.Pod) {
			p.Spec.Containers[0].Image = "neverready"
			p.Status = runningStatus(p, "10.244.0.1", noon)
		}), stepNone, 0},
		"its node was lost": {with(func(p *corev1.Pod) {
			p.Status = runningStatus(p, "10.244.0.1", noon)
			p.Status.Conditions[2].Status = corev1.ConditionFalse
		}), stepReturn, 0},
		"running for a Job": {with(func(p *corev1.Pod) {
			p.Status.Phase, p.OwnerReferences = corev1.PodRunning, job
		}), stepComplete, jobDuration},
		"done for a Job": {with(func(p *corev1.Pod) {
			p.Status.Phase, p.OwnerReferences = corev1.PodSucceeded, job
		}), stepNone, 0},
		"deleted": {with(func(p *corev1.Pod) {
			p.DeletionTimestamp, p.DeletionGracePeriodSeconds = &noon, new(int64(30))
		}), stepDelete, 0},
		"held by a finalizer": {with(func(p *corev1.Pod) {
			p.DeletionTimestamp, p.DeletionGracePeriodSeconds = &noon, new(int64(0))
		}), stepNone, 0},
	} {
		if step, delay := nextStep(test.pod); step != test.step || delay != test.delay {
			t.Errorf("%s: got %q after %s, want %q after %s", name, step, delay, test.step, test.delay)
		}
	}
}

func TestPodStatus(t *testing.T) {
	for name, test := range map[string]struct {
		pod   *corev1.Pod
		step  podStep
		phase corev1.PodPhase
		ready corev1.ConditionStatus
		// containers has the reason why each container is not running, or "" for a running container.
		containers []string
	}{
		"good":           {pod("geth", "tessera"), stepStart, corev1.PodRunning, "True", []string{"", ""}},
		"no such image":  {pod("geth", "nosuch"), stepStart, corev1.PodPending, "False", []string{"ImagePullBackOff", "ImagePullBackOff"}},
		"never ready":    {pod("neverready", "geth"), stepStart, corev1.PodRunning, "False", []string{"", ""}},
		"crash loop":     {pod("geth", "crashloop"), stepStart, corev1.PodRunning, "False", []string{"", "CrashLoopBackOff"}},
		"Job":            {pod("geth"), stepComplete, corev1.PodSucceeded, "False", []string{"Completed"}},
		"Job that fails": {pod("geth", "jobfails"), stepComplete, corev1.PodFailed, "False", []string{"Error", "Error"}},
	} {
		status := podStatus(test.pod, test.step, "10.244.0.1", noon)
		if status.Phase != test.phase {
			t.Errorf("%s: phase %s, want %s", name, status.Phase, test.phase)
		}
		if got := conditions(status)[corev1.PodReady]; got != test.ready {
			t.Errorf("%s: ready %s, want %s", name, got, test.ready)
		}
		if wanted := test.phase == corev1.PodRunning; (status.PodIP != "") != wanted {
			t.Errorf("%s: address %q, want one: %v", name, status.PodIP, wanted)
		}
		for i, want := range test.containers {
			if got := reason(status.ContainerStatuses[i].State); got != want {
				t.Errorf("%s: container %d: %q, want %q", name, i, got, want)
			}
		}
	}
}

func TestInitContainersAndGates(t *testing.T) {
	p := pod("geth")
	p.Spec.InitContainers = []corev1.Container{
		{Name: "init", Image: "alpine"},
		{Name: "sidecar", Image: "alpine", RestartPolicy: new(corev1.ContainerRestartPolicyAlways)},
	}
	p.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: "example.com/synced"}}

	status := podStatus(p, stepStart, "10.244.0.1", noon)
	if got := conditions(status)["example.com/synced"]; got != corev1.ConditionTrue {
		t.Errorf("readiness gate: %q", got)
	}
	if got := reason(status.InitContainerStatuses[0].State); got != "Completed" {
		t.Errorf("init container: %q", got)
	}
	if status.InitContainerStatuses[1].State.Running == nil {
		t.Error("the sidecar does not run")
	}
}

func conditions(status corev1.PodStatus) map[corev1.PodConditionType]corev1.ConditionStatus {
	found := map[corev1.PodConditionType]corev1.ConditionStatus{}
	for _, condition := range status.Conditions {
		found[condition.Type] = condition.Status
	}
	return found
}

func reason(state corev1.ContainerState) string {
	switch {
	case state.Waiting != nil:
		return state.Waiting.Reason
	case state.Terminated != nil:
		return state.Terminated.Reason
	}
	return ""
}

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Words in the name of a container's image that select the simulated behavior of its pod.
const (
	imageMissing    = "nosuch"     // cannot be pulled
	imageNeverReady = "neverready" // runs and is never ready
	imageCrashLoop  = "crashloop"  // has crashed three times
	imageJobFails   = "jobfails"   // fails, in the pod of a Job
)

// runtimeName is the prefix of container IDs.
const runtimeName = "none://"

// jobDuration is how long the pod of a Job runs.
const jobDuration = 300 * time.Millisecond

// podStep is the next change in the life of a pod.
type podStep string

const (
	stepNone     podStep = ""
	stepStart    podStep = "start"
	stepReturn   podStep = "return"
	stepComplete podStep = "complete"
	stepDelete   podStep = "delete"
)

// nextStep returns the next step of a scheduled pod, and the delay before that step.
func nextStep(pod *corev1.Pod) (podStep, time.Duration) {
	switch {
	case pod.Spec.NodeName == "":
		return stepNone, 0
	case pod.DeletionTimestamp != nil:
		if grace := pod.DeletionGracePeriodSeconds; grace != nil && *grace == 0 {
			// The pod is deleted when its last finalizer is removed.
			return stepNone, 0
		}
		return stepDelete, 0
	case pod.Status.Phase == corev1.PodPending && len(pod.Status.ContainerStatuses) == 0:
		return stepStart, 0
	case pod.Status.Phase == corev1.PodRunning && ofJob(pod):
		return stepComplete, jobDuration
	case pod.Status.Phase == corev1.PodRunning && lost(pod):
		return stepReturn, 0
	}
	return stepNone, 0
}

// lost reports whether a pod was marked unready because its node missed heartbeats, for example while
// this computer slept.
func lost(pod *corev1.Pod) bool {
	has := func(kind corev1.PodConditionType, status corev1.ConditionStatus) bool {
		return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == kind && c.Status == status
		})
	}
	return has(corev1.PodReady, corev1.ConditionFalse) && has(corev1.ContainersReady, corev1.ConditionTrue)
}

func ofJob(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.Kind == "Job" })
}

// podStatus returns the changes that a step makes to the status of a pod. Conditions that it omits are
// kept.
func podStatus(pod *corev1.Pod, step podStep, address string, now metav1.Time) corev1.PodStatus {
	switch {
	case step == stepReturn:
		return corev1.PodStatus{Conditions: []corev1.PodCondition{condition(corev1.PodReady, "", now)}}
	case step == stepComplete:
		return completedStatus(pod, now)
	case anyImage(pod, imageMissing):
		return unpulledStatus(pod, now)
	}
	return runningStatus(pod, address, now)
}

func unpulledStatus(pod *corev1.Pod, now metav1.Time) corev1.PodStatus {
	status := corev1.PodStatus{
		Phase:     corev1.PodPending,
		StartTime: &now,
		HostIP:    nodeAddress,
		HostIPs:   []corev1.HostIP{{IP: nodeAddress}},
		Conditions: []corev1.PodCondition{
			condition(corev1.PodInitialized, "", now),
			condition(corev1.PodReady, "ContainersNotReady", now),
			condition(corev1.ContainersReady, "ContainersNotReady", now),
		},
	}
	for _, container := range pod.Spec.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, corev1.ContainerStatus{
			Name:    container.Name,
			Image:   container.Image,
			Started: new(false),
			State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{
				Reason:  "ImagePullBackOff",
				Message: fmt.Sprintf("Back-off pulling image %q: not found", container.Image),
			}},
		})
	}
	return status
}

func runningStatus(pod *corev1.Pod, address string, now metav1.Time) corev1.PodStatus {
	unready := ""
	if anyImage(pod, imageNeverReady) || anyImage(pod, imageCrashLoop) {
		unready = "ContainersNotReady"
	}
	status := corev1.PodStatus{
		Phase:     corev1.PodRunning,
		StartTime: &now,
		HostIP:    nodeAddress,
		HostIPs:   []corev1.HostIP{{IP: nodeAddress}},
		PodIP:     address,
		PodIPs:    []corev1.PodIP{{IP: address}},
		Conditions: []corev1.PodCondition{
			condition(corev1.PodReadyToStartContainers, "", now),
			condition(corev1.PodInitialized, "", now),
			condition(corev1.PodReady, unready, now),
			condition(corev1.ContainersReady, unready, now),
		},
	}
	for _, gate := range pod.Spec.ReadinessGates {
		status.Conditions = append(status.Conditions, condition(gate.ConditionType, "", now))
	}
	for _, container := range pod.Spec.InitContainers {
		one := containerStatus(container)
		one.Ready = true
		if container.RestartPolicy != nil && *container.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			one.Started, one.State = new(true), running(now)
		} else {
			one.State = terminated(0, now)
		}
		status.InitContainerStatuses = append(status.InitContainerStatuses, one)
	}
	for _, container := range pod.Spec.Containers {
		one := containerStatus(container)
		if strings.Contains(container.Image, imageCrashLoop) {
			one.RestartCount = 3
			one.State.Waiting = &corev1.ContainerStateWaiting{
				Reason:  "CrashLoopBackOff",
				Message: "back-off 40s restarting failed container",
			}
			one.LastTerminationState = terminated(1, now)
		} else {
			one.Ready = !strings.Contains(container.Image, imageNeverReady)
			one.Started, one.State = new(true), running(now)
		}
		status.ContainerStatuses = append(status.ContainerStatuses, one)
	}
	return status
}

func completedStatus(pod *corev1.Pod, now metav1.Time) corev1.PodStatus {
	status := corev1.PodStatus{
		Phase: corev1.PodSucceeded,
		Conditions: []corev1.PodCondition{
			condition(corev1.PodReady, "PodCompleted", now),
			condition(corev1.ContainersReady, "PodCompleted", now),
		},
	}
	var exitCode int32
	if anyImage(pod, imageJobFails) {
		status.Phase, exitCode = corev1.PodFailed, 1
	}
	for _, container := range pod.Spec.Containers {
		one := containerStatus(container)
		one.State = terminated(exitCode, now)
		status.ContainerStatuses = append(status.ContainerStatuses, one)
	}
	return status
}

func anyImage(pod *corev1.Pod, word string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return strings.Contains(c.Image, word) })
}

// condition returns a condition that is true unless whyNot gives a reason.
func condition(kind corev1.PodConditionType, whyNot string, now metav1.Time) corev1.PodCondition {
	status := corev1.ConditionTrue
	if whyNot != "" {
		status = corev1.ConditionFalse
	}
	return corev1.PodCondition{Type: kind, Status: status, Reason: whyNot, LastTransitionTime: now}
}

// containerStatus returns the status of a container whose image was pulled, but that is not running.
func containerStatus(container corev1.Container) corev1.ContainerStatus {
	return corev1.ContainerStatus{
		Name:        container.Name,
		Image:       container.Image,
		ImageID:     container.Image,
		ContainerID: runtimeName + container.Name,
		Started:     new(false),
	}
}

func running(now metav1.Time) corev1.ContainerState {
	return corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}
}

func terminated(exitCode int32, now metav1.Time) corev1.ContainerState {
	reason := "Completed"
	if exitCode != 0 {
		reason = "Error"
	}
	return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		ExitCode: exitCode, Reason: reason, StartedAt: now, FinishedAt: now,
	}}
}

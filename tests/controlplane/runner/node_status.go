package main

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// nodeAddress is the address of all nodes, because the helper acts as their kubelet.
	nodeAddress = "127.0.0.1"
	// The leases show that a node is alive, so its status needs only occasional updates.
	nodeStatusEvery = 2 * time.Minute
)

// nodeInfo holds the node settings that differ between control planes.
type nodeInfo struct {
	port    int32
	version string
}

// nodeConditions are the conditions of a healthy node.
var nodeConditions = []corev1.NodeCondition{
	{Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", Message: "kubelet is posting ready status"},
	{Type: corev1.NodeMemoryPressure, Status: corev1.ConditionFalse, Reason: "KubeletHasSufficientMemory", Message: "kubelet has sufficient memory available"},
	{Type: corev1.NodeDiskPressure, Status: corev1.ConditionFalse, Reason: "KubeletHasNoDiskPressure", Message: "kubelet has no disk pressure"},
	{Type: corev1.NodePIDPressure, Status: corev1.ConditionFalse, Reason: "KubeletHasSufficientPID", Message: "kubelet has sufficient PID available"},
	{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse, Reason: "RouteCreated", Message: "RouteController created a route"},
}

// isOff reports whether a test has powered a node off.
func isOff(node *corev1.Node) bool {
	return node.Labels["chain.test/power"] == "off"
}

// status returns the status to report for a node: the whole status if the node is not ready, only the
// conditions if they are due for a refresh, and otherwise nil. A test's changes to a ready node, such
// as its capacity, are therefore kept.
func (i nodeInfo) status(node *corev1.Node, now metav1.Time) any {
	before := map[corev1.NodeConditionType]corev1.NodeCondition{}
	for _, condition := range node.Status.Conditions {
		before[condition.Type] = condition
	}
	ready := before[corev1.NodeReady]
	if isOff(node) {
		// The node controller would set this after 50 seconds.
		ready.Status, ready.Reason = corev1.ConditionUnknown, "NodeStatusUnknown"
		return map[string]any{"conditions": []corev1.NodeCondition{ready}}
	}
	if ready.Status == corev1.ConditionTrue && now.Sub(ready.LastHeartbeatTime.Time) < nodeStatusEvery {
		return nil
	}

	var conditions []corev1.NodeCondition
	for _, condition := range nodeConditions {
		condition.LastHeartbeatTime, condition.LastTransitionTime = now, now
		if last := before[condition.Type]; last.Status == condition.Status {
			condition.LastTransitionTime = last.LastTransitionTime
		}
		conditions = append(conditions, condition)
	}
	if ready.Status == corev1.ConditionTrue {
		return map[string]any{"conditions": conditions}
	}
	resources := corev1.ResourceList{
		corev1.ResourceCPU:              resource.MustParse("1k"),
		corev1.ResourceMemory:           resource.MustParse("1Ti"),
		corev1.ResourcePods:             resource.MustParse("10k"),
		corev1.ResourceEphemeralStorage: resource.MustParse("1Ti"),
	}
	return corev1.NodeStatus{
		Conditions:  conditions,
		Capacity:    resources,
		Allocatable: resources,
		Addresses: []corev1.NodeAddress{
			{Type: corev1.NodeInternalIP, Address: nodeAddress},
			{Type: corev1.NodeHostName, Address: node.Name},
		},
		DaemonEndpoints: corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: i.port}},
		NodeInfo: corev1.NodeSystemInfo{
			Architecture:            "amd64",
			OperatingSystem:         "linux",
			OSImage:                 "none",
			KernelVersion:           "none",
			ContainerRuntimeVersion: runtimeName + i.version,
			KubeletVersion:          i.version,
		},
	}
}

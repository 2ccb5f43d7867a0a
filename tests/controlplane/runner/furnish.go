package main

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const nodeCount = 3

// provisioner is the provisioner of the storage classes. volumes.go implements it.
const provisioner = "chain.test/none"

// furnish creates the Kubernetes nodes and storage classes, and waits until tests can use them.
func furnish(s *starting, client *api) error {
	for _, class := range storageClasses() {
		if err := s.until("storage classes can be made", func() error {
			return ignoreExists(client.classes().create(s, &class))
		}); err != nil {
			return err
		}
	}
	for i := 1; i <= nodeCount; i++ {
		node := node(fmt.Sprintf("node-%d", i))
		if err := s.until("nodes can be made", func() error {
			return ignoreExists(client.nodes().create(s, &node))
		}); err != nil {
			return err
		}
	}

	if err := s.until("the namespace default has its ServiceAccount", func() error {
		return objects{client.core, "serviceaccounts", "default"}.exists(s, "default")
	}); err != nil {
		return err
	}
	if err := s.until("the namespace default has the cluster's root certificate", func() error {
		return objects{client.core, "configmaps", "default"}.exists(s, "kube-root-ca.crt")
	}); err != nil {
		return err
	}
	return s.until("the nodes are ready", func() error { return nodesReady(s, client) })
}

func nodesReady(ctx context.Context, client *api) error {
	var nodes corev1.NodeList
	if err := client.nodes().list(ctx, &nodes); err != nil {
		return err
	}
	ready := 0
	for _, node := range nodes.Items {
		for _, condition := range node.Status.Conditions {
			// The taint is removed shortly after the condition is set. Pods are scheduled on the node only then.
			if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue && len(node.Spec.Taints) == 0 {
				ready++
			}
		}
	}
	if ready < nodeCount {
		return fmt.Errorf("%d of %d nodes are ready", ready, nodeCount)
	}
	return nil
}

func node(name string) corev1.Node {
	return corev1.Node{ObjectMeta: metav1.ObjectMeta{
		Name: name,
		Labels: map[string]string{
			corev1.LabelHostname:   name,
			corev1.LabelOSStable:   "linux",
			corev1.LabelArchStable: "amd64",
			// Each node has a separate zone, for spread constraints.
			corev1.LabelTopologyZone: "zone-" + name,
		},
	}}
}

func storageClasses() []storagev1.StorageClass {
	reclaim := corev1.PersistentVolumeReclaimDelete
	class := func(name string, mode storagev1.VolumeBindingMode, grows bool) storagev1.StorageClass {
		return storagev1.StorageClass{
			ObjectMeta:           metav1.ObjectMeta{Name: name},
			Provisioner:          provisioner,
			ReclaimPolicy:        &reclaim,
			VolumeBindingMode:    &mode,
			AllowVolumeExpansion: &grows,
		}
	}
	standard := class("standard", storagev1.VolumeBindingWaitForFirstConsumer, true)
	standard.Annotations = map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}
	return []storagev1.StorageClass{
		standard,
		class("immediate", storagev1.VolumeBindingImmediate, false),
	}
}

func ignoreExists(err error) error {
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

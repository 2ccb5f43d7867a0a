package main

import (
	"context"
	"log"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/client-go/tools/cache"
)

// The annotations through which the scheduler and external provisioners communicate.
const (
	selectedNode  = "volume.kubernetes.io/selected-node"
	provisionedBy = "pv.kubernetes.io/provisioned-by"
)

// volumes simulates a storage driver for the classes of this cluster. It creates a volume for each
// claim, expands volumes, and deletes released volumes. The real controller and scheduler do the
// binding.
type volumes struct {
	dir     folder
	client  *api
	claims  corelisters.PersistentVolumeClaimLister
	volumes corelisters.PersistentVolumeLister
	classes storagelisters.StorageClassLister
	pods    corelisters.PodLister
	wake    chan struct{}
}

func newVolumes(dir folder, client *api, pods corelisters.PodLister) (*volumes, []cache.SharedIndexInformer) {
	claims := client.claims("").follow(&corev1.PersistentVolumeClaim{})
	pvs := client.volumes().follow(&corev1.PersistentVolume{})
	classes := client.classes().follow(&storagev1.StorageClass{})
	v := &volumes{
		dir:     dir,
		client:  client,
		pods:    pods,
		claims:  corelisters.NewPersistentVolumeClaimLister(claims.GetIndexer()),
		volumes: corelisters.NewPersistentVolumeLister(pvs.GetIndexer()),
		classes: storagelisters.NewStorageClassLister(classes.GetIndexer()),
		wake:    make(chan struct{}, 1),
	}
	wake := func(any) {
		select {
		case v.wake <- struct{}{}:
		default:
		}
	}
	followed := []cache.SharedIndexInformer{claims, pvs, classes}
	for _, informer := range followed {
		if _, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc:    wake,
			UpdateFunc: func(_, now any) { wake(now) },
			DeleteFunc: wake,
		}); err != nil {
			log.Fatal(err)
		}
	}
	return v, followed
}

// work reconciles all claims and volumes after each change, and periodically to retry failures. It may
// repeat a write that its cache does not show yet, and the server then refuses that write.
func (v *volumes) work(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		case <-time.After(2 * time.Second):
		}
		pass, cancel := context.WithTimeout(ctx, time.Minute)
		claims, _ := v.claims.List(labels.Everything())
		for _, claim := range claims {
			report("claim "+claim.Namespace+"/"+claim.Name, v.claim(pass, claim))
		}
		pvs, _ := v.volumes.List(labels.Everything())
		for _, pv := range pvs {
			report("volume "+pv.Name, v.release(pass, pv))
		}
		cancel()
	}
}

func report(what string, err error) {
	if err != nil && !apierrors.IsAlreadyExists(err) && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		log.Printf("%s: %v", what, err)
	}
}

func (v *volumes) claim(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	if claim.DeletionTimestamp != nil || claim.Spec.StorageClassName == nil {
		return nil
	}
	class, err := v.classes.Get(*claim.Spec.StorageClassName)
	if err != nil || class.Provisioner != provisioner {
		return nil
	}
	if claim.Status.Phase == corev1.ClaimBound {
		if class.Parameters["expansion"] == "offline" && v.isMounted(claim) {
			return nil
		}
		return v.grow(ctx, claim)
	}
	waits := class.VolumeBindingMode != nil && *class.VolumeBindingMode == storagev1.VolumeBindingWaitForFirstConsumer
	if claim.Spec.VolumeName != "" || waits && claim.Annotations[selectedNode] == "" {
		return nil
	}
	if _, err := v.volumes.Get(volumeName(claim)); err == nil {
		return nil
	}
	return v.provision(ctx, claim, class)
}

func (v *volumes) isMounted(claim *corev1.PersistentVolumeClaim) bool {
	pods, _ := v.pods.Pods(claim.Namespace).List(labels.Everything())
	for _, pod := range pods {
		for _, volume := range pod.Spec.Volumes {
			if source := volume.PersistentVolumeClaim; source != nil && source.ClaimName == claim.Name {
				return true
			}
		}
	}
	return false
}

func volumeName(claim *corev1.PersistentVolumeClaim) string { return "pvc-" + string(claim.UID) }

func (v *volumes) provision(ctx context.Context, claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) error {
	path := v.dir.path("volumes", volumeName(claim))
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	reclaim := corev1.PersistentVolumeReclaimDelete
	if class.ReclaimPolicy != nil {
		reclaim = *class.ReclaimPolicy
	}
	pv := &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{
			Name:        volumeName(claim),
			Annotations: map[string]string{provisionedBy: provisioner},
		},
		Spec: corev1.PersistentVolumeSpec{
			Capacity: corev1.ResourceList{
				corev1.ResourceStorage: claim.Spec.Resources.Requests[corev1.ResourceStorage],
			},
			AccessModes:                   claim.Spec.AccessModes,
			VolumeMode:                    claim.Spec.VolumeMode,
			StorageClassName:              class.Name,
			PersistentVolumeReclaimPolicy: reclaim,
			PersistentVolumeSource: corev1.PersistentVolumeSource{
				HostPath: &corev1.HostPathVolumeSource{Path: path},
			},
			ClaimRef: &corev1.ObjectReference{
				APIVersion: "v1",
				Kind:       "PersistentVolumeClaim",
				Namespace:  claim.Namespace,
				Name:       claim.Name,
				UID:        claim.UID,
			},
		},
	}
	if class.Parameters["topology"] == "node" {
		host := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{claim.Annotations[selectedNode]}}
		terms := []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{host}}}
		pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}}
	}
	return v.client.volumes().create(ctx, pv)
}

// grow expands the volume of a claim that requests more than its capacity.
func (v *volumes) grow(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	wanted := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	if wanted.Cmp(claim.Status.Capacity[corev1.ResourceStorage]) <= 0 {
		return nil
	}
	pv, err := v.volumes.Get(claim.Spec.VolumeName)
	if err != nil {
		return err
	}
	if wanted.Cmp(pv.Spec.Capacity[corev1.ResourceStorage]) > 0 {
		pv = pv.DeepCopy()
		pv.Spec.Capacity[corev1.ResourceStorage] = wanted
		if err := v.client.volumes().update(ctx, pv.Name, pv); err != nil {
			return err
		}
	}
	claim = claim.DeepCopy()
	claim.Status.Capacity[corev1.ResourceStorage] = wanted
	claim.Status.Conditions = nil
	return v.client.claims(claim.Namespace).update(ctx, claim.Name, claim, "status")
}

func (v *volumes) release(ctx context.Context, pv *corev1.PersistentVolume) error {
	if pv.Annotations[provisionedBy] != provisioner || pv.DeletionTimestamp != nil ||
		pv.Status.Phase != corev1.VolumeReleased ||
		pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete {
		return nil
	}
	if err := v.client.volumes().remove(ctx, pv.Name, &metav1.DeleteOptions{}); err != nil {
		return err
	}
	return os.RemoveAll(v.dir.path("volumes", pv.Name))
}

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

const (
	leaseDuration = 40 * time.Second
	// leaseEvery is a quarter of the lease duration, as in a kubelet.
	leaseEvery = 10 * time.Second
	podWorkers = 8
)

// nodes reports node heartbeats and pod status to the API server, as kubelets do. It runs no pods. It
// is a separate process, so that it can be stopped alone.
type nodes struct {
	client    *api
	info      nodeInfo
	nodes     listers.NodeLister
	pods      listers.PodLister
	addresses *addresses
	nodeQueue workqueue.TypedRateLimitingInterface[string]
	podQueue  workqueue.TypedRateLimitingInterface[podTask]
}

// podTask is a step that a pod waits for.
type podTask struct {
	pod  cache.ObjectName
	step podStep
}

func (t podTask) String() string { return fmt.Sprintf("%s: %s", t.pod, t.step) }

// playNodes runs the process `nodes`. Its argument is the port of the kubelets.
func playNodes(ctx context.Context, dir folder, args []string) error {
	if len(args) != 1 {
		return usageError{}
	}
	port, err := strconv.ParseUint(args[0], 10, 16)
	if err != nil {
		return err
	}
	client, err := dir.client(nodesName)
	if err != nil {
		return err
	}
	version, err := client.version(ctx)
	if err != nil {
		return err
	}

	ofNodes := client.nodes().follow(&corev1.Node{})
	ofPods := client.pods("").follow(&corev1.Pod{})
	n := &nodes{
		client:    client,
		info:      nodeInfo{port: int32(port), version: version},
		nodes:     listers.NewNodeLister(ofNodes.GetIndexer()),
		pods:      listers.NewPodLister(ofPods.GetIndexer()),
		addresses: newAddresses(podRange),
		nodeQueue: newQueue[string](),
		podQueue:  newQueue[podTask](),
	}
	defer n.nodeQueue.ShutDown()
	defer n.podQueue.ShutDown()
	seen, err := n.watch(ofNodes, ofPods)
	if err != nil {
		return err
	}
	go ofNodes.RunWithContext(ctx)
	go ofPods.RunWithContext(ctx)
	// Wait until the addresses of all existing pods are known, before assigning a new address.
	if !cache.WaitForCacheSync(ctx.Done(), seen...) {
		return nil
	}
	go work(ctx, n.nodeQueue, n.node)
	for range podWorkers {
		go work(ctx, n.podQueue, n.pod)
	}
	<-ctx.Done()
	return nil
}

// watch adds changed nodes and pods to the queues. The returned functions report whether all objects
// of the initial list have been seen.
func (n *nodes) watch(ofNodes, ofPods cache.SharedIndexInformer) ([]cache.InformerSynced, error) {
	nodesSeen, err := ofNodes.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: func(obj any) {
			node := obj.(*corev1.Node)
			n.nodeQueue.Add(node.Name)
			// Pods of a DaemonSet can be seen before their node.
			pods, _ := n.pods.List(labels.Everything())
			for _, pod := range pods {
				if pod.Spec.NodeName == node.Name {
					n.enqueue(pod)
				}
			}
		},
		UpdateFunc: func(_, now any) { n.nodeQueue.Add(now.(*corev1.Node).Name) },
	})
	if err != nil {
		return nil, err
	}
	podsSeen, err := ofPods.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { n.enqueue(obj.(*corev1.Pod)) },
		UpdateFunc: func(_, now any) { n.enqueue(now.(*corev1.Pod)) },
		DeleteFunc: func(obj any) {
			if name, err := cache.DeletionHandlingObjectToName(obj); err == nil {
				n.addresses.release(name)
			}
		},
	})
	return []cache.InformerSynced{nodesSeen.HasSynced, podsSeen.HasSynced}, err
}

func (n *nodes) enqueue(pod *corev1.Pod) {
	name := cache.MetaObjectToName(pod)
	n.addresses.keep(name, pod.Status.PodIP)
	if step, delay := nextStep(pod); step != stepNone {
		n.podQueue.AddAfter(podTask{name, step}, delay)
	}
}

// node renews the lease of a node, and updates its status if that is due.
func (n *nodes) node(ctx context.Context, name string) error {
	node, err := n.nodes.Get(name)
	if err != nil {
		return ignoreMissing(err)
	}
	if status := n.info.status(node, metav1.Now()); status != nil {
		if err := n.client.nodes().patchStatus(ctx, name, statusPatch(node.UID, status)); err != nil {
			return err
		}
	}
	err = n.client.leases(corev1.NamespaceNodeLease).apply(ctx, name, lease(node))
	if err == nil {
		n.nodeQueue.AddAfter(name, leaseEvery)
	}
	return err
}

// pod applies a step to a pod, unless the pod has already passed that step.
func (n *nodes) pod(ctx context.Context, task podTask) error {
	pod, err := n.pods.Pods(task.pod.Namespace).Get(task.pod.Name)
	if err != nil {
		return ignoreMissing(err)
	}
	if step, _ := nextStep(pod); step != task.step {
		return nil
	}
	// Leave a pod on a missing node to the garbage collector.
	node, err := n.nodes.Get(pod.Spec.NodeName)
	if err != nil {
		return ignoreMissing(err)
	}
	if isOff(node) {
		n.podQueue.AddAfter(task, time.Second)
		return nil
	}
	// Each request includes the UID, because a StatefulSet creates a pod with the same name as soon as the
	// old pod is deleted.
	client := n.client.pods(pod.Namespace)
	if task.step == stepDelete {
		options := metav1.NewPreconditionDeleteOptions(string(pod.UID))
		options.GracePeriodSeconds = new(int64)
		return ignoreMissing(client.remove(ctx, pod.Name, options))
	}
	address := nodeAddress
	if !pod.Spec.HostNetwork {
		if address, err = n.addresses.take(task.pod); err != nil {
			return err
		}
	}
	return client.patchStatus(ctx, pod.Name, statusPatch(pod.UID, podStatus(pod, task.step, address, metav1.Now())))
}

// lease returns the Lease that shows that a node is alive.
func lease(node *corev1.Node) []byte {
	return encode(map[string]any{
		"apiVersion": "coordination.k8s.io/v1",
		"kind":       "Lease",
		"metadata": map[string]any{
			"name":            node.Name,
			"ownerReferences": []any{map[string]any{"apiVersion": "v1", "kind": "Node", "name": node.Name, "uid": node.UID}},
		},
		"spec": map[string]any{
			"holderIdentity":       node.Name,
			"leaseDurationSeconds": int32(leaseDuration.Seconds()),
			"renewTime":            metav1.NowMicro(),
		},
	})
}

func statusPatch(uid types.UID, status any) []byte {
	return encode(map[string]any{"metadata": map[string]any{"uid": uid}, "status": status})
}

func encode(object map[string]any) []byte {
	text, err := json.Marshal(object)
	if err != nil {
		// This cannot happen, because the value contains only Kubernetes API types.
		log.Fatal(err)
	}
	return text
}

func newQueue[T comparable]() workqueue.TypedRateLimitingInterface[T] {
	return workqueue.NewTypedRateLimitingQueue(
		workqueue.NewTypedItemExponentialFailureRateLimiter[T](20*time.Millisecond, 5*time.Second))
}

// work processes a queue until the queue is shut down. A failed item is retried with a growing delay.
func work[T comparable](ctx context.Context, queue workqueue.TypedRateLimitingInterface[T], do func(context.Context, T) error) {
	for {
		item, over := queue.Get()
		if over {
			return
		}
		try, cancel := context.WithTimeout(ctx, 10*time.Second)
		if err := do(try, item); err != nil {
			report(fmt.Sprint(item), err)
			queue.AddRateLimited(item)
		} else {
			queue.Forget(item)
		}
		cancel()
		queue.Done(item)
	}
}

func ignoreMissing(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

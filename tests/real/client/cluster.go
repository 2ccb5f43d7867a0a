// Package client sends transactions to a chain on Kubernetes and checks what its nodes have stored.
package client

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Pod is the pod of a node.
type Pod struct {
	Name, UID            string
	Node, Kind, Workload string
	Images, Claims       []string
	// Containers has the names of the containers and sidecars.
	Containers     []string
	KubernetesNode string
	restarts       int
	// serviceAddress is set if this value stands for a Service, which chooses the pod.
	serviceAddress string
	// Started means that every container has run at least once.
	Started bool
	// Ready means that a Service would route to the pod: it is ready and not terminating.
	Ready bool
	// Disruptions counts the container restarts and the losses of readiness that the watch has seen.
	Disruptions int
}

// Cluster watches the pods of one chain and reaches them through `kubectl port-forward`.
type Cluster struct {
	Kubeconfig, Namespace, Chain string
	// Home, if set, is the home and working directory of kubectl-chain.
	Home string

	ctx      context.Context
	children sync.WaitGroup
	mutex    sync.Mutex
	pods     map[string]Pod      // by UID
	forwards map[string]*forward // by UID
}

type forward struct {
	listening chan struct{}
	address   string // empty if kubectl failed
	stop      context.CancelFunc
	// failingSince is the time of the first error after the last successful request.
	failingSince time.Time
}

// Watch follows the pods of a chain until ctx ends.
func Watch(ctx context.Context, kubeconfig, namespace, chain string) *Cluster {
	c := &Cluster{Kubeconfig: kubeconfig, Namespace: namespace, Chain: chain, ctx: ctx}
	c.pods, c.forwards = map[string]Pod{}, map[string]*forward{}
	c.children.Go(func() {
		for ctx.Err() == nil {
			c.watch()
			_ = Sleep(ctx, time.Second)
		}
	})
	return c
}

// Wait returns once the context of Watch has ended and all child processes have exited.
func (c *Cluster) Wait() { c.children.Wait() }

// Command prepares a call of kubectl or kubectl-chain in the chain's namespace.
func (c *Cluster) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	command := exec.CommandContext(ctx, program, slices.Concat(args[:end], []string{"-n", c.Namespace}, args[end:])...)
	// A binary with the feature crash-points would derive every key from the seed of the soak test.
	command.Env = append(os.Environ(), "KUBECONFIG="+c.Kubeconfig, "NO_COLOR=1", "CHAIN_TEST_SEED=")
	if program != "kubectl" && c.Home != "" {
		command.Dir = c.Home
		command.Env = append(command.Env, "HOME="+c.Home, "XDG_CONFIG_HOME="+c.Home, "XDG_DATA_HOME="+c.Home)
	}
	return command
}

// Pods returns the pods of the given kinds, or all pods without a kind, sorted by name.
func (c *Cluster) Pods(kinds ...string) (pods []Pod) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for _, pod := range c.pods {
		if len(kinds) == 0 || slices.Contains(kinds, pod.Kind) {
			pods = append(pods, pod)
		}
	}
	slices.SortFunc(pods, func(a, b Pod) int { return strings.Compare(a.Name, b.Name) })
	return pods
}

// Pod returns the pod of a node.
func (c *Cluster) Pod(node string) (Pod, error) {
	for _, pod := range c.Pods() {
		if pod.Node == node {
			return pod, nil
		}
	}
	return Pod{}, fmt.Errorf("%s has no pod", node)
}

// Service returns the endpoint of a Service in the chain's namespace, from `HOST:PORT`. Its address is the ClusterIP.
func (c *Cluster) Service(address string) (Endpoint, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return Endpoint{}, err
	}
	name, _, _ := strings.Cut(host, ".")
	ip, err := c.Command(c.ctx, "kubectl", "get", "service", name, "-o", "jsonpath={.spec.clusterIP}").Output()
	if err != nil {
		return Endpoint{}, fmt.Errorf("cannot read Service %s: %w", name, err)
	}
	return Endpoint{host, net.JoinHostPort(string(ip), port)}, nil
}

type podEvent struct {
	Type   string
	Object struct {
		Metadata struct {
			Name, UID, DeletionTimestamp string
			Labels                       map[string]string
			OwnerReferences              []struct{}
		}
		Spec struct {
			NodeName       string
			Containers     []struct{ Name, Image string }
			InitContainers []struct{ Name, RestartPolicy string }
			Volumes        []struct{ PersistentVolumeClaim *struct{ ClaimName string } }
		}
		Status struct {
			Phase                                    string
			Conditions                               []struct{ Type, Status string }
			ContainerStatuses, InitContainerStatuses []struct{ RestartCount int }
		}
	}
}

func (c *Cluster) watch() {
	command := c.Command(c.ctx, "kubectl", "get", "pods", "-l", "chain.dev/chain="+c.Chain, "-w", "--output-watch-events", "-o", "json")
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	if err != nil || command.Start() != nil {
		return
	}
	defer command.Wait()
	defer command.Process.Kill()
	c.mutex.Lock()
	clear(c.pods)
	c.mutex.Unlock()
	for decoder := json.NewDecoder(output); ; {
		var event podEvent
		if decoder.Decode(&event) != nil {
			return
		}
		// The pods that copy volumes for a backup have no owner.
		if len(event.Object.Metadata.OwnerReferences) > 0 {
			c.record(event)
		}
	}
}

func (c *Cluster) record(event podEvent) {
	metadata, spec, status := event.Object.Metadata, event.Object.Spec, event.Object.Status
	pod := Pod{Name: metadata.Name, UID: metadata.UID, Started: status.Phase == "Running"}
	pod.Node, pod.Kind = metadata.Labels["chain.dev/node"], metadata.Labels["chain.dev/kind"]
	pod.Workload, pod.KubernetesNode = metadata.Labels["chain.dev/workload"], spec.NodeName
	for _, container := range spec.Containers {
		pod.Images, pod.Containers = append(pod.Images, container.Image), append(pod.Containers, container.Name)
	}
	for _, container := range spec.InitContainers {
		if container.RestartPolicy == "Always" {
			pod.Containers = append(pod.Containers, container.Name)
		}
	}
	for _, volume := range spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			pod.Claims = append(pod.Claims, volume.PersistentVolumeClaim.ClaimName)
		}
	}
	for _, condition := range status.Conditions {
		if condition.Type == "Ready" {
			pod.Ready = condition.Status == "True" && metadata.DeletionTimestamp == ""
		}
	}
	for _, container := range slices.Concat(status.ContainerStatuses, status.InitContainerStatuses) {
		pod.restarts += container.RestartCount
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if old, known := c.pods[pod.UID]; known {
		if pod.Disruptions = old.Disruptions; old.Ready && !pod.Ready || old.restarts != pod.restarts {
			pod.Disruptions++
		}
	}
	deleted := event.Type == "DELETED"
	// After a container restart, kubectl may keep running and reset every connection.
	if f := c.forwards[pod.UID]; f != nil && (deleted || pod.restarts != c.pods[pod.UID].restarts) {
		f.stop()
	}
	if c.pods[pod.UID] = pod; deleted {
		delete(c.pods, pod.UID)
	}
}

// Report takes the outcome of a request to a pod. It replaces a port-forward through which all requests have failed for
// ten seconds, so that a broken kubectl is not mistaken for a broken node.
func (c *Cluster) Report(pod Pod, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	switch f := c.forwards[pod.UID]; {
	case f == nil:
	case err == nil:
		f.failingSince = time.Time{}
	case f.failingSince.IsZero():
		f.failingSince = time.Now()
	case time.Since(f.failingSince) > 10*time.Second:
		f.stop()
	}
}

var forwarding = regexp.MustCompile(`^Forwarding from (127\.0\.0\.1:\d+)`)

// address returns a loopback address that leads to the client port of a pod. It starts kubectl again if kubectl has exited.
func (c *Cluster) address(ctx context.Context, pod Pod, port int) (string, error) {
	if pod.serviceAddress != "" {
		return pod.serviceAddress, nil
	}
	c.mutex.Lock()
	f := c.forwards[pod.UID]
	if _, exists := c.pods[pod.UID]; !exists {
		c.mutex.Unlock()
		return "", fmt.Errorf("pod %s was deleted", pod.Name)
	}
	if f == nil {
		running, stop := context.WithCancel(c.ctx)
		f = &forward{listening: make(chan struct{}), stop: stop}
		c.forwards[pod.UID] = f
		c.children.Go(func() { c.forward(running, f, pod, port) })
	}
	c.mutex.Unlock()
	select {
	case <-f.listening:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if f.address == "" {
		return "", fmt.Errorf("cannot forward port %d of pod %s", port, pod.Name)
	}
	return f.address, nil
}

func (c *Cluster) forward(ctx context.Context, f *forward, pod Pod, port int) {
	defer func() {
		f.stop()
		c.mutex.Lock()
		defer c.mutex.Unlock()
		delete(c.forwards, pod.UID)
	}()
	command := c.Command(ctx, "kubectl", "port-forward", "--address=127.0.0.1", pod.Name, fmt.Sprintf(":%d", port))
	output, err := command.StdoutPipe()
	if err != nil || command.Start() != nil {
		close(f.listening)
		return
	}
	line, _ := bufio.NewReader(output).ReadString('\n')
	if match := forwarding.FindStringSubmatch(line); match != nil {
		f.address = match[1]
	}
	close(f.listening)
	_, _ = io.Copy(io.Discard, output)
	_ = command.Wait()
}

// Sleep waits for a duration, and fails if ctx ends first.
func Sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Eventually calls check until it succeeds. After the timeout it returns the last error.
func Eventually(ctx context.Context, timeout, interval time.Duration, check func() error) error {
	for deadline := time.Now().Add(timeout); ; {
		err := check()
		if err == nil || time.Now().After(deadline) || Sleep(ctx, interval) != nil {
			return err
		}
	}
}

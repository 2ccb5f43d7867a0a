package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Usage is what a container used in a period: its mean CPU, and its largest sampled working set.
type Usage struct{ Millicores, MiB float64 }

type containerStats struct {
	Name string
	CPU  struct {
		Time                 time.Time
		UsageCoreNanoSeconds float64
	}
	Memory struct{ WorkingSetBytes float64 }
}

// MeasureUsage samples the kubelets' statistics for a duration. For each container name, it returns the maximum over the pods.
func (c *Cluster) MeasureUsage(duration time.Duration) (map[string]Usage, error) {
	samples := map[string][]containerStats{}
	for end := time.Now().Add(duration); Sleep(c.ctx, 10*time.Second) == nil && time.Now().Before(end); {
		if err := c.sampleUsage(samples); err != nil {
			return nil, err
		}
	}
	usages := map[string]Usage{}
	for _, series := range samples {
		first, last := series[0], series[len(series)-1]
		usage := usages[first.Name]
		if elapsed := last.CPU.Time.Sub(first.CPU.Time); elapsed > 0 {
			usage.Millicores = max(usage.Millicores, 1000*(last.CPU.UsageCoreNanoSeconds-first.CPU.UsageCoreNanoSeconds)/float64(elapsed))
		}
		for _, sample := range series {
			usage.MiB = max(usage.MiB, sample.Memory.WorkingSetBytes/(1<<20))
		}
		usages[first.Name] = usage
	}
	return usages, c.ctx.Err()
}

// sampleUsage appends one sample for each container in the namespace.
func (c *Cluster) sampleUsage(samples map[string][]containerStats) error {
	ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
	defer cancel()
	nodes := map[string]bool{}
	for _, pod := range c.Pods() {
		nodes[pod.KubernetesNode] = true
	}
	for node := range nodes {
		output, err := c.Command(ctx, "kubectl", "get", "--raw", "/api/v1/nodes/"+node+"/proxy/stats/summary?only_cpu_and_memory=true").Output()
		if err != nil {
			return fmt.Errorf("cannot read the statistics of Kubernetes node %s: %w", node, err)
		}
		var summary struct {
			Pods []struct {
				PodRef     struct{ Name, Namespace string }
				Containers []containerStats
			}
		}
		if err := json.Unmarshal(output, &summary); err != nil {
			return err
		}
		for _, pod := range summary.Pods {
			for _, container := range pod.Containers {
				if key := pod.PodRef.Name + "/" + container.Name; pod.PodRef.Namespace == c.Namespace {
					samples[key] = append(samples[key], container)
				}
			}
		}
	}
	return nil
}

// readCPUTime prints the container's CPU time in nanoseconds, with either version of cgroups.
const readCPUTime = `cd /sys/fs/cgroup; cat cpuacct/cpuacct.usage 2>/dev/null || sed -n 's/^usage_usec \(.*\)/\1000/p' cpu.stat`

// CPUTime returns the CPU time that the containers of the nodes have used, summed by container name. It reads their cgroups,
// because the statistics of the kubelet are up to 20 s old.
func (c *Cluster) CPUTime(kinds ...string) (map[string]time.Duration, error) {
	var tasks sync.WaitGroup
	var mutex sync.Mutex
	var failures error
	total := map[string]time.Duration{}
	for _, pod := range c.Pods(kinds...) {
		for _, container := range pod.Containers {
			tasks.Go(func() {
				output, err := c.Command(c.ctx, "kubectl", "exec", pod.Name, "-c", container, "--", "sh", "-c", readCPUTime).Output()
				nanoseconds, invalid := strconv.ParseInt(strings.TrimSpace(string(output)), 10, 64)
				mutex.Lock()
				defer mutex.Unlock()
				if err != nil || invalid != nil {
					failures = errors.Join(failures, fmt.Errorf("cannot read the CPU time of %s in %s", container, pod.Name), err, invalid)
				}
				total[container] += time.Duration(nanoseconds)
			})
		}
	}
	tasks.Wait()
	return total, failures
}

package client

import (
	"context"
	"encoding/json"
	"fmt"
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

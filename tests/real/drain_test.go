package real

import (
	"context"
	"fmt"
	"log"

	"chain.dev/real/client"
)

// kubernetesNodes returns the names of the workers, and ends the scenario unless they are in three zones.
func (r *run) kubernetesNodes() (names []string) {
	var list struct {
		Items []struct {
			Metadata struct {
				Name   string
				Labels map[string]string
			}
		}
	}
	r.decode(&list, "kubectl", "get", "nodes", "-l", "!node-role.kubernetes.io/control-plane")
	zones := map[string]bool{}
	for _, node := range list.Items {
		names = append(names, node.Metadata.Name)
		zones[node.Metadata.Labels["topology.kubernetes.io/zone"]] = true
	}
	if len(zones) < 3 {
		r.check(fmt.Errorf("the scenario needs Kubernetes nodes in three zones; the cluster has %v", names))
	}
	return names
}

// failoverEndpoint returns the first Service that `connect` gives to applications.
func (r *run) failoverEndpoint() client.Endpoint {
	var settings struct{ Endpoints []struct{ Service string } }
	r.decode(&settings, binary, "connect", chainName)
	r.admitOutsideClients()
	endpoint, err := r.cluster.Service(settings.Endpoints[0].Service)
	r.check(err)
	return endpoint
}

// useFailoverAddress sends the traffic to the failover endpoint until the scenario ends.
func (r *run) useFailoverAddress() {
	endpoint := r.failoverEndpoint()
	log.Printf("sending transactions to %s", endpoint.Host)
	r.t.Cleanup(r.traffic.UseService(endpoint.Host, endpoint.Address))
	r.awaitCommit()
}

// drainAll drains each Kubernetes node in turn, as a cluster upgrade does. Only readiness and disruption budgets slow it down.
func drainAll(r *run) {
	nodes := r.kubernetesNodes()
	r.useFailoverAddress()
	r.expectReplaced(false, func() {
		for _, node := range nodes {
			drained := r.exec(interrupted, "kubectl", "drain", node, "--delete-emptydir-data",
				"--pod-selector=chain.dev/chain="+chainName, timeoutFlag())
			r.succeed(r.exec(context.Background(), "kubectl", "uncordon", node))
			r.succeed(drained)
		}
	})
	r.awaitHealthy()
	// The last Kubernetes node is now empty, so `doctor` may ask for a rebalance.
	r.followDoctor()
}

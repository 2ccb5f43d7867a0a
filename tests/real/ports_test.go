package real

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"chain.dev/real/client"
)

func init() {
	fabric := map[string][]int{"orderer": {7050}, "peer": {7051}}
	// CITA-Cloud opens the read-only metrics of each service.
	cita := map[string][]int{"node": {60000, 60001, 60002, 60003, 60004}}
	register(scenario{name: "ports", steps: scanPorts(nil)}, "besu", "goquorum-qbft", "goquorum-raft")
	register(scenario{name: "ports", steps: scanPorts(fabric)}, "fabric-2.5", "fabric-3.1", "fabric-couchdb")
	register(scenario{name: "ports", steps: scanPorts(cita)}, "cita-6.7")
}

var listeningSocket = regexp.MustCompile(`:([0-9A-F]{4}) 0+:0000 0A`)

// scanPorts connects from another namespace, and from outside the cluster, to every TCP port on which a pod of the chain listens. It
// expects the given open ports for each kind of pod.
func scanPorts(expected map[string][]int) func(*run) {
	return func(r *run) {
		foreign := r.foreignPod()
		var pods struct {
			Items []struct {
				Metadata struct {
					Name   string
					Labels map[string]string
				}
				Spec struct {
					Containers []struct{ Ports []struct{ ContainerPort int } }
				}
				Status struct{ PodIP string }
			}
		}
		r.decode(&pods, "kubectl", "get", "pods", "-l", "chain.dev/kind", "--field-selector=status.phase=Running")
		for _, pod := range pods.Items {
			ports := map[int]bool{}
			// A chaincode image has no shell, so only its declared ports are known.
			sockets, _ := r.cluster.Command(interrupted, "kubectl", "exec", pod.Metadata.Name, "--", "cat", "/proc/net/tcp", "/proc/net/tcp6").Output()
			for _, match := range listeningSocket.FindAllStringSubmatch(string(sockets), -1) {
				port, _ := strconv.ParseInt(match[1], 16, 32)
				ports[int(port)] = true
			}
			for _, container := range pod.Spec.Containers {
				for _, port := range container.Ports {
					ports[port.ContainerPort] = true
				}
			}
			tried, script := slices.Sorted(maps.Keys(ports)), ""
			for _, port := range tried {
				script += fmt.Sprintf("nc -w 3 %s %d -e echo && echo '<%[2]d>' & ", pod.Status.PodIP, port)
			}
			answer := foreign(script + "wait")
			open := slices.DeleteFunc(slices.Clone(tried), func(port int) bool { return !strings.Contains(answer, fmt.Sprintf("<%d>", port)) })
			log.Printf("%s: tried %v, open %v", pod.Metadata.Name, tried, open)
			for _, port := range tried {
				if !slices.Contains(open, port) && isOpen(pod.Status.PodIP, port) {
					r.errorf("a client outside the cluster reaches port %d of %s", port, pod.Metadata.Name)
				}
			}
			if wanted := expected[pod.Metadata.Labels["chain.dev/kind"]]; !slices.Equal(open, wanted) {
				r.errorf("%s has the open ports %v, expected %v", pod.Metadata.Name, open, wanted)
			}
		}
		published := "jsonpath={.items[*].spec.ports[*].nodePort}{.items[*].spec.containers[*].ports[*].hostPort}{.items[*].spec.rules}"
		if found := r.stdout("kubectl", "get", "services,pods,ingresses", "-l", "chain.dev/chain="+chainName, "-o", published); found != "" {
			r.errorf("the chain publishes %s", found)
		}
		if vote, ok := map[string]string{"besu": "qbft_discardValidatorVote", "goquorum-qbft": "istanbul_discard"}[r.protocol]; ok {
			r.expectAdminRefused(foreign, vote)
		}
	}
}

func isOpen(host string, port int) bool {
	connection, err := net.DialTimeout("tcp", net.JoinHostPort(host, strconv.Itoa(port)), 500*time.Millisecond)
	if err == nil {
		_ = connection.Close()
	}
	return err == nil
}

func (r *run) expectAdminRefused(foreign func(string) string, vote string) {
	expect := func(works bool, method string, params ...any) {
		body, err := json.Marshal(object{"jsonrpc": "2.0", "id": 1, "method": method, "params": append([]any{}, params...)})
		r.check(err)
		url := fmt.Sprintf("http://%s-node0.%s:8545", chainName, r.cluster.Namespace)
		answer := foreign(fmt.Sprintf("wget -qO- --header 'Content-Type: application/json' --post-data '%s' %s", body, url))
		if !strings.Contains(answer, map[bool]string{true: `"result"`, false: "-32601"}[works]) {
			r.errorf("%s from another namespace: %s", method, answer)
		}
	}
	address := "0x" + strings.Repeat("1", 40)
	r.must("apply", chainName, "--clients-from=anywhere", "--wait", timeoutFlag())
	expect(true, "eth_blockNumber")
	expect(true, "admin_peers")
	expect(false, vote, address)
	if r.protocol != "besu" {
		expect(false, "eth_sendTransaction", object{"from": address})
		expect(false, "personal_listAccounts")
	}
	r.must("apply", chainName, "--rpc-admin", "--wait", timeoutFlag())
	expect(true, vote, address)
	r.awaitFinding("error", "open-port", "")
	r.must("apply", chainName, "--rpc-admin=false", "--clients-from=auto", "--wait", timeoutFlag())
}

// admitOutsideClients opens the client ports until the scenario ends, because the tests do not run in the chain's namespace.
func (r *run) admitOutsideClients() {
	if r.cluster.Command(interrupted, "kubectl", "get", "networkpolicy", chainName+"-nodes").Run() != nil {
		return
	}
	policy, err := json.Marshal(object{
		"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": object{"name": "test-clients"},
		"spec": object{
			"podSelector": object{"matchLabels": object{"chain.dev/chain": chainName}},
			"ingress":     []object{{"ports": []object{{"port": 8545}, {"port": 8546}, {"port": 8555}, {"port": 50004}}}},
		},
	})
	r.check(err)
	apply := r.cluster.Command(interrupted, "kubectl", "apply", "-f", "-")
	apply.Stdin = bytes.NewReader(policy)
	r.succeed(execute(apply))
	r.t.Cleanup(func() { r.kubectl("delete", "networkpolicy", "test-clients", "--ignore-not-found") })
}

// foreignPod starts a pod with the chain's label in a new namespace, and returns a function that runs a script there.
func (r *run) foreignPod() func(script string) string {
	namespace := r.cluster.Namespace + "-foreign"
	r.kubectl("create", "namespace", namespace)
	r.t.Cleanup(func() { r.kubectl("delete", "namespace", namespace, "--wait=false") })
	cluster := &client.Cluster{Kubeconfig: kubeconfig, Namespace: namespace}
	r.await(func() error {
		return cluster.Command(interrupted, "kubectl", "run", "scanner", "--labels=chain.dev/chain="+chainName,
			"--image", image("nginx:1.30.8-alpine"), "--command", "--", "sleep", "1200").Run()
	})
	r.succeed(execute(cluster.Command(interrupted, "kubectl", "wait", "pod/scanner", "--for=condition=Ready", timeoutFlag())))
	return func(script string) string {
		output, _ := cluster.Command(interrupted, "kubectl", "exec", "scanner", "--", "sh", "-c", script).CombinedOutput()
		return string(output)
	}
}

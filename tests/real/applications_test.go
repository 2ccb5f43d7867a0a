package real

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

func init() {
	register(scenario{name: "api-keys", steps: useAPIKeys, initial: &settings{}}, "besu", "goquorum-qbft")
	register(scenario{name: "rpc-nodes", steps: addRPCNodes, initial: &settings{}}, "besu", "goquorum-qbft")
	register(scenario{name: "indexer", steps: runIndexer, initial: &settings{}}, "besu")
}

// pods describes the chain's pods, and changes when one of them or of their containers restarts.
func (r *run) pods(selector string) string {
	return r.stdout("kubectl", "get", "pods", "-l", selector, "-o",
		`jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[*].restartCount} {.status.initContainerStatuses[*].restartCount};{end}`)
}

// subscribe opens WebSocket connections with a client's key. The returned channel closes when one of them does.
func (r *run) subscribe(url, count string) <-chan struct{} {
	command := exec.CommandContext(r.t.Context(), "node", "contracts/subscribers.mjs", count)
	command.Env = append(os.Environ(), "ETH_WS_URL="+url)
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	r.check(err)
	r.check(command.Start())
	_, err = bufio.NewReader(output).ReadString('\n')
	r.check(err)
	closed := make(chan struct{})
	go func() {
		_ = command.Wait()
		close(closed)
	}()
	return closed
}

func useAPIKeys(r *run) {
	before := r.pods("chain.dev/kind=node")
	variable := func(client, name string) string {
		return r.stdout(binary, "connect", chainName, "--user", client, "--", "printenv", name)
	}
	r.must("apply", chainName, "--expose-type=NodePort", "--publish-rpc", "--rpc-clients=wallet,partner", "--wait", timeoutFlag())
	r.await(func() error {
		return r.try("connect", chainName, "--user=wallet", "--", "node", "contracts/published.mjs").err
	})
	revokedKey := variable("partner", "RPC_API_KEY")
	kept, revoked := r.subscribe(variable("wallet", "ETH_WS_URL"), "1000"), r.subscribe(variable("partner", "ETH_WS_URL"), "1")

	start := time.Now()
	r.must("apply", chainName, "--rpc-clients=wallet")
	select {
	case <-revoked:
		log.Printf("the revoked client lost its connection after %.1fs", time.Since(start).Seconds())
	case <-time.After(2 * time.Minute):
		r.errorf("the revoked client still has its connection")
	}
	r.must("rollback", chainName)
	if variable("partner", "RPC_API_KEY") == revokedKey {
		r.errorf("the rollback brought back a revoked key")
	}
	select {
	case <-kept:
		r.errorf("another client lost a connection")
	case <-time.After(10 * time.Second):
	}
	if after := r.pods("chain.dev/kind=node"); after != before {
		r.errorf("the pods changed from %s to %s", before, after)
	}
	logs := r.stdout("kubectl", "logs", "-l", "chain.dev/kind=node", "--all-containers", "--tail=-1")
	if strings.Contains(logs, revokedKey) || strings.Contains(logs, variable("wallet", "RPC_API_KEY")) {
		r.errorf("a log has a key")
	}
}

// addRPCNodes adds two RPC nodes and restarts all nodes, while an application uses the Service.
func addRPCNodes(r *run) {
	service := r.failoverEndpoint()
	stop, start := r.traffic.UseService(service.Host, service.Address), time.Now()
	r.must("apply", chainName, "--rpc-nodes=2", "--wait", timeoutFlag())
	r.must("restart", "--all", "--chain", chainName, timeoutFlag())
	stop()
	if failures := r.traffic.Settle(start, time.Now()).Failures; len(failures) > 0 {
		r.errorf("%d transactions failed; the first was %v", len(failures), failures[0])
	}
	serving := r.stdout("kubectl", "get", "endpointslices", "-l", "kubernetes.io/service-name="+chainName+"-rpc",
		"-o", "jsonpath={.items[?(@.ports[0])].endpoints[*].targetRef.name}")
	if strings.Count(serving, "-rpc") != 2 || strings.Contains(serving, "-node") {
		r.errorf("the Service leads to %s", serving)
	}
	r.expectFailure(r.try("run", "add-validator", "rpc0", "--chain", chainName), "rpc0 is an RPC node", "raise `nodes`")
	if r.protocol == "besu" {
		validators := "chain.dev/kind=node,chain.dev/spread-group!=non-validator"
		before := r.pods(validators)
		r.emitEvents()
		memory := r.residentMiB("node0")
		r.queryAllEvents("90", "http://"+service.Address)
		after := r.residentMiB("node0")
		log.Printf("a validator used %d MiB before the queries, and %d MiB afterward", memory, after)
		if after > memory+100 {
			r.errorf("the memory of a validator grew from %d to %d MiB", memory, after)
		}
		if after := r.pods(validators); after != before {
			r.errorf("the validators changed from %s to %s", before, after)
		}
	}
}

// residentMiB returns the memory of all processes in a node's main container.
func (r *run) residentMiB(node string) int {
	script := `cat /proc/[0-9]*/status 2>/dev/null | awk '/^VmRSS/ { sum += $2 } END { print int(sum / 1024) }'`
	output, err := r.cluster.Command(interrupted, "kubectl", "exec", chainName+"-"+node+"-0", "--", "sh", "-c", script).Output()
	r.check(err)
	size, err := strconv.Atoi(strings.TrimSpace(string(output)))
	r.check(err)
	return size
}

// runIndexer sends the retries to one node after another, like an Ingress controller. The Service would keep a client on one node.
func runIndexer(r *run) {
	r.admitOutsideClients()
	r.emitEvents()
	for _, format := range []string{"http://%s:8555", "ws://%s:8546"} {
		var urls []string
		for _, address := range strings.Fields(r.stdout("kubectl", "get", "pods", "-l", "chain.dev/kind=node", "-o", "jsonpath={.items[*].status.podIP}")) {
			urls = append(urls, fmt.Sprintf(format, address))
		}
		r.queryAllEvents("300", urls...)
	}
}

// emitEvents emits more events than Besu's heap can hold.
func (r *run) emitEvents() {
	r.succeed(r.connect("node", "contracts/indexer.mjs", "emit"))
	r.awaitHealthy()
}

// queryAllEvents asks for all events, and retries for some seconds.
func (r *run) queryAllEvents(seconds string, urls ...string) {
	start := time.Now()
	log.Print(r.stdout("node", "contracts/indexer.mjs", "query", seconds, strings.Join(urls, ",")))
	if pause := r.traffic.Settle(start, time.Now()).LongestPause; pause > 30*time.Second {
		r.errorf("no transaction was committed for %.1fs", pause.Seconds())
	}
}

package real

import (
	"context"
	"fmt"
	"log"
	"slices"
	"strconv"
	"strings"
	"time"

	"chain.dev/real/client"
)

var (
	// endlessLoop is JUMPDEST PUSH1 0 JUMP.
	endlessLoop = []byte{0x5b, 0x60, 0, 0x56}
	// manyWrites fills 2,500 storage slots, which takes 55 million gas.
	manyWrites = []byte{0x61, 0x09, 0xc4, 0x5b, 0x80, 0x80, 0x55, 0x60, 1, 0x90, 0x03, 0x80, 0x60, 3, 0x57}
)

// previousGasLimit is the default of earlier releases.
const previousGasLimit = 0xe0000000

func init() {
	registerNetwork(poolNetwork("besu-pool", "besu", "evm", "hyperledger/besu:26.11.2",
		withClientOptions("lower-gas-limit", object{"gasLimit": previousGasLimit}, lowerGasLimit),
		scenario{name: "paid-gas", initial: &settings{extraVoters: -1}, create: testWithPaidGas, steps: testTwiceAtOnce}))
	registerNetwork(poolNetwork("goquorum-pool", "goquorum-qbft", "quorum", "quorumengineering/quorum:24.4.1",
		scenario{name: "first-transaction", initial: &settings{extraVoters: 2}, create: createWithoutRedial, steps: testTwiceAtOnce}))
}

// poolNetwork has the default block period, for which the default gas limit is chosen. It has only two validators,
// because each of them needs a CPU core to run a loop.
func poolNetwork(name, protocol, stack, clientImage string, own ...scenario) network {
	return network{
		name: name, protocol: protocol, voters: 2, voterFormat: "node%d", roundChange: 15 * time.Second,
		spec: func(s settings) object {
			return object{"stack": stack, "nodes": 2 + s.extraVoters, "services": object{"client": object{"image": s.image(clientImage)}}}
		},
		scenarios: slices.Concat([]scenario{
			{name: "endless-loop", steps: surviveEndlessLoop},
			{name: "many-pending", steps: sendManyPending},
			{name: "nonce-gaps", steps: surviveNonceGaps},
			withClientOptions("blocked-pool", object{"gasLimit": previousGasLimit}, dropEndlessLoop),
		}, own),
	}
}

func withClientOptions(name string, options object, steps func(*run)) scenario {
	return scenario{name: name, steps: steps, initial: &settings{}, create: func(r *run) {
		r.setClientOptions(options)
		r.create()
	}}
}

func (r *run) setClientOptions(options object) {
	spec := r.spec(r.settings)
	spec["services"].(object)["client"].(object)["options"] = options
	r.spec = func(settings) object { return spec }
}

func (r *run) sendDeployment(d client.Deployment) string {
	r.t.Helper()
	hash, err := d.Send(interrupted, r.cluster, r.pod("node0"))
	r.check(err)
	return hash
}

func (r *run) awaitReceipt(hash, status string) {
	r.t.Helper()
	start := time.Now()
	r.ask("node0", func(ctx context.Context, pod client.Pod) error {
		receipt, err := client.CallEVM[struct{ Status string }](ctx, r.cluster, pod, "eth_getTransactionReceipt", hash)
		if err == nil && receipt.Status != status {
			err = fmt.Errorf("transaction %s has status %q, expected %s", hash, receipt.Status, status)
		}
		return err
	})
	log.Printf("receipt with status %s after %.1fs", status, time.Since(start).Seconds())
}

func (r *run) blockGasLimit() uint64 {
	block, err := client.CallEVM[struct{ GasLimit string }](interrupted, r.cluster, r.pod("node0"), "eth_getBlockByNumber", "latest", false)
	r.check(err)
	limit, err := strconv.ParseUint(block.GasLimit, 0, 64)
	r.check(err)
	return limit
}

func surviveEndlessLoop(r *run) {
	r.awaitReceipt(r.sendDeployment(client.Deployment{Sender: "large", Gas: 90_000_000, Code: manyWrites}), "0x1")
	r.awaitReceipt(r.sendDeployment(client.Deployment{Sender: "loop", Gas: r.blockGasLimit() / 2, Code: endlessLoop}), "0x0")
	r.must("test", chainName)
}

// sendManyPending sends nonce 0 last, so that all other transactions are in the pool together.
func sendManyPending(r *run) {
	var last string
	for nonce := range uint64(500) {
		last = r.sendDeployment(client.Deployment{Sender: "many", Nonce: nonce + 1, Gas: 60_000})
	}
	r.succeed(r.status())
	r.sendDeployment(client.Deployment{Sender: "many", Gas: 60_000})
	r.awaitReceipt(last, "0x1")
}

// surviveNonceGaps sends more transactions that cannot run than fit into Besu's sequenced pool.
func surviveNonceGaps(r *run) {
	for index := range uint64(4200) {
		r.sendDeployment(client.Deployment{Sender: fmt.Sprint("gap", index%5), Nonce: index/5 + 1, Gas: 60_000})
	}
	r.must("test", chainName)
}

func dropEndlessLoop(r *run) {
	loop := r.sendDeployment(client.Deployment{Sender: "loop", Gas: r.blockGasLimit() / 2, Code: endlessLoop})
	// GoQuorum has already built the next block.
	r.sleep(pauseAllowance)
	waiting := r.sendDeployment(client.Deployment{Sender: "other", Gas: 60_000})
	if r.protocol == "besu" {
		// The layered pool tries the loop after the other transactions.
		r.must("test", chainName)
	} else {
		const situation = "an endless loop blocks the pool"
		r.expectFailure(r.try("test", chainName, "--timeout=20s"), situation, "not committed")
		r.expectFailure(r.status(), situation, "run drop-transaction hash="+loop)
	}
	r.must("run", "drop-transaction", "hash="+loop, "--chain", chainName)
	r.awaitReceipt(waiting, "0x1")
	r.must("test", chainName)
}

func lowerGasLimit(r *run) {
	const flag = "--client-target-gas-limit"
	if o := r.doctor(); !strings.Contains(o.output, flag) {
		r.errorf("no warning about the gas limit: %s", o)
	}
	r.must("apply", chainName, flag, "100000000", "--wait", timeoutFlag())
	if o := r.doctor(); strings.Contains(o.output, flag) || r.blockGasLimit() >= previousGasLimit {
		r.errorf("the gas limit does not fall: %s", o)
	}
}

func testTwiceAtOnce(r *run) {
	other := make(chan outcome, 1)
	go func() { other <- r.try("test", chainName) }()
	r.must("test", chainName)
	r.succeed(<-other)
}

// testWithPaidGas ends with free gas for all accounts, which the traffic needs.
func testWithPaidGas(r *run) {
	apply := func(command string, price int, allowed ...string) {
		r.setClientOptions(object{"minGasPrice": price, "allowedAccounts": append([]string{}, allowed...)})
		r.must(command, "-f", r.file(r.settings), "--wait", timeoutFlag())
	}
	apply("create", 1_000_000, "0x"+strings.Repeat("11", 20))
	testTwiceAtOnce(r)
	starts := func() string {
		return r.exec(interrupted, "kubectl", "get", "pods", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}").output
	}
	before := starts()
	apply("apply", 1_000_000, "0x"+strings.Repeat("22", 20))
	if before == "" || starts() != before {
		r.errorf("a change of the allowlist restarted a node")
	}
	r.must("doctor", chainName)
	apply("apply", 0)
	r.startTraffic()
}

// createWithoutRedial checks that all nodes are connected before GoQuorum would dial a second time.
func createWithoutRedial(r *run) {
	r.must("create", "-f", r.file(r.settings))
	var started time.Time
	for _, node := range r.nodes() {
		r.ask(node, func(ctx context.Context, pod client.Pod) error {
			peers, err := client.CallEVM[[]any](ctx, r.cluster, pod, "admin_peers")
			if err == nil && started.IsZero() {
				started = time.Now()
			}
			if err == nil && len(peers) < len(r.nodes())-1 {
				err = fmt.Errorf("%s has %d peers", node, len(peers))
			}
			return err
		})
	}
	if elapsed := time.Since(started); elapsed > 25*time.Second {
		r.errorf("the nodes were connected %.0fs after the first one started", elapsed.Seconds())
	}
	r.startTraffic()
}

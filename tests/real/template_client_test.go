package real

import (
	"context"
	"fmt"
	"strings"
	"time"

	"chain.dev/real/client"
)

const templateClient = "client_custom"

// template-client runs the sample client, which inherits all its operations from the stack.
func init() {
	n := qbft("template-client", "evm", "quorumengineering/quorum:24.4.1", 1, 4).withSecondRound(8 * time.Second)
	builtIn := n.spec
	n.protocol = "goquorum-qbft"
	n.spec = func(s settings) object {
		spec := builtIn(s)
		spec["services"].(object)["client"].(object)["plugin"] = templateClient
		return spec
	}
	n.prepare = installTemplateClient
	for _, s := range []scenario{
		{name: "connect", steps: connectAndTest, seamless: true},
		{name: "stop-voter", steps: stopVoter},
		{name: "add-remove-voter", steps: addRemoveValidator},
		{name: "rotate-validator", steps: rotateTemplateKey, seamless: true},
		{name: "repair-fork", steps: repairFork},
		{name: "backup-restore", steps: backUpAndRestore},
		{name: "lose-quorum", steps: loseQuorum},
	} {
		steps := s.steps
		s.steps = func(r *run) {
			installTemplateClient(r)
			steps(r)
		}
		register(s, n.name)
	}
	n.scenarios = nil
	registerNetwork(n)
}

// installTemplateClient installs the sample for a user who exists until the scenario ends.
func installTemplateClient(r *run) {
	r.becomeNewUser()
	r.must("plugin", "install", "../../sample-plugins/"+templateClient, "-y")
}

func connectAndTest(r *run) {
	const request = `test -n "$PRIVATE_KEY" && curl -sS --noproxy '*' -H 'Content-Type: application/json' "$ETH_RPC_URL" ` +
		`-d '{"jsonrpc": "2.0", "id": 1, "method": "eth_getBalance", "params": ["'$ETH_FROM'", "latest"]}'`
	if o := r.try("connect", chainName, "--", "sh", "-c", request); !strings.Contains(o.output, `"0x33b2e3c9fd0803ce8000000"`) {
		r.errorf("the account is not funded: %s", o)
	}
	r.must("test", chainName)
	r.must("run", "accept")
	r.awaitFinding("warning", "plugin-limits", templateClient)
	for method, expected := range map[string]string{"eth_chainId": `"result"`, "istanbul_discard": "disabled:"} {
		o := r.exec(interrupted, "kubectl", "exec", r.pod("node0").Name, "-c", "client", "--", "wget", "-qO-", "--header=Content-Type: application/json",
			fmt.Sprintf(`--post-data={"jsonrpc": "2.0", "id": 1, "method": %q}`, method), "http://"+r.pod("node1").Workload+":8545")
		if !strings.Contains(o.output, expected) {
			r.errorf("the proxy must let other pods read, but not vote: %s", o)
		}
	}
}

// rotateTemplateKey kills a rotation. A second user, who has not installed the plugin, resumes it.
func rotateTemplateKey(r *run) {
	old := r.item("node/node1", "client.node.pub")
	r.interruptRotation(2, "node1")
	r.must("rotate", "node1", "--accept-plugin", templateClient, timeoutFlag())
	if r.item("node/node1", "client.node.pub") == old {
		r.errorf("node1 still has its old key")
	}
	r.awaitVoters(r.voters)
	if o := r.try("run", "validators"); !strings.Contains(o.output, "node1") {
		r.errorf("the new key has no vote: %s", o)
	}
}

// forkScript replaces a node's blocks with blocks that another validator, with the private key 1, adds to the same genesis block.
const forkScript = `set -e; cd /data
sed 's/"qbft": {/&"validators": ["0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf"],/' /etc/client/genesis.json >fork.json
geth --datadir fork --verbosity 1 init fork.json
geth --datadir fork --verbosity 1 --nodekeyhex "$(printf %064d 1)" --nodiscover --nat none --maxpeers 0 --port 0 --syncmode full \
	--gcmode archive --mine --exec 'admin.sleepBlocks(3)' console
mv geth replaced; mv fork/geth geth`

func repairFork(r *run) {
	old := r.pod("node3")
	r.kubectl("exec", old.Name, "-c", "client", "--", "sh", "-c", forkScript)
	r.kubectl("delete", "pod", old.Name)
	r.ask("node3", func(ctx context.Context, pod client.Pod) error {
		_, err := client.CallEVM[string](ctx, r.cluster, pod, "eth_blockNumber")
		return err
	})
	r.expectUnhealthy("node3 has forked", "repair node3")
	r.must("repair", "node3", "-y", timeoutFlag())
}

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

// founder is the only validator of a network that the product did not create.
type founder struct {
	stack, image, protocol string
	// script writes /data/genesis.json and starts the client.
	script string
	// propose is the JSON-RPC method that casts a vote.
	propose string
	// options returns the client options of a node that joins.
	options func(genesis object, bootnode string) object

	cluster  *client.Cluster
	traffic  *client.Traffic
	genesis  object
	bootnode string
}

func joinBesu() network {
	f := &founder{
		stack: "evm", image: "hyperledger/besu:26.11.2", protocol: "besu", propose: "qbft_proposeValidatorVote",
		script: `cd /data
cat > config.json <<'END'
{"genesis": {"config": {"chainId": 4711, "berlinBlock": 0, "qbft": {"blockperiodseconds": 2, "epochlength": 30000, "requesttimeoutseconds": 6}},
  "nonce": "0x0", "timestamp": "0x58ee40ba", "gasLimit": "0x47b760", "difficulty": "0x1",
  "mixHash": "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365",
  "alloc": {"fe3b557e8fb62b89f4916b721be55ceb828dbd73": {"balance": "0xad78ebc5ac6200000"}}},
 "blockchain": {"nodes": {"generate": true, "count": 1}}}
END
export BESU_OPTS=-Xmx400m
besu operator generate-blockchain-config --config-file=config.json --to=out --private-key-file-name=key
cp out/genesis.json out/keys/*/key .
exec besu --data-path=/data --genesis-file=genesis.json --profile=enterprise --p2p-host="$POD_IP" --nat-method=NONE \
  --rpc-http-enabled --rpc-http-host=0.0.0.0 --rpc-http-api=ETH,NET,ADMIN,QBFT`,
		options: func(genesis object, bootnode string) object {
			genesis["config"].(object)["discovery"] = object{"bootnodes": []string{bootnode}}
			return object{}
		},
	}
	return f.network("join-evm")
}

func joinGoQuorum(clientImage string) network {
	f := &founder{
		stack: "quorum", image: clientImage, protocol: "goquorum-qbft", propose: "istanbul_propose",
		// The validator in extraData is the address of the private key 1.
		script: `cd /data
cat > genesis.json <<'END'
{"config": {"chainId": 4712, "homesteadBlock": 0, "eip150Block": 0, "eip155Block": 0, "eip158Block": 0, "byzantiumBlock": 0,
  "constantinopleBlock": 0, "petersburgBlock": 0, "istanbulBlock": 0, "isQuorum": true,
  "qbft": {"blockperiodseconds": 2, "epochlength": 30000, "requesttimeoutseconds": 6, "policy": 0, "ceil2Nby3Block": 0}},
 "gasLimit": "0xe0000000", "difficulty": "0x1", "alloc": {},
 "mixHash": "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365",
 "extraData": "0xf83aa00000000000000000000000000000000000000000000000000000000000000000d5947e5f4552091a69125d5dfcb7b8c2659029395bdfc080c0"}
END
export PRIVATE_CONFIG=ignore
printf '%064d' 1 > key
geth --datadir /data init genesis.json
exec geth --datadir /data --nodekey key --networkid 4712 --bootnodes= --nat "extip:$POD_IP" --syncmode full --mine --miner.gasprice 0 \
  --http --http.addr 0.0.0.0 --http.api eth,net,admin,istanbul`,
		options: func(_ object, bootnode string) object { return object{"bootnodes": []string{bootnode}} },
	}
	return f.network("join-quorum")
}

func (f *founder) network(name string) network {
	return network{
		name: name, protocol: f.protocol, voters: 1, voterFormat: "node%d", prepare: f.start,
		spec: func(settings) object {
			options := f.options(f.genesis, f.bootnode)
			text, _ := json.Marshal(f.genesis)
			// A value with a line break is the content of the file.
			options["genesis"] = string(text) + "\n"
			services := object{"client": object{"image": image(f.image), "options": options}}
			return object{"stack": f.stack, "nodes": 1, "services": services}
		},
		scenarios: []scenario{{name: "join-network", steps: f.admit}},
	}
}

// start runs the founder in the chain's namespace, and sends transactions to it.
func (f *founder) start(r *run) {
	labels := object{"chain.dev/chain": "founder", "chain.dev/node": "founder", "chain.dev/kind": "node"}
	metadata := object{"name": "founder"}
	container := object{
		"name": "client", "image": image(f.image), "command": []string{"sh", "-ec", f.script},
		"env":            []object{{"name": "POD_IP", "valueFrom": object{"fieldRef": object{"fieldPath": "status.podIP"}}}},
		"resources":      object{"requests": object{"cpu": "100m"}},
		"volumeMounts":   []object{{"name": "data", "mountPath": "/data"}},
		"readinessProbe": object{"tcpSocket": object{"port": 8545}, "periodSeconds": 2},
	}
	pod := object{"containers": []object{container}, "volumes": []object{{"name": "data", "emptyDir": object{}}}}
	ports := []object{{"name": "tcp", "port": 30303}, {"name": "udp", "port": 30303, "protocol": "UDP"}}
	text, err := json.Marshal(object{"apiVersion": "v1", "kind": "List", "items": []object{
		{"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": r.cluster.Namespace}},
		{"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": object{"selector": labels, "ports": ports}},
		{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": object{
			"selector": object{"matchLabels": labels}, "template": object{"metadata": object{"labels": labels}, "spec": pod},
		}},
	}})
	r.check(err)
	path := filepath.Join(r.t.TempDir(), "founder.json")
	r.check(os.WriteFile(path, text, 0o600))
	r.kubectl("create", "-f", path)

	ctx, cancel := context.WithCancel(interrupted)
	f.cluster = client.Watch(ctx, kubeconfig, r.cluster.Namespace, "founder")
	r.t.Cleanup(func() { cancel(); f.cluster.Wait() })
	r.await(func() error {
		if pod, err := f.cluster.Pod("founder"); err != nil || !pod.Ready {
			return errors.New("the founder is not ready")
		}
		return nil
	})
	key, _, _ := strings.Cut(askFounder[struct{ Enode string }](r, f, "admin_nodeInfo").Enode, "@")
	f.bootnode = key + "@founder:30303"
	genesis := r.exec(interrupted, "kubectl", "exec", "founder-0", "--", "cat", "/data/genesis.json")
	r.succeed(genesis)
	r.check(json.Unmarshal([]byte(genesis.output), &f.genesis))
	ledger, err := client.Open(f.cluster, f.protocol)
	r.check(err)
	f.traffic = client.Send(f.cluster, ledger)
	r.check(f.traffic.AwaitCommit(timeout))
}

func askFounder[T any](r *run, f *founder, method string, params ...any) (result T) {
	r.await(func() error {
		ctx, cancel := context.WithTimeout(interrupted, 30*time.Second)
		defer cancel()
		pod, err := f.cluster.Pod("founder")
		if err == nil {
			result, err = client.CallEVM[T](ctx, f.cluster, pod, method, params...)
		}
		return err
	})
	return result
}

// admit checks the node as an observer, and then votes it in.
func (f *founder) admit(r *run) {
	f.expectSameBlocks(r)
	r.verify()
	// The bootnode is also a static peer, so the blocks alone do not show that the client uses it for discovery.
	if logs := r.try("logs", "node0", "--chain", chainName); logs.err != nil || strings.Contains(logs.output, "cannot resolve bootnode") {
		r.errorf("node0 does not use its bootnode for discovery: %s", logs)
	}
	// This operation compares the node's genesis hash with the hash that the product computed.
	r.must("run", "accept", "--chain", chainName)
	r.must("restart", "node0", "--chain", chainName, timeoutFlag())
	r.awaitCommit()

	vote := []string{"run", "add-validator", "node0", "--chain", chainName}
	refusal := r.try(vote...)
	address := regexp.MustCompile(f.propose + `\("(0x[0-9a-fA-F]{40})", true\)`).FindStringSubmatch(refusal.output)
	if !refusal.refused() || address == nil {
		r.check(fmt.Errorf("%s; expected the call that the founder must make", refusal))
	}
	askFounder[any](r, f, f.propose, address[1], true)
	r.awaitVoters(2)
	r.must(vote...)
	// Each block now needs the signatures of both validators.
	r.awaitCommit()
	r.check(f.traffic.AwaitCommit(timeout))
	f.expectSameBlocks(r)
}

// expectSameBlocks waits until the node has all blocks that the founder has now, starting with the genesis block.
func (f *founder) expectSameBlocks(r *run) {
	pod, err := f.cluster.Pod("founder")
	r.check(err)
	theirs, err := f.traffic.Ledger.Blocks(interrupted, pod)
	r.check(err)
	r.ask("node0", func(ctx context.Context, pod client.Pod) error {
		ours, err := r.traffic.Ledger.Blocks(ctx, pod)
		same := func(a, b client.Block) bool { return a.Hash == b.Hash }
		if err == nil && !slices.EqualFunc(ours[:min(len(ours), len(theirs))], theirs, same) {
			err = fmt.Errorf("node0 does not have the %d blocks of the founder", len(theirs))
		}
		return err
	})
}

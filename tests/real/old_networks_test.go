package real

import (
	"fmt"
	"strings"
	"time"

	"chain.dev/real/client"
)

// oldBlocks is the least number of blocks in an old network.
const oldBlocks = 10_000

// oldNetwork is a network whose nodes have written large databases.
type oldNetwork struct {
	network
	title string
	// measured has the nodes whose downtime is measured, by their titles. A minimal backup copies each of them.
	measured map[string]string
	// folders has the data folder of each container.
	folders map[string]string
	// first grows the measured volumes to 200 MB, and each repetition of more adds about 100 MB.
	first, more client.Fill
	// newcomer is the node that the setting extraReader adds, and slowCPU its limit.
	newcomer, slowCPU string
	// mayFailRequests allows failed requests while connections drop during a backup.
	mayFailRequests bool
}

func init() {
	for _, n := range oldNetworks() {
		n.scenarios = []scenario{{name: "grow", steps: n.grow}}
		if n.newcomer != "" {
			n.scenarios = append(n.scenarios,
				scenario{name: "add-slow-node", steps: n.addSlowNode, seamless: true},
				scenario{name: "repair", steps: n.repairNewcomer, seamless: true})
		}
		n.scenarios = append(n.scenarios,
			scenario{name: "dropped-connections", steps: n.dropConnections},
			scenario{name: "downtime", steps: n.compareDowntime})
		registerNetwork(n.network)
	}
}

func oldNetworks() []oldNetwork {
	peer, orderer, ledger := "peer0.org1", "orderer0.orderer", "/var/hyperledger/production"
	// Besu's compression finds repetitions within 64 KiB, and GoQuorum refuses larger transactions.
	besuLogs, quorumLogs := client.Fill{Count: 90, Size: 70_000, Pending: 10}, client.Fill{Count: 110, Size: 60_000, Pending: 40}
	values := client.Fill{Count: 100, Size: 300_000, Pending: 8}
	return []oldNetwork{
		{
			network: oldBesu(), title: "Besu", measured: map[string]string{"Besu": "node1"},
			folders: map[string]string{"besu": "/var/lib/besu"},
			first:   besuLogs, more: besuLogs, newcomer: "node2", slowCPU: "400m",
		},
		{
			network: oldEVM(qbft("goquorum-qbft", "quorum", "quorumengineering/quorum:24.4.1", 1, 4), "old-goquorum", object{}),
			title:   "GoQuorum", measured: map[string]string{"GoQuorum": "node1"}, mayFailRequests: true,
			folders: map[string]string{"quorum": "/etc/quorum/qdata"},
			first:   quorumLogs, more: quorumLogs,
		},
		{
			network: oldFabric("old-fabric", 3, nil), title: "Fabric",
			measured: map[string]string{"Fabric peer": peer, "Fabric orderer": orderer},
			folders:  map[string]string{"peer": ledger},
			first:    client.Fill{Count: oldBlocks, Size: 5000, Pending: 50}, more: values, newcomer: "peer2.org1", slowCPU: "150m",
		},
		{
			network: oldFabric("old-couchdb", 1, object{"plugin": "couchdb", "image": image("couchdb:3.4.3")}), title: "CouchDB",
			measured: map[string]string{"Fabric peer with CouchDB": peer}, mayFailRequests: true,
			folders: map[string]string{"peer": ledger, "couchdb": "/opt/couchdb/data"},
			first:   client.Fill{Count: 20, Size: 300_000, Pending: 8}, more: client.Fill{Count: 30, Size: 1_000_000, Pending: 6},
		},
	}
}

// oldEVM has one validator, and one node without a vote for the minimal backup.
func oldEVM(n network, name string, options object) network {
	original := n.spec
	n.name, n.voters, n.others = name, 1, []string{"node1"}
	n.spec = func(s settings) object {
		spec, nodes := original(s), []object{{"name": "node0"}, {"name": "node1", "options": object{"validator": false}}}
		if s.extraReader {
			nodes = append(nodes, object{"name": "node2", "options": object{"validator": false}})
		}
		spec["nodes"] = nodes
		setOptions(spec, "client", options)
		return s.limitCPU(spec, "node2", "besu")
	}
	return n
}

// oldBesu creates its first blocks within milliseconds.
func oldBesu() network {
	options := object{"genesis": "./genesis.json", "generateExtraData": true}
	n := oldEVM(qbft("besu", "evm", "hyperledger/besu:26.8.0", 1, 4), "old-besu", options)
	n.genesis = fmt.Sprintf(`{
		"config": {
			"chainId": 1337, "berlinBlock": 0,
			"qbft": {"blockperiodseconds": 1, "xblockperiodmilliseconds": 1, "epochlength": 30000, "requesttimeoutseconds": 4},
			"transitions": {"qbft": [{"block": %d, "xblockperiodmilliseconds": 0}]}
		},
		"gasLimit": "0x5f5e100", "difficulty": "0x1", "alloc": {},
		"mixHash": "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365"
	}`, oldBlocks)
	return n
}

// oldFabric has a block for each transaction.
func oldFabric(name string, orderers int, database object) network {
	n := fabric("2.5", "2.5.16")
	n.name, n.voters, n.others = name, orderers, n.others[:2]
	n.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["orgs"], spec["orderers"] = 1, orderers
		spec["options"].(object)["maxMessageCount"] = 1
		setOptions(spec, "peer", object{"logging": "warn"})
		setOptions(spec, "orderer", object{"logging": "warn"})
		if database != nil {
			spec["services"].(object)["state-db"] = database
		}
		if s.extraReader {
			spec["peers"] = 3
		}
		return s.limitCPU(spec, "peer2-org1", "peer")
	}
	return n
}

// limitCPU adds the patch for the setting slowCPU.
func (s settings) limitCPU(spec object, workload, container string) object {
	if s.slowCPU != "" {
		limited := object{"name": container, "resources": object{"limits": object{"cpu": s.slowCPU}}}
		patch := object{"spec": object{"template": object{"spec": object{"containers": []object{limited}}}}}
		spec["patches"] = []object{{"target": object{"kind": "StatefulSet", "name": "{chain}-" + workload}, "patch": patch}}
	}
	return spec
}

// inPod runs a shell script in the main container of a node, and returns its output.
func (r *run) inPod(node, script string) (string, error) {
	output, err := r.cluster.Command(interrupted, binary, "exec", node, "--chain", chainName, "--", "sh", "-c", script).Output()
	return strings.TrimSpace(string(output)), err
}

// height returns the number of a node's blocks.
func (r *run) height(node string) (height uint64, err error) {
	pod, err := r.cluster.Pod(node)
	if err != nil {
		return 0, err
	}
	if r.protocol != "fabric" {
		text, err := client.CallEVM[string](interrupted, r.cluster, pod, "eth_blockNumber")
		if err == nil {
			_, err = fmt.Sscanf(text, "0x%x", &height)
		}
		return height, err
	}
	// A pod that is not ready has no route through its Service.
	const script = `{ wget -qO- http://127.0.0.1:$0/metrics || bash -c 'exec 3<>/dev/tcp/127.0.0.1/$0 && printf "GET /metrics HTTP/1.0\r\n\r\n" >&3 && cat <&3' $0; } |
		grep ^ledger_blockchain_height`
	port := map[string]string{"orderer": "8443", "peer": "9443"}[pod.Kind]
	line, err := r.cluster.Command(interrupted, "kubectl", "exec", pod.Name, "-c", pod.Kind, "--", "sh", "-c", script+" || true", port).Output()
	if err == nil && len(line) > 0 {
		_, err = fmt.Sscanf(string(line), `ledger_blockchain_height{channel="`+client.FabricChannel+`"} %d`, &height)
	}
	return height, err
}

func (r *run) fill(fill client.Fill) {
	r.t.Helper()
	r.check(fill.Run(interrupted, r.traffic.Ledger, r.failoverEndpoint()))
}

// megabytes returns the size of the smallest measured node's data.
func (n oldNetwork) megabytes(r *run) (least int) {
	for _, node := range n.measured {
		size, pod := 0, r.pod(node).Name
		for container, folder := range n.folders {
			if strings.HasPrefix(node, "orderer") {
				container = "orderer"
			}
			// du fails if the node deletes a file meanwhile.
			output, err := r.cluster.Command(interrupted, "kubectl", "exec", pod, "-c", container, "--", "sh", "-c", "du -sk $0 || :", folder).Output()
			r.check(err)
			var kibibytes int
			_, err = fmt.Sscan(string(output), &kibibytes)
			r.check(err)
			size += kibibytes
		}
		if size = size * 1024 / 1e6; least == 0 || size < least {
			least = size
		}
	}
	return least
}

func (n oldNetwork) growTo(r *run, megabytes int) {
	for n.megabytes(r) < megabytes {
		r.fill(n.more)
	}
}

func (n oldNetwork) grow(r *run) {
	if fabric, ok := r.traffic.Ledger.(*client.Fabric); ok {
		fabric.BlockCache = map[string][]client.Block{}
	}
	if n.protocol == "besu" {
		r.check(client.Eventually(interrupted, time.Hour, 5*time.Second, func() error {
			if height, err := r.height(r.others[0]); err != nil || height < oldBlocks {
				return fmt.Errorf("the chain has %d blocks: %v", height, err)
			}
			return nil
		}))
	}
	r.fill(n.first)
	n.growTo(r, 200)
}

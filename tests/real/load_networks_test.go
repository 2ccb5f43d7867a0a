package real

import (
	"maps"
	"strings"
)

// loadNetwork has the product's default timing and resources, unlike the networks of the other scenarios.
type loadNetwork struct {
	network
	title string
	// pending is the number of uncommitted transactions in a burst. For EVM clients, it is just below their default pool size.
	pending int
	// reference names the setup that the node's makers publish, and useReference changes a spec to its settings.
	// useReference returns a patch for the container that serves clients.
	reference    string
	useReference func(spec object) object
}

func loadNetworks() []loadNetwork {
	return []loadNetwork{
		{defaultQBFT("evm", "besu", "hyperledger/besu:26.11.2"), "Besu", 4000, "QBFT tutorial", useBesuTutorial},
		{defaultQBFT("quorum", "goquorum-qbft", "quorumengineering/quorum:24.4.1"), "GoQuorum", 4000, "QBFT tutorial", useGoQuorumTutorial},
		{defaultFabric(), "Fabric", 1000, "test-network", useTestNetwork},
	}
}

func defaultQBFT(stack, protocol, clientImage string) network {
	return network{
		name: "load-" + stack, protocol: protocol, voters: 4, voterFormat: "node%d", defaultResources: true,
		spec: func(s settings) object {
			services := object{"client": object{"image": s.image(clientImage)}, "consensus": object{"plugin": "qbft"}}
			// The option gives the benchmark a path to a node without the proxy.
			return object{"stack": stack, "nodes": 4, "services": services, "options": object{"rpcAdmin": true}}
		},
	}
}

// defaultFabric has the nodes of Fabric's test-network.
func defaultFabric() network {
	n := fabric("2.5", "2.5.16")
	n.name, n.voters, n.others, n.defaultResources = "load-fabric", 1, []string{"peer0.org1", "peer0.org2"}, true
	n.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["peers"], spec["orderers"], spec["options"] = 1, 1, object{"namespaces": "one"}
		return spec
	}
	return n
}

func (n loadNetwork) referenceNetwork() network {
	reference := n.network
	reference.name += "-reference"
	reference.spec = func(s settings) object {
		spec := n.spec(s)
		patch := object{"spec": object{"template": object{"spec": object{"containers": []object{n.useReference(spec)}}}}}
		var patches []object
		for _, node := range (&chain{network: n.network}).nodes() {
			if !strings.HasPrefix(node, "orderer") {
				target := object{"kind": "StatefulSet", "name": "{chain}-" + strings.ReplaceAll(node, ".", "-")}
				patches = append(patches, object{"target": target, "patch": patch})
			}
		}
		spec["patches"] = patches
		return spec
	}
	return reference
}

// wholePod gives a client without a proxy the CPU request of both containers.
var wholePod = object{"requests": object{"cpu": "250m"}}

// useBesuTutorial follows https://besu.hyperledger.org/private-networks/tutorials/qbft, with static peers.
func useBesuTutorial(spec object) object {
	spec["options"] = object{"rpcProxy": false}
	setOptions(spec, "client", object{"fork": "berlin", "gasLimit": 0x47b760})
	setOptions(spec, "consensus", object{"blockPeriod": 2, "requestTimeout": 4})
	return object{"name": "besu", "resources": wholePod, "args": strings.Fields(`--profile=ENTERPRISE
		--data-path=/var/lib/besu --genesis-file=/etc/besu/genesis.json --node-private-key-file=/etc/besu/keys/nodekey
		--static-nodes-file=/var/lib/besu/static-nodes.json --discovery-enabled=false --nat-method=NONE
		--rpc-http-enabled --rpc-http-host=0.0.0.0 --rpc-http-api=ETH,NET,QBFT,ADMIN,TXPOOL,WEB3 --host-allowlist=*`)}
}

// useGoQuorumTutorial follows the QBFT tutorial in https://github.com/Consensys/doc.goquorum, without its trace logging.
func useGoQuorumTutorial(spec object) object {
	spec["options"] = object{"rpcProxy": false}
	setOptions(spec, "client", object{"gasLimit": 0xffffff})
	setOptions(spec, "consensus", object{"blockPeriod": 5, "requestTimeout": 10})
	return object{"name": "quorum", "resources": wholePod, "args": strings.Fields(`--syncmode full
		--datadir /etc/quorum/qdata/dd --nodekey /etc/quorum/keys/nodekey --networkid 1337 --nodiscover --nat=none
		--mine --miner.threads 1 --miner.gasprice 0 --emitcheckpoints
		--keystore /etc/quorum/keys/keystore --unlock 0 --allow-insecure-unlock --password /etc/quorum/keys/password
		--http --http.addr 0.0.0.0 --http.vhosts=* --http.api admin,eth,debug,miner,net,txpool,personal,web3,istanbul`)}
}

// useTestNetwork follows test-network in https://github.com/hyperledger/fabric-samples.
func useTestNetwork(spec object) object {
	maps.Copy(spec["options"].(object), object{"batchTimeout": "2s", "maxMessageCount": 10, "preferredMaxBytes": 512 << 10})
	setOptions(spec, "orderer", object{"logging": "info", "tickInterval": "500ms"})
	setOptions(spec, "peer", object{"logging": "info"})
	// The core.yaml of test-network does not limit concurrent gateway requests.
	return object{"name": "peer", "env": []object{{"name": "CORE_PEER_LIMITS_CONCURRENCY_GATEWAYSERVICE", "value": "0"}}}
}

func setOptions(spec object, role string, options object) {
	spec["services"].(object)[role].(object)["options"] = options
}

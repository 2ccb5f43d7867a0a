package real

import (
	"fmt"
	"slices"
	"time"

	"chain.dev/real/client"
)

type object = map[string]any

// network is a kind of chain, and the scenarios that apply to it.
type network struct {
	name, protocol string
	// spec returns the spec of chain.yaml.
	spec func(settings) object
	// genesis, if set, is the file genesis.json beside chain.yaml.
	genesis string
	// prepare, if set, runs before the chain is created.
	prepare func(*run)
	// voters is the initial number of voters. Such a chain tolerates exactly one voter that is down.
	voters int
	// voterFormat makes a voter's name from its index.
	voterFormat string
	// others are the nodes that store blocks and do not vote.
	others []string
	// roundChange is the longest time that the consensus needs to replace one leader or proposer.
	roundChange time.Duration
	// secondRound is the length of a second round change, if the node software sometimes needs one. See docs/contributing/testing.md.
	secondRound time.Duration
	// defaultResources keeps the CPU requests of the product.
	defaultResources bool
	// hasNoTestTransaction means that `test` cannot send a transaction to this network.
	hasNoTestTransaction bool
	// partnerNodes has the nodes of the parties other than alpha, by party.
	partnerNodes map[string][]string
	// remedy is the operation that `status` may name after an outage, because the consensus is slow to resume by itself.
	remedy    string
	scenarios []scenario
}

// settings are the parts of chain.yaml that scenarios change.
type settings struct {
	extraVoters int
	// secondImage selects the tag with the suffix -b.
	secondImage         bool
	secondChaincode     bool
	certificateValidity time.Duration
	// fork is Besu's fork. If it is empty, the chain has the default.
	fork string
	// fromSource deploys the chaincode from a folder instead of an image.
	fromSource, compileError bool
	schedules, storage       object
	// arbitraryUser runs all pods with IDs like those that OpenShift assigns.
	arbitraryUser bool
	// extraReader adds a node without a vote to an old network, and slowCPU is the CPU limit of that node.
	extraReader bool
	slowCPU     string
}

func (s settings) image(name string) string {
	if s.secondImage {
		name += "-b"
	}
	return image(name)
}

func (s settings) chaincodeVersion() string {
	if s.secondChaincode {
		return "2.0"
	}
	return "1.0"
}

func (n network) voter(index int) string { return fmt.Sprintf(n.voterFormat, index) }

func (n network) withSecondRound(length time.Duration) network {
	n.secondRound = length
	return n
}

// pauseLimit is the longest acceptable time without a commit while a quorum is running.
func (n network) pauseLimit() time.Duration { return n.roundChange + n.secondRound + pauseAllowance }

func networks() []network {
	const goquorum = "quorumengineering/quorum:24.4.1"
	return []network{
		besu(),
		qbft("goquorum-qbft", "quorum", goquorum, 1, 4).withSecondRound(8 * time.Second),
		{
			name: "goquorum-raft", protocol: "goquorum-raft", voters: 3, voterFormat: "node%d", roundChange: 2 * time.Second,
			spec: func(s settings) object {
				services := object{"client": object{"image": s.image(goquorum)}, "consensus": object{"plugin": "raft"}}
				return object{"stack": "quorum", "nodes": 3 + s.extraVoters, "services": services}
			},
			scenarios: allScenarios(
				scenario{name: "add-remove-voter", steps: addRemoveMember},
				scenario{name: "lose-volume", steps: loseVolume("node1", "", needsRepair)},
			),
		},
		joinBesu(),
		joinGoQuorum(goquorum),
		teamNetwork(goquorum),
		fabric("2.5", "2.5.16"),
		fabric("3.1", "3.1.5"),
		fabricWithBFT(),
		fabricWithCouchDB(),
		fabricTakeover(),
		fabricWithExternalCA(),
		cita(),
	}
}

// allScenarios combines the scenarios for every network with a network's own.
func allScenarios(own ...scenario) []scenario {
	return slices.Concat([]scenario{
		{name: "restart", steps: restartAll, seamless: true},
		{name: "change-image", steps: changeImage, seamless: true},
		{name: "rollback", steps: rollBackImage, seamless: true},
		{name: "drain", steps: drainAll, seamless: true},
		{name: "stop-voter", steps: stopVoter},
		{name: "lose-quorum", steps: loseQuorum},
		{name: "backup-restore", steps: backUpAndRestore},
		{name: "interrupted-backup", steps: interruptBackups},
		scheduledBackup,
	}, own, []scenario{arbitraryUser})
}

func qbft(name, stack, clientImage string, blockPeriod, requestTimeout int) network {
	return network{
		name: name, protocol: name, voters: 4, voterFormat: "node%d", remedy: "restart-validators",
		roundChange: time.Duration(blockPeriod+requestTimeout) * time.Second,
		spec: func(s settings) object {
			node := object{"image": s.image(clientImage)}
			if s.fork != "" {
				node["options"] = object{"fork": s.fork}
			}
			return object{"stack": stack, "nodes": 4 + s.extraVoters, "services": object{
				"client":    node,
				"consensus": object{"plugin": "qbft", "options": object{"blockPeriod": blockPeriod, "requestTimeout": requestTimeout}},
			}}
		},
		scenarios: allScenarios(
			scenario{name: "add-remove-voter", steps: addRemoveValidator},
			scenario{name: "lose-volume", steps: loseVolume("node1", "", mayResync)},
			powerOff,
			lostLocalVolume,
			fullVolume("node1"),
		),
	}
}

// besu has the default timing: an empty block after 5 s, and rounds of 10 s.
func besu() network {
	n := qbft("besu", "evm", "hyperledger/besu:26.11.2", 5, 10)
	withTiming := n.spec
	n.spec = func(s settings) object {
		spec := withTiming(s)
		setOptions(spec, "consensus", object{})
		return spec
	}
	n.scenarios = slices.Concat(
		[]scenario{{name: "erc721", steps: deployERC721, seamless: true}},
		n.scenarios,
		[]scenario{{name: "upgrade-fork", steps: upgradeFork, seamless: true, initial: &settings{fork: "berlin"}}},
	)
	return n
}

func fabricSpec(release, version string, s settings) object {
	services := object{
		"orderer": object{"image": s.image("hyperledger/fabric-orderer:" + version)},
		"peer":    object{"image": s.image("hyperledger/fabric-peer:" + version)},
	}
	if s.certificateValidity > 0 {
		services["msp"] = object{"options": object{"validity": fmt.Sprintf("%.0fs", s.certificateValidity.Seconds())}}
	}
	chaincode := object{"name": client.FabricChaincode}
	if s.fromSource {
		chaincode["source"] = "./" + sourceFolder
		services["chaincode"] = object{"images": object{"go": image("golang:1.27.4-alpine3.24")}}
	} else {
		chaincode["version"], chaincode["image"] = s.chaincodeVersion(), image("chain-test/chaincode:"+s.chaincodeVersion())
	}
	return object{
		"stack": "fabric", "release": release, "orgs": 2, "peers": 2, "orderers": 3, "services": services,
		"options":    object{"namespaces": "one", "batchTimeout": "1s"},
		"channels":   []object{{"name": client.FabricChannel}},
		"chaincodes": []object{chaincode},
	}
}

var (
	fabricRenewal = scenario{name: "renew-certificates", steps: renewNewFabricCertificates}
	fabricExpiry  = scenario{name: "expired-certificates", steps: recoverFromExpiry, initial: &settings{certificateValidity: 2 * time.Minute}}
)

func fabric(release, version string) network {
	return network{
		name: "fabric-" + release, protocol: "fabric", voters: 3, voterFormat: "orderer%d.orderer",
		others:      []string{"peer0.org1", "peer1.org1", "peer0.org2", "peer1.org2"},
		roundChange: client.FabricElection,
		spec:        func(s settings) object { return fabricSpec(release, version, s) },
		scenarios: allScenarios(
			scenario{name: "add-remove-voter", steps: addRemoveOrderer},
			scenario{name: "upgrade-chaincode", steps: upgradeChaincode},
			scenario{name: "lose-volume-peer", steps: loseVolume("peer1.org1", "", needsRepair)},
			scenario{name: "lose-volume-orderer", steps: loseVolume("orderer1.orderer", "", needsRepair)},
			scenario{name: "lose-two-orderers", steps: loseTwoOrderers},
			powerOff,
			fabricRenewal,
			lostLocalVolume,
			fullVolume("peer1.org1"),
			fabricExpiry,
			scheduledRenewal,
			scenario{name: "chaincode-source", steps: redeploySource, seamless: true, initial: &settings{fromSource: true}},
		),
	}
}

// fabricWithBFT covers certificate renewal, which differs between BFT and Raft.
func fabricWithBFT() network {
	n := fabric("3.1", "3.1.5")
	n.name, n.voters = "fabric-bft", 4
	// A follower complains about the leader after 20 seconds.
	n.roundChange = 22 * time.Second
	n.spec = func(s settings) object {
		spec := fabricSpec("3.1", "3.1.5", s)
		orderer := spec["services"].(object)["orderer"].(object)
		orderer["plugin"], orderer["options"] = "orderer_bft", object{"leaderHeartbeatTimeout": "10s"}
		spec["orderers"] = n.voters
		return spec
	}
	n.scenarios = []scenario{{name: "restart", steps: restartAll, seamless: true}, fabricRenewal, fabricExpiry}
	return n
}

// fabricWithCouchDB is a small network for the one scenario that depends on the state database.
func fabricWithCouchDB() network {
	n := fabric("2.5", "2.5.16")
	n.name, n.voters, n.others = "fabric-couchdb", 1, n.others[:2]
	n.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["orgs"], spec["orderers"] = 1, 1
		spec["services"].(object)["state-db"] = object{"plugin": "couchdb", "image": image("couchdb:3.4.3")}
		return spec
	}
	n.scenarios = []scenario{{name: "lose-volume-couchdb", steps: loseVolume("peer1.org1", "couchdb", needsRepair)}}
	return n
}

func cita() network {
	name := func(plugin string) string { return "registry.devops.rivtower.com/cita-cloud/" + plugin + ":v6.7.3" }
	return network{
		name: "cita-6.7", protocol: "cita", voters: 3, voterFormat: "node%d",
		// Raft starts an election after 10 to 20 seconds, and the new leader then waits one block interval.
		roundChange: 23 * time.Second,
		spec: func(s settings) object {
			return object{
				"stack": "cita-cloud", "release": "6.7", "nodes": 3 + s.extraVoters, "expose": object{"type": "ClusterIP"},
				"services": object{
					"network":    object{"image": image(name("network_zenoh"))},
					"consensus":  object{"image": image(name("consensus_raft"))},
					"executor":   object{"image": image(name("executor_evm"))},
					"storage":    object{"image": image(name("storage_opendal"))},
					"controller": object{"image": s.image(name("controller_hsm"))},
				},
			}
		},
		scenarios: allScenarios(
			scenario{name: "add-remove-voter", steps: addRemoveValidator},
			scenario{name: "lose-volume", steps: loseVolume("node1", "", mayResync)},
			scenario{name: "renew-certificates", steps: renewCertificates},
		),
	}
}

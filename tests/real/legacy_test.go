package real

import (
	"fmt"
	"strings"

	"chain.dev/real/client"
)

// These networks run the unmaintained releases that users migrate from.
func init() {
	registerNetwork(network{
		name: "cita-default", protocol: "cita", voters: 3, voterFormat: "node%d",
		scenarios: []scenario{
			{name: "logs", create: createWithDefaults, steps: printLogs},
			// Only node0 starts a Raft cluster on an empty volume.
			{name: "lose-volume", create: createWithDefaults, steps: loseVolume("node0", "", needsRepair)},
			{name: "broken-state", create: createWithDefaults, steps: breakState},
			{name: "backup-restore", create: createWithDefaults, steps: backUpAndRestore},
		},
	})
	registerNetwork(network{
		name: "fabric-kafka", protocol: "fabric-1.4", voters: 3, voterFormat: "orderer%d.orderer",
		others: []string{"peer0.org1", "peer0.org2"},
		spec: func(s settings) object {
			spec := fabricSpec("1.4", "1.4.12", s)
			delete(spec, "chaincodes")
			spec["peers"] = 1
			services := spec["services"].(object)
			services["orderer"].(object)["plugin"], services["kafka"] = "orderer_kafka", object{"plugin": "kafka_zookeeper"}
			return spec
		},
		roundChange: client.FabricElection,
		scenarios:   []scenario{{name: "consensus-migrate", steps: migrateFromKafka}},
	})
}

func createWithDefaults(r *run) {
	r.must("create", chainName)
	r.awaitHealthy()
	r.startTraffic()
}

func printLogs(r *run) {
	logs := r.try("logs", "node0", "--tail=20")
	if r.succeed(logs); !strings.Contains(logs.output, "controller") {
		r.errorf("`logs node0` prints no line of the controller")
	}
}

// breakState leaves an executor behind its controller, as a skipped block does.
func breakState(r *run) {
	pod := r.pod("node1").Name
	r.kubectl("exec", pod, "-c", "controller", "--", "rm", "-r", "data")
	r.kubectl("delete", "pod", pod)
	r.must(r.awaitFinding("error", "node-crashing", "node1").command()...)
}

func migrateFromKafka(r *run) {
	r.sleep(pauseAllowance)
	r.verify()
	r.must("run", "consensus-migrate")
	r.awaitVoters(r.voters)
	if diagnosis := r.doctor(); strings.Contains(diagnosis.output, "default image") {
		r.errorf("`doctor` offers the image of another release: %s", diagnosis.output)
	}
	r.await(func() error {
		if pods := r.cluster.Pods(); len(pods) != len(r.nodes()) {
			return fmt.Errorf("%d pods remain for %d orderers and peers", len(pods), len(r.nodes()))
		}
		return nil
	})
}

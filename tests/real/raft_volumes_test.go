package real

import (
	"fmt"

	"chain.dev/real/client"
)

// fillRaftVolume fills the volume of the Raft logs completely.
const fillRaftVolume = `folder=$(dirname "$ORDERER_CONSENSUS_WALDIR")
set -- $(df -Pk "$folder" | tail -n 1)
[ "$2" -le 2097152 ] || { echo "the StorageClass does not enforce the size of a PVC"; exit 1; }
fallocate -l $((($4 - 1024) * 1024)) "$folder/filler" && { cat /dev/zero >"$folder/rest" || true; }`

func init() {
	register(scenario{name: "many-channels", steps: createManyChannels, initial: &settings{}}, "fabric-2.5")

	single := fabric("2.5", "2.5.16")
	single.name, single.voters = "fabric-one-orderer", 1
	single.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["orderers"] = 1
		return spec
	}
	single.scenarios = []scenario{{name: "full-volume", steps: overflowRaftVolume, initial: &settings{storage: object{"size": "1Gi"}}}}
	registerNetwork(single)
}

func createManyChannels(r *run) {
	for number := range 30 {
		r.must("run", "channel-create", fmt.Sprint("name=extra", number), "--chain", chainName)
	}
}

// overflowRaftVolume writes large values until the only orderer cannot extend its log, and then follows the hints.
func overflowRaftVolume(r *run) {
	orderer := r.voter(0)
	r.kubectl("exec", r.pod(orderer).Name, "--", "sh", "-c", fillRaftVolume)
	// The log's current file has 64 MB.
	if (client.Fill{Count: 100, Size: 1_000_000, Pending: 4}).Run(interrupted, r.traffic.Ledger, r.failoverEndpoint()) == nil {
		r.errorf("%s still commits on a full volume", orderer)
	}
	r.awaitFinding("error", "node-crashing", orderer)
	r.followDoctor()
}

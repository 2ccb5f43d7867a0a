package real

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"chain.dev/real/client"
)

// cita-services runs CITA-Cloud v4.0.0 with other services than the defaults.
func init() {
	registerNetwork(network{
		name: "cita-services", protocol: "cita-chaincode", voters: 3, voterFormat: "node%d",
		spec: func(settings) object {
			chaincode := object{"name": "chaincode", "image": image("chain-test/chaincode:1.0"), "env": []object{
				{"name": "DIAL", "value": "127.0.0.1:7052"}, {"name": "CHAINCODE_ID", "value": client.FabricChaincode},
			}}
			return object{
				"stack": "cita-cloud", "release": "v4.0.0", "expose": object{"type": "ClusterIP"},
				"services": object{"executor": object{"plugin": "executor_chaincode", "image": image("citacloud/executor_chaincode:v0.2.0")}},
				"patches": []object{{
					"target": object{"kind": "StatefulSet"},
					"patch":  object{"spec": object{"template": object{"spec": object{"containers": []object{chaincode}}}}},
				}},
			}
		},
		hasNoTestTransaction: true,
		scenarios:            []scenario{{name: "chaincode", steps: callChaincode}, {name: "replace-storage", steps: replaceStorage}},
	})
}

// callChaincode reads the result from the executors' logs, because the executor has no query.
func callChaincode(r *run) {
	r.ask(r.voter(0), func(ctx context.Context, pod client.Pod) error {
		_, err := r.traffic.Ledger.Submit(ctx, pod, "marker")
		return err
	})
	r.awaitLog("executor", "value-marker")
}

func (r *run) awaitLog(container, text string) {
	r.t.Helper()
	for _, node := range r.nodes() {
		r.ask(node, func(ctx context.Context, pod client.Pod) error {
			output, err := r.cluster.Command(ctx, "kubectl", "logs", pod.Name, "-c", container).Output()
			if err == nil && !strings.Contains(string(output), text) {
				return fmt.Errorf("the %s of %s has not logged %q", container, node, text)
			}
			return err
		})
	}
}

func replaceStorage(r *run) {
	const builtIn = "citacloud/storage_sqlite:v4.0.0"
	expectImage := func(name string) {
		for _, node := range r.nodes() {
			if images := r.pod(node).Images; !slices.Contains(images, name) {
				r.errorf("%s runs %v instead of %s", node, images, name)
			}
		}
	}
	r.becomeNewUser()
	r.installEdited("../../sample-plugins/storage_json_logs", "plugin.yaml", builtIn, image(builtIn+"-b"))
	r.expectFailure(r.try("apply", chainName, "--storage=storage_tikv"), "the data is in SQLite", "cannot replace")
	r.change("storage_sqlite -> storage_json_logs", "apply", "--storage=storage_json_logs")
	expectImage(image(builtIn + "-b"))
	r.awaitLog("storage", `"level":"INFO"`)
	r.awaitCommit()
	r.verify()
	r.change("storage_json_logs -> storage_sqlite", "rollback")
	expectImage(builtIn)
}

package real

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// productionClientPolicy admits the suite's client to the peers. The client runs outside the cluster, so it has no pod label.
const productionClientPolicy = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: test-client}
spec:
  podSelector: {matchLabels: {chain.dev/kind: peer}}
  ingress: [{ports: [{port: 7051}]}]
`

func init() {
	registerNetwork(production("production-evm", besu()))
	registerNetwork(production("production-fabric", fabric("2.5", "2.5.16")))
}

// production leaves the node counts to the profile. It reduces the volumes, and run.file reduces the requests.
func production(name string, n network) network {
	base := n.spec
	n.name = name
	n.spec = func(s settings) object {
		spec := base(s)
		for _, count := range []string{"nodes", "orderers", "peers"} {
			delete(spec, count)
		}
		spec["storage"] = object{"size": "2Gi"}
		return spec
	}
	n.scenarios = []scenario{{name: "profile", create: createForProduction, steps: checkProduction}}
	return n
}

func createForProduction(r *run) {
	r.must("create", "-f", r.file(r.settings), "--profile=production", "--wait", timeoutFlag())
	if r.protocol == "fabric" {
		path := filepath.Join(r.t.TempDir(), "policy.yaml")
		r.check(os.WriteFile(path, []byte(productionClientPolicy), 0o600))
		r.kubectl("apply", "-f", path)
	}
	r.startTraffic()
}

// checkProduction expects findings only for the reduced settings and the missing schedules.
func checkProduction(r *run) {
	expected := []string{"storage.size", "client.resources", "backs up"}
	if r.protocol == "fabric" {
		expected = []string{"storage.size", "orderer.resources", "peer.resources", "backs up", "renews"}
	}
	var diagnosis struct{ Findings []finding }
	r.decode(&diagnosis, binary, "doctor", chainName, "--profile=production")
	found := slices.DeleteFunc(diagnosis.Findings, func(f finding) bool { return f.Code != "profile" && f.Severity != "error" })
	if !slices.EqualFunc(found, expected, func(f finding, part string) bool { return strings.Contains(f.Message, part) }) {
		r.errorf("expected findings about %q, got %v", expected, found)
	}
}

package real

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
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
	goquorum := qbft("goquorum-qbft", "quorum", "quorumengineering/quorum:24.4.1", 1, 4)
	registerNetwork(production("production-goquorum", goquorum.withSecondRound(8*time.Second)))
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
		spec["storage"] = object{"class": "local", "size": "2Gi"}
		if n.protocol == "fabric" {
			spec["options"].(object)["profile"] = "production"
		} else {
			spec["options"] = object{"profile": "production", "rpcNodes": 0}
			spec["services"].(object)["client"].(object)["options"] = object{"metrics": true}
		}
		return spec
	}
	if n.protocol != "fabric" {
		n.voters = 6
	}
	var list checklist
	n.scenarios = []scenario{{name: "checklist", create: list.create, steps: list.follow}}
	return n
}

// checklist follows docs/guides/production.md from top to bottom, with volumes that cannot move.
type checklist struct {
	// addNode adds a fourth Kubernetes node to the cluster.
	addNode func()
}

func (c *checklist) create(r *run) {
	nodes := r.kubernetesNodes()
	if len(nodes) != 4 {
		r.check(fmt.Errorf("the scenario needs four workers; the cluster has %v", nodes))
	}
	c.addNode = r.powerOff(nodes[3])
	r.kubectl("delete", "node", nodes[3])
	r.must("create", "-f", r.file(r.settings), "--wait", timeoutFlag())
	if r.protocol == "fabric" {
		r.kubectl("apply", "-f", r.writeFile(productionClientPolicy))
	}
	r.startTraffic()
}

func (c *checklist) follow(r *run) {
	r.expectZoneTolerance()
	foreign := r.foreignPod()
	r.expectMetrics(foreign, false)
	r.rehearseScheduledRestore()
	r.installMetrics(foreign)
	r.expectNoFailures(r.rehearseDrain)
	checkProduction(r)
	r.verify()

	c.addNode()
	r.expectNoFailures(func() { restartAll(r) })
	backUpAndRestore(r)
	r.expectZoneTolerance()
	r.installMetrics(foreign)
	checkProduction(r)
}

func (r *run) writeFile(text string) string {
	path := filepath.Join(r.t.TempDir(), "file")
	r.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (r *run) expectNoFailures(steps func()) {
	r.awaitCommit()
	start := time.Now()
	steps()
	if summary := r.traffic.Settle(start, time.Now()); len(summary.Failures) > 0 {
		r.errorf("%d of %d transactions failed; the first was %v", len(summary.Failures), summary.Sent, summary.Failures[0])
	}
}

func (r *run) expectZoneTolerance() {
	r.await(func() error {
		if o := r.try("status", chainName); !strings.Contains(o.output, "survives the loss of any zone") {
			return fmt.Errorf("the chain does not survive the loss of a zone: %s", o)
		}
		return nil
	})
}

// rehearseScheduledRestore adds the schedules, and restores the chain from their first backup.
func (r *run) rehearseScheduledRestore() {
	r.startS3()
	later := time.Now().Add(12 * time.Hour)
	backup := object{"url": "s3://backups/real", "secret": "s3", "recipients": []string{agePublicKey}}
	r.apply(func(s *settings) {
		s.schedules = object{scheduleName: schedule(later, "backup", backup)}
		if r.protocol == "fabric" {
			s.schedules["renew"] = schedule(later, "renew", object{"daysBefore": 45})
		}
	})
	began := time.Now()
	url := regexp.MustCompile(`s3://\S+`).FindString(r.runScheduleNow())
	r.purgeAndRestore(began, url, "-i", r.writeFile(agePrivateKey))
	r.expectZoneTolerance()
}

func (r *run) installMetrics(foreign func(string) string) {
	manifests, err := r.cluster.Command(interrupted, binary, "metrics", chainName, "--scrape=annotations").Output()
	r.check(err)
	r.kubectl("apply", "-f", r.writeFile(string(manifests)))
	r.expectMetrics(foreign, true)
}

// expectMetrics checks whether a pod in another namespace can scrape a voter.
func (r *run) expectMetrics(foreign func(string) string, open bool) {
	port := map[string]string{"fabric": "8443/metrics", "besu": "9545/metrics", "goquorum-qbft": "6060/debug/metrics/prometheus"}[r.protocol]
	address := r.exec(interrupted, "kubectl", "get", "pod", r.pod(r.voter(0)).Name, "-o=jsonpath={.status.podIP}")
	r.succeed(address)
	r.await(func() error {
		if answer := foreign(fmt.Sprintf("timeout 5 wget -qO- http://%s:%s", address.output, port)); strings.Contains(answer, "# TYPE") != open {
			return fmt.Errorf("expected the metrics port to be open=%t, got: %.200s", open, answer)
		}
		return nil
	})
}

// rehearseDrain takes a whole zone out of service. Meanwhile the chain must commit. The pods then return to their volumes.
func (r *run) rehearseDrain() {
	node := r.pod(r.voter(0)).KubernetesNode
	func() {
		defer r.exec(context.Background(), "kubectl", "uncordon", node)
		r.kubectl("drain", node, "--delete-emptydir-data", "--pod-selector=chain.dev/kind,chain.dev/chain="+chainName, timeoutFlag())
		r.awaitCommit()
	}()
	r.awaitHealthy()
	r.followDoctor()
}

// checkProduction expects findings only for the settings that the suite has chosen.
func checkProduction(r *run) {
	expected := map[string][]string{
		"besu":          {"storage.size", "client.resources"},
		"goquorum-qbft": {"no longer maintained", "storage.size", "client.resources"},
		"fabric":        {"storage.size", "orderer.resources", "peer.resources"},
	}[r.protocol]
	r.awaitHealthy()
	var diagnosis struct{ Findings []finding }
	r.decode(&diagnosis, binary, "doctor", chainName, "--profile=production")
	found := slices.DeleteFunc(diagnosis.Findings, func(f finding) bool { return f.Code != "profile" && f.Code != "placement" && f.Severity != "error" })
	if !slices.EqualFunc(found, expected, func(f finding, part string) bool { return strings.Contains(f.Message, part) }) {
		r.errorf("expected findings about %q, got %v", expected, found)
	}
}

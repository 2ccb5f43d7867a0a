package real

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"chain.dev/real/client"
)

func init() {
	register(scenario{name: "rotate-validator", steps: rotateValidator, seamless: true}, "besu", "goquorum-qbft", "goquorum-raft", "cita-6.7")
	register(scenario{name: "rotate-stopped", steps: rotateStoppedValidator}, "goquorum-qbft")
	register(scenario{name: "rotate-member", steps: rotateMember}, "besu", "goquorum-qbft")
	register(scenario{name: "rotate-admin", steps: rotateSuperAdmin, seamless: true}, "cita-6.7")
	register(scenario{name: "rotate-old-vote", steps: voteWithOldKey}, "cita-6.7")

	register(scenario{name: "rotate-password", steps: rotateCouchDBPassword, seamless: true}, "fabric-couchdb")

	orderer := scenario{name: "rotate-orderer", steps: rotateOrderer, seamless: true}
	ordererCA := scenario{name: "rotate-orderer-ca", steps: rotateIdentity("user/Admin@orderer", "OrdererMSP", "orderer", "--key=ca"), seamless: true}
	register(orderer, "fabric-bft")
	register(ordererCA, "fabric-bft")
	n := fabric("2.5", "2.5.16")
	n.name = "fabric-keys"
	n.spec = func(s settings) object {
		spec := fabricSpec("2.5", "2.5.16", s)
		spec["chaincodes"].([]object)[0]["tls"] = true
		return spec
	}
	n.scenarios = []scenario{
		{name: "rotate-user", steps: rotateIdentity("user/User1@org1", "Org1MSP", "User1@org1"), seamless: true},
		{name: "rotate-admin", steps: rotateIdentity("user/Admin@org1", "Org1MSP", "Admin@org1"), seamless: true},
		{name: "rotate-peer", steps: rotateIdentity("peer/peer1.org1", "Org1MSP", "peer1.org1"), seamless: true},
		orderer,
		{name: "second-admin", steps: revokeFirstAdmin, seamless: true},
		{name: "rotate-ca", steps: rotateIdentity("user/Admin@org1", "Org1MSP", "org1", "--key=ca"), seamless: true},
		{name: "rotate-tls-ca", steps: rotateTLSCA("org1", "tls-ca"), seamless: true},
		{name: "renew-ca", steps: rotateTLSCA("org2", "ca-certificates"), seamless: true},
		{name: "rotate-orderer-tls-ca", steps: rotateTLSCA("orderer", "tls-ca"), seamless: true},
		ordererCA,
		{name: "renew-orderer-ca", steps: rotateTLSCA("orderer", "ca-certificates"), seamless: true},
		// The peer starts from block 0, which has none of the current keys.
		{name: "repair-peer", steps: loseVolume("peer1.org1", "", needsRepair)},
	}
	registerNetwork(n)
}

// rotate tries another command during the second step, and then kills the rotation. A second user resumes it.
func (r *run) rotate(args ...string) {
	r.interruptRotation(2, args...)
	r.must(append([]string{"rotate", timeoutFlag()}, args...)...)
}

func (r *run) interruptRotation(step int, args ...string) {
	r.traffic.Reloads.Store(true)
	args = append([]string{"rotate", timeoutFlag()}, args...)
	command := r.cluster.Command(r.t.Context(), binary, args...)
	output, err := command.StderrPipe()
	r.check(err)
	r.check(command.Start())
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if log.Print(lines.Text()); strings.Contains(lines.Text(), fmt.Sprintf("step %d of", step)) {
			r.check(command.Process.Signal(syscall.SIGSTOP))
			r.expectFailure(r.try("restart", r.voter(0)), "a rotation is running", "is being changed by")
			r.check(command.Process.Kill())
		}
	}
	_ = command.Wait()
	r.becomeNewUser()
	r.expectFailure(r.try("doctor", chainName, "--no-probe"), "a rotation is unfinished", "rotate")
}

// rotateStoppedValidator follows the natural order after a leak, and tries to vote the old key back in.
func rotateStoppedValidator(r *run) {
	r.must("stop", chainName, "node1")
	r.interruptRotation(3, "node1")
	r.expectFailure(r.try("run", "add-validator", "node1"), "a rotation is unfinished", "rotate node1")
	r.awaitVoters(r.voters - 1)
	r.must("rotate", "node1", timeoutFlag())
	r.awaitVoters(r.voters)
	pod := r.pod("node0")
	drain := r.exec(interrupted, "kubectl", "drain", pod.KubernetesNode, "--dry-run=server", "--timeout=3s",
		"--delete-emptydir-data", "--pod-selector=chain.dev/node=node0")
	if !strings.Contains(drain.output, "disruption budget") {
		r.errorf("an eviction could halt the chain: %s", drain)
	}
	r.must("start", chainName, "node1", "--wait", timeoutFlag())
}

// rotateOrderer runs other commands while the rotation keeps the orderer stopped.
func rotateOrderer(r *run) {
	const node = "orderer1.orderer"
	r.expectRevoked("orderer/"+node, "OrdererMSP", func() {
		r.interruptRotation(4, node)
		r.must("start", chainName, "--all")
		r.must("apply", chainName)
		r.expectFailure(r.try("repair", node, "-y"), "a rotation is unfinished", "rotate "+node)
		r.expectFailure(r.try("run", "orderer-add"), "a rotation is unfinished", "rotate "+node)
		r.awaitStopped(node)
		r.must("rotate", node, timeoutFlag())
	})
}

// item returns the current value of an item in a subject's key Secrets.
func (r *run) item(subject, name string) (value string) {
	var secrets struct {
		Items []struct {
			Metadata struct{ Annotations map[string]string }
			Data     map[string][]byte
		}
	}
	r.decode(&secrets, "kubectl", "get", "secrets", "-l", "chain.dev/record=vault")
	newest := 0
	for _, secret := range secrets.Items {
		version, _ := strconv.Atoi(secret.Metadata.Annotations["chain.dev/version"])
		if data, ok := secret.Data[name]; ok && version > newest && secret.Metadata.Annotations["chain.dev/subject"] == subject {
			newest, value = version, string(data)
		}
	}
	if value == "" {
		r.check(fmt.Errorf("%s has no item %s", subject, name))
	}
	return value
}

// rotateValidator relies on the final `doctor`, which fails if a voter has no node with its key.
func rotateValidator(r *run) {
	name := "client.node-id"
	if r.protocol == "cita" {
		name = "crypto.node_address"
	}
	old := r.item("node/node1", name)
	r.rotate("node1")
	if r.item("node/node1", name) == old {
		r.errorf("node1 still has its old key")
	}
	r.awaitVoters(r.voters)
	for _, found := range r.findings() {
		if found.Severity == "error" {
			r.errorf("%+v", found)
		}
	}
}

// rotateAndReuseKey rotates the key of a node, and then starts the node with its old key.
func (r *run) rotateAndReuseKey(node string) {
	var old struct{ Spec struct{ Template object } }
	workload := "statefulset/" + r.pod(node).Workload
	r.decode(&old, "kubectl", "get", workload)
	var files struct{ Items []object }
	r.decode(&files, "kubectl", "get", "configmaps", "-l", "!chain.dev/record")
	r.rotate(node)
	for _, item := range files.Items {
		name := item["metadata"].(object)["name"].(string)
		if r.exec(interrupted, "kubectl", "get", "configmap", name).err != nil {
			item["metadata"] = object{"name": name}
			text, err := json.Marshal(item)
			path := filepath.Join(r.t.TempDir(), "files.json")
			r.check(errors.Join(err, os.WriteFile(path, text, 0o600)))
			r.kubectl("create", "-f", path)
		}
	}
	patch, err := json.Marshal([]object{{"op": "replace", "path": "/spec/template", "value": old.Spec.Template}})
	r.check(err)
	pod := r.pod(node)
	r.kubectl("patch", workload, "--type=json", "-p", string(patch))
	r.awaitNewPod(pod)
}

// voteWithOldKey makes the quorum depend on node2. The network must commit with the node's new key only.
func voteWithOldKey(r *run) {
	r.rotateAndReuseKey("node2")
	r.kubectl("wait", "pod", r.pod("node2").Name, "--for=condition=Ready", timeoutFlag())
	r.must("stop", chainName, "node1", "--allow-quorum-loss")
	r.awaitStopped("node1")
	r.sleep(pauseAllowance)
	if r.traffic.AwaitCommit(2*r.roundChange) == nil {
		r.errorf("the vote of the old key counts")
	}
	r.must("apply", chainName, "--force-conflicts", "--allow-quorum-loss", timeoutFlag())
	r.awaitCommit()
	r.must("start", chainName, "node1", "--wait", timeoutFlag())
}

// rotateMember checks that the peers refuse the old key.
func rotateMember(r *run) {
	r.must("run", "remove-validator", "node3")
	r.rotateAndReuseKey("node3")
	r.awaitVoters(r.voters - 1)
	for range 2 {
		r.sleep(15 * time.Second)
		r.ask("node3", func(ctx context.Context, pod client.Pod) error {
			peers, err := client.CallEVM[string](ctx, r.cluster, pod, "net_peerCount")
			if err == nil && peers != "0x0" {
				r.errorf("the old key has %s peers", peers)
			}
			return err
		})
	}
	r.must("apply", chainName, "--force-conflicts", "--wait", timeoutFlag())
	r.must("run", "add-validator", "node3")
}

func rotateSuperAdmin(r *run) {
	old := r.item("account/super-admin", "crypto.private_key")
	file := filepath.Join(r.t.TempDir(), "private_key")
	r.check(os.WriteFile(file, []byte(old), 0o600))
	r.rotate("super-admin")
	r.expectFailure(r.try("run", "set-block-interval", "seconds=2", "--file", file), "the key was replaced", "the super admin of this chain is")
	err := client.SetCitaBlockInterval(interrupted, r.cluster, r.pod("node0"), old, 2)
	if err == nil || !strings.Contains(err.Error(), "AdminCheckError") {
		r.errorf("a transaction from the old key: %v", err)
	}
	r.check(client.SetCitaBlockInterval(interrupted, r.cluster, r.pod("node0"), r.item("account/super-admin", "crypto.private_key"), 2))
	r.awaitCommit()
	r.awaitCommit()
	r.must("run", "set-block-interval", "seconds=3")
}

func rotateCouchDBPassword(r *run) {
	login := []string{"exec", r.pod("peer1.org1").Name, "-c", "couchdb", "--", "curl", "-sSf",
		"-u", "admin:" + r.item("peer/peer1.org1", "state-db.password"), "http://127.0.0.1:5984/_all_dbs"}
	r.kubectl(login...)
	r.rotate("peer1.org1", "--key=couchdb")
	r.awaitHealthy()
	if o := r.exec(interrupted, "kubectl", login...); !strings.Contains(o.output, "error: 401") {
		r.errorf("CouchDB does not refuse the old password: %s", o)
	}
}

// expectRevoked checks that nodes accept the key of a subject before a change, and refuse it afterward.
func (r *run) expectRevoked(subject, msp string, change func()) {
	old, err := client.OpenFabricAs(r.cluster, subject, msp)
	r.check(err)
	requests := map[string]func(context.Context, client.Pod) error{
		"orderer0.orderer": func(ctx context.Context, pod client.Pod) error {
			_, err := old.Blocks(ctx, pod)
			return err
		},
	}
	if org, isAdmin := strings.CutPrefix(subject, "user/Admin@"); isAdmin && org != "orderer" {
		requests["peer0."+org] = old.ListInstalled
	}
	for node, request := range requests {
		r.ask(node, request)
	}
	change()
	for node, request := range requests {
		r.ask(node, func(ctx context.Context, pod client.Pod) error {
			err := request(ctx, pod)
			if err == nil {
				r.errorf("%s accepts the old key of %s", node, subject)
			} else if strings.Contains(err.Error(), "status 403") || strings.Contains(err.Error(), "access denied") {
				return nil
			}
			return err
		})
	}
}

func rotateIdentity(subject, msp string, args ...string) func(*run) {
	return func(r *run) { r.expectRevoked(subject, msp, func() { r.rotate(args...) }) }
}

func revokeFirstAdmin(r *run) {
	r.must("run", "identity-issue", "org=org2", "name=Ops", "role=admin")
	r.expectRevoked("user/Admin@org2", "Org2MSP", func() { r.must("run", "identity-revoke", "Admin@org2") })
	r.expectFailure(r.try("run", "identity-revoke", "Ops@org2"), "Ops is the last administrator", "rotate")
}

func rotateTLSCA(org, key string) func(*run) {
	return func(r *run) {
		old := r.item("org/"+org, "msp.tlsca-cert")
		r.rotate(org, "--key", key)
		r.check(r.fabric().Reload(interrupted))
		current := r.item("org/"+org, "msp.tlsca-cert")
		r.ask("peer0.org1", func(ctx context.Context, pod client.Pod) error {
			hasOld, first := r.fabric().Trusts(ctx, pod, old)
			hasCurrent, second := r.fabric().Trusts(ctx, pod, current)
			if err := errors.Join(first, second); err != nil || hasOld || !hasCurrent {
				return fmt.Errorf("the channel has the old TLS CA: %t, and the new TLS CA: %t: %w", hasOld, hasCurrent, err)
			}
			return nil
		})
	}
}

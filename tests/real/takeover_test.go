package real

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"chain.dev/real/client"
)

// takeover moves a network that cryptogen and configtxgen made, as docs/guides/import-fabric.md describes.
type takeover struct {
	folder, block        string
	orderers             int
	peers, snapshotPeers []string
}

const oldOrderer = " -o orderer2:7050 --tls --cafile /data/orderer-ca.pem"

func fabricTakeover() network {
	t := &takeover{block: "genesis.block", peers: []string{"peer1", "peer2"}}
	n := fabric("2.5", "2.5.16")
	// peer0 joins from a snapshot, so it does not have every block.
	n.name, n.others, n.prepare, n.spec = "fabric-takeover", []string{"peer1.org1", "peer2.org1", "peer3.org1"}, t.start, t.spec
	n.scenarios = []scenario{{name: "take-over", steps: t.move}}
	return n
}

func (t *takeover) spec(s settings) object {
	spec := fabricSpec("2.5", "2.5.16", s)
	spec["services"].(object)["msp"] = object{"options": object{"import": filepath.Join(t.folder, "crypto-config")}}
	spec["orgs"] = []object{
		{"name": "orderer", "domain": "example.com", "ordering": true, "orderers": t.orderers},
		{"name": "org1", "domain": "org1.example.com", "peers": t.peers},
	}
	if channel := spec["channels"].([]object)[0]; t.block != "" {
		channel["block"], channel["snapshotPeers"] = filepath.Join(t.folder, t.block), append([]string{}, t.snapshotPeers...)
	}
	return spec
}

// shell runs a script in a local folder.
func (r *run) shell(folder, script string) {
	r.t.Helper()
	command := exec.CommandContext(interrupted, "sh", "-ec", script)
	command.Dir = folder
	r.succeed(execute(command))
}

// oldAdmin runs the peer CLI in an old peer until it succeeds.
func (r *run) oldAdmin(pod, line string) {
	r.t.Helper()
	args := append([]string{"exec", pod, "--", "sh", "/files/node.sh", "admin"}, strings.Fields(line)...)
	r.await(func() error { return r.exec(interrupted, "kubectl", args...).err })
}

// oldNode returns a pod and its Service.
func oldNode(name, from string, port int, container object) []object {
	labels := object{"old": name}
	container["name"], container["image"] = "node", image(from)
	container["resources"] = object{"requests": object{"cpu": "10m"}}
	container["readinessProbe"] = object{"tcpSocket": object{"port": port}, "periodSeconds": 2}
	container["volumeMounts"] = []object{{"name": "data", "mountPath": "/data"}, {"name": "files", "mountPath": "/files"}}
	volumes := []object{{"name": "data", "emptyDir": object{}}, {"name": "files", "secret": object{"secretName": "old"}}}
	metadata := object{"name": name, "labels": labels}
	return []object{
		{"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": object{"selector": labels, "ports": []object{{"port": port}}}},
		{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": object{"containers": []object{container}, "volumes": volumes}},
	}
}

// start runs the old network without the product, commits a transaction, and stops the first peer that moves.
func (t *takeover) start(r *run) {
	t.folder = r.t.TempDir()
	r.check(os.CopyFS(t.folder, os.DirFS("existing-fabric")))
	r.shell(t.folder, "sh generate.sh")
	archive, err := os.ReadFile(filepath.Join(t.folder, "kv.tgz"))
	r.check(err)
	packageID := fmt.Sprintf("old:%x", sha256.Sum256(archive))
	items := oldNode("kv", "chain-test/chaincode:1.0", 9999, object{"env": []object{
		{"name": "CHAINCODE_ID", "value": packageID}, {"name": "CHAINCODE_SERVER_ADDRESS", "value": ":9999"},
	}})
	for name, port := range map[string]int{"orderer0": 7050, "orderer1": 7050, "orderer2": 7050, "peer0": 7051, "peer1": 7051} {
		from := "hyperledger/fabric-" + strings.TrimRight(name, "012") + ":2.5.16"
		items = append(items, oldNode(name, from, port, object{"command": []string{"sh", "/files/node.sh", name}})...)
	}
	text, err := json.Marshal(object{"apiVersion": "v1", "kind": "List", "items": items})
	r.check(err)
	r.check(os.WriteFile(t.folder+"/old.json", text, 0o600))
	r.kubectl("create", "namespace", r.cluster.Namespace)
	r.kubectl("create", "secret", "generic", "old", "--from-file", t.folder+"/files.tgz", "--from-file", t.folder+"/node.sh")
	// Pods are refused until the namespace has its default ServiceAccount.
	r.await(func() error { return r.exec(interrupted, "kubectl", "apply", "-f", t.folder+"/old.json").err })
	r.kubectl("wait", "pods", "-l", "old", "--for=condition=Ready", timeoutFlag())

	r.oldAdmin("peer0", "channel join -b genesis.block")
	r.oldAdmin("peer1", "channel join -b genesis.block")
	r.oldAdmin("peer0", "lifecycle chaincode install kv.tgz")
	const definition = " -C main -n kv -v 1.0 --sequence 1" + oldOrderer
	r.oldAdmin("peer0", "lifecycle chaincode approveformyorg --package-id "+packageID+definition)
	r.oldAdmin("peer0", "lifecycle chaincode commit"+definition)
	r.oldAdmin("peer0", `chaincode invoke -C main -n kv -c {"Args":["put","old","old"]} --waitForEvent`+oldOrderer)
	r.kubectl("delete", "pod", "peer1")
}

func (t *takeover) move(r *run) {
	apply := func() { r.apply(func(*settings) {}) }
	operate := func(line string) { r.must(append([]string{"run", "--chain", chainName}, strings.Fields(line)...)...) }
	operate("anchor-set main")

	r.oldAdmin("peer0", "snapshot submitrequest -c main -b 0 --peerAddress peer0:7051 --tlsRootCertFile /data/peer-ca.pem")
	r.await(func() error {
		return r.exec(interrupted, "kubectl", "exec", "peer0", "--", "sh", "-c", "mv /data/snapshots/completed/main/* /data/snapshot").err
	})
	r.kubectl("cp", "peer0:/data/snapshot", t.folder+"/snapshot")
	// The rest of the move starts from a config block other than block 0.
	r.oldAdmin("peer0", "channel fetch config config.block -c main"+oldOrderer)
	r.kubectl("cp", "peer0:/data/config.block", t.folder+"/config.block")
	t.joinFromConfigBlock(r)
	r.kubectl("delete", "pod", "peer0", "kv")
	t.block, t.peers, t.snapshotPeers = "config.block", append(t.peers, "peer0"), []string{"peer0.org1"}
	r.must("apply", "-f", r.file(r.settings), timeoutFlag())
	const snapshot = "/var/hyperledger/production/import"
	r.must("cp", t.folder+"/snapshot", "peer0.org1:"+snapshot, "--chain", chainName)
	operate("snapshot-join main peer=peer0.org1 path=" + snapshot)

	for index := range r.voters {
		t.orderers++
		if index == 0 {
			early := r.try("apply", "-f", r.file(r.settings), "--wait", timeoutFlag())
			r.expectFailure(early, "the old orderer is still a consenter", "consenter-remove address=orderer0:7050")
		}
		operate(fmt.Sprintf("consenter-remove address=orderer%d:7050", index))
		r.kubectl("delete", "pod", fmt.Sprintf("orderer%d", index))
		apply()
		r.awaitVoters(r.voters)
		r.awaitCommit()
		r.awaitHealthy()
	}

	// No address in block 0 works anymore, but a new peer must still catch up.
	t.block, t.peers = "", append(t.peers, "peer3")
	apply()
	for _, peer := range t.peers {
		r.ask(peer+".org1", func(ctx context.Context, pod client.Pod) error {
			_, submitErr := r.fabric().Submit(ctx, pod, "through-"+peer)
			_, queryErr := r.fabric().Query(ctx, pod, "require", "old", "through-"+peer)
			return errors.Join(submitErr, queryErr)
		})
	}
	for node, folder := range map[string]string{"peer0.org1": "peers/peer0", "peer1.org1": "peers/peer1", r.voter(0): "orderers/orderer0"} {
		certificate, err := r.cluster.Command(interrupted, "kubectl", "exec", r.pod(node).Name, "--", "cat", "/etc/hyperledger/id/msp/signcerts/cert.pem").Output()
		r.check(errors.Join(err, os.WriteFile(t.folder+"/"+node, certificate, 0o600)))
		r.shell(t.folder, "cmp "+node+" crypto-config/*/*/"+folder+".*/msp/signcerts/*")
	}
}

// joinFromConfigBlock creates a second chain with one peer, which must get block 0 from the old orderers.
func (t *takeover) joinFromConfigBlock(r *run) {
	spec := (&takeover{folder: t.folder, block: "config.block", peers: []string{"guest"}}).spec(r.settings)
	delete(spec, "chaincodes")
	text, err := json.Marshal(object{"spec": spec})
	r.check(errors.Join(err, os.WriteFile(t.folder+"/guest.yaml", text, 0o600)))
	r.must("create", "guest", "-f", t.folder+"/guest.yaml", timeoutFlag())
	r.must("run", "bring-up", "--chain", "guest")
	r.await(func() error {
		fetch := r.cluster.Command(interrupted, binary, "run", "channel-fetch", "main", "block=3", "--chain", "guest")
		fetch.Dir = t.folder
		return execute(fetch).err
	})
	r.must("delete", "guest", "--purge", "-y")
}

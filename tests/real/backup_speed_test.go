package real

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"chain.dev/real/client"
)

// sampleBytes is the size of each of the 20 files that a volume gets.
const sampleBytes = 100_000_000

// writeSample writes data like a ledger's. One half is random, like compressed tables. The other half repeats a certificate
// between hashes, like blocks.
func (r *run) writeSample(path string) {
	file, err := os.Create(path)
	r.check(err)
	defer file.Close()
	random := func(length int) []byte {
		data := make([]byte, length)
		rand.Read(data)
		return data
	}
	certificate := random(400)
	for written := 0; written < sampleBytes; written += 1000 {
		record := random(1000)
		if written < sampleBytes/2 {
			record = fmt.Appendf(nil, "%x%s", certificate, record[:200])
		}
		_, err = file.Write(record)
		r.check(err)
	}
}

// timeBackup compares `backup` and `restore` of a stopped chain with `kubectl exec tar` and `age`.
func timeBackup(r *run) {
	folder, pods := r.t.TempDir(), r.cluster.Pods()
	key, archive := filepath.Join(folder, "key"), filepath.Join(folder, "backup.age")
	r.succeed(execute(exec.Command("age-keygen", "-o", key)))
	recipient, err := exec.Command("age-keygen", "-y", key).Output()
	r.check(err)
	// In a script, `pod COMMAND...` runs a command in a pod of withVolumes.
	onEachNode := func(script string) float64 {
		syscall.Sync()
		start := time.Now()
		for _, node := range r.nodes() {
			const pod = `pod() { kubectl exec -qi -n "$NAMESPACE" "$POD" -- "$@"; }; `
			command := exec.CommandContext(interrupted, "bash", "-euo", "pipefail", "-c", pod+script)
			command.Dir = folder
			command.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "NAMESPACE="+r.cluster.Namespace, "POD="+node, "DATA=/data/ballast")
			r.succeed(execute(command))
		}
		return time.Since(start).Seconds()
	}
	beside := func(peer string, peerSeconds float64, args ...string) {
		seconds, megabytes := r.timeAndMemory(args...)
		work := fmt.Sprintf("`%s` of %d × 2 GB", args[0], len(r.nodes()))
		r.report(measurement{Work: work, Unit: "s", Value: seconds, Peer: peer, PeerValue: peerSeconds})
		r.report(measurement{Work: work + ": memory", Unit: "MB", Value: megabytes, Limit: 200})
	}
	r.writeSample(filepath.Join(folder, "sample"))
	var saving, restoring float64
	r.must("stop", chainName, "--all", "--wait")
	r.withVolumes(pods, func() {
		onEachNode(`pod sh -ec 'mkdir $0; cd $0; cat >1; for n in $(seq 2 20); do cp 1 $n; done; hostname >>1' $DATA <sample`)
		saving = onEachNode(`pod tar cf - -C $DATA . | age -e -i key -o $POD.age; sync $POD.age`)
		onEachNode(`pod sh -c 'md5sum $0/*; rm $0/*' $DATA >$POD.md5`)
		restoring = onEachNode(`age -d -i key $POD.age | pod tar xf - -C $DATA`)
	})
	beside("`tar` and `age`", saving, "backup", chainName, "-o", archive, "-r", string(bytes.TrimSpace(recipient)))
	r.must("delete", chainName, "--purge", "-y", timeoutFlag())
	beside("`tar` and `age`", restoring, "restore", archive, "-i", key)
	r.withVolumes(pods, func() { onEachNode(`pod md5sum -c <$POD.md5`) })
	r.must("start", chainName, "--all", "--wait", timeoutFlag())
}

// timeAndMemory runs kubectl-chain, and returns its duration and peak memory.
func (r *run) timeAndMemory(args ...string) (seconds, megabytes float64) {
	syscall.Sync()
	command, start := r.cluster.Command(interrupted, binary, append(args, "-v=2")...), time.Now()
	r.succeed(execute(command))
	megabytes = float64(command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1e6
	if runtime.GOOS != "darwin" {
		megabytes *= 1024
	}
	return time.Since(start).Seconds(), megabytes
}

// timeMinimalBackup compares a minimal backup of running GoQuorum validators with a full backup.
func timeMinimalBackup(r *run) {
	const ballast = "/etc/quorum/qdata/dd/ballast"
	folder := r.t.TempDir()
	sample, archive := filepath.Join(folder, "sample"), filepath.Join(folder, "backup.age")
	r.writeSample(sample)
	for _, node := range r.nodes() {
		r.must("cp", sample, node+":"+ballast, "--chain", chainName)
		r.kubectl("exec", r.pod(node).Name, "--", "sh", "-ec", `for n in $(seq 2 20); do cp $0 $0$n; done`, ballast)
	}
	var saving, size, restoring, memory [2]float64
	for index, flag := range []string{"--minimal", "--minimal=false"} {
		began := time.Now()
		saving[index], memory[index] = r.timeAndMemory("backup", chainName, flag, "--volumes=stop", "-o", archive, "-r", agePublicKey)
		file, err := os.Stat(archive)
		r.check(err)
		seconds, megabytes := r.timeAndMemory(r.purgeForRestore(archive, began)...)
		size[index], restoring[index], memory[index] = float64(file.Size())/1e6, seconds, max(memory[index], megabytes)
		r.check(os.Remove(archive))
		r.awaitCommit()
		r.verify()
	}
	work := fmt.Sprintf("`backup --minimal` of %d × 2 GB", len(r.nodes()))
	compare := func(suffix, unit string, values [2]float64, limit float64) {
		r.report(measurement{Work: work + suffix, Unit: unit, Value: values[0], Peer: "all nodes", PeerValue: values[1], Limit: limit})
	}
	compare("", "s", saving, 0.3)
	compare(": size", "MB", size, 0.3)
	compare(": `restore` to first transaction", "s", restoring, 1)
	r.report(measurement{Work: work + ": memory, also of `restore`", Unit: "MB", Value: memory[0], Limit: 200})
}

// countStoppedValidators makes a minimal backup of a chain that has a node without a vote.
func countStoppedValidators(r *run) {
	stopped := slices.DeleteFunc(r.replaceWithBackup("--volumes=stop"), func(node string) bool { return slices.Contains(r.others, node) })
	if len(stopped) > 0 {
		r.errorf("the backup stopped the validators %v", stopped)
	}
	r.report(measurement{Work: "`backup --minimal` with a non-validator: stopped", Unit: "validators", Value: float64(len(stopped))})
}

// withVolumes runs work while each stopped node's volume is mounted at /data, in a pod with the node's name.
func (r *run) withVolumes(stopped []client.Pod, work func()) {
	for _, pod := range stopped {
		overrides, err := json.Marshal(object{"spec": object{
			"terminationGracePeriodSeconds": 1,
			"securityContext":               object{"runAsUser": 1000, "runAsGroup": 1000, "fsGroup": 1000},
			"volumes":                       []object{{"name": "data", "persistentVolumeClaim": object{"claimName": pod.Claims[0]}}},
			"containers": []object{{
				"name": "tar", "image": pod.Images[0], "command": []string{"sleep", "86400"},
				"volumeMounts": []object{{"name": "data", "mountPath": "/data"}},
			}},
		}})
		r.check(err)
		r.kubectl("run", pod.Node, "--image", pod.Images[0], "--overrides", string(overrides))
	}
	r.kubectl("wait", "pods", "-l", "run", "--for=condition=Ready", timeoutFlag())
	work()
	r.kubectl("delete", "pods", "-l", "run")
}

package real

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// teamNetwork has a template add-on, and a third-party Rust plugin for its consensus.
func teamNetwork(clientImage string) network {
	team := qbft("goquorum-qbft", "quorum", clientImage, 1, 4).withSecondRound(8 * time.Second)
	team.name = "third-party"
	builtIn := team.spec
	team.spec = func(s settings) object {
		spec := builtIn(s)
		spec["services"].(object)["consensus"].(object)["plugin"] = "team"
		spec["addons"] = []string{"gateway"}
		return spec
	}
	team.prepare = func(r *run) {
		r.becomeNewUser()
		r.installRenamedConsensus()
		r.must("plugin", "install", gatewayFolder, "-y")
	}
	team.scenarios = []scenario{{name: "teammate", steps: handOver}, {name: "addon-job", steps: runAddonJob, initial: &settings{}, seamless: true}}
	return team
}

const gatewayFolder = "../../sample-plugins/gateway"

// becomeNewUser gives all later commands empty folders.
func (r *run) becomeNewUser() {
	for _, name := range []string{"XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME"} {
		r.t.Setenv(name, r.t.TempDir())
	}
}

// installRenamedConsensus installs the component of qbft under a name that no binary has.
func (r *run) installRenamedConsensus() {
	component, err := os.ReadFile("../../target/builtins/qbft.wasm")
	r.check(err)
	renamed := bytes.ReplaceAll(component, []byte(`"name":"qbft"`), []byte(`"name":"team"`))
	if bytes.Equal(renamed, component) {
		r.check(errors.New("the component has no descriptor"))
	}
	path := filepath.Join(r.t.TempDir(), "team.wasm")
	r.check(os.WriteFile(path, renamed, 0o600))
	r.must("plugin", "install", path, "-y")
}

func handOver(r *run) {
	r.startS3()
	key := filepath.Join(r.t.TempDir(), "key.txt")
	r.check(os.WriteFile(key, []byte(agePrivateKey), 0o600))
	began, output := r.runOnSchedule("backup", object{"url": "s3://backups/team", "secret": "s3", "recipients": []string{agePublicKey}})
	backup := regexp.MustCompile(`s3://\S+`).FindString(output)

	r.becomeNewUser()
	r.expectFailure(r.try("stop", "node3"), "the consensus plugin is not accepted", "have not accepted")
	r.must("stop", "node3", "--accept-plugin", "team")
	r.must("start", "node3", "--wait", timeoutFlag())
	r.must("restart", "gateway", timeoutFlag())
	r.must("wait", chainName, timeoutFlag())
	r.must("doctor", chainName)
	r.must("backup", "verify", backup, "-i", key)
	r.awaitCommit()
	r.expectNoFailureSince(began, "before the purge")
	r.must("delete", chainName, "--purge", "-y", timeoutFlag())
	r.awaitStopped(r.nodes()...)
	r.traffic.AllowLoss(began)

	r.becomeNewUser()
	r.must("restore", backup, "-i", key, "--accept-plugin", "team", "--accept-plugin", "gateway", "--wait", timeoutFlag())
	r.awaitCommit()
	r.upgradeGateway()
	r.must("doctor", chainName)
}

// upgradeGateway installs a version with another default, which must reach the pod without a failed transaction.
func (r *run) upgradeGateway() {
	r.installEdited(gatewayFolder, "plugin.yaml", "version: 1.0.0", "version: 1.1.0", "default: 20", "default: 30")
	start := time.Now()
	r.must("apply", chainName, "--accept-plugin", "gateway", "--wait", timeoutFlag())
	r.must("exec", "gateway", "--", "grep", "rate=30r/s", "/etc/gateway/nginx.conf")
	r.expectNoFailureSince(start, "during the upgrade")
}

func (r *run) expectNoFailureSince(start time.Time, when string) {
	if summary := r.traffic.Settle(start, time.Now()); len(summary.Failures) > 0 {
		r.errorf("%d transactions failed %s; the first was %v", len(summary.Failures), when, summary.Failures[0])
	}
}

// installEdited installs a copy of a template plugin, with replacements in one file.
func (r *run) installEdited(source, file string, replacements ...string) {
	folder := r.t.TempDir()
	r.check(os.CopyFS(folder, os.DirFS(source)))
	path := filepath.Join(folder, file)
	text, err := os.ReadFile(path)
	r.check(err)
	r.check(os.WriteFile(path, []byte(strings.NewReplacer(replacements...).Replace(string(text))), 0o600))
	r.must("plugin", "install", folder, "-y")
}

// runAddonJob checks that a Job can read a shared password, that replicas start, and that a purge deletes the add-on's data.
func runAddonJob(r *run) {
	const compare = `grep -qx "requirepass $PASSWORD" /etc/db.conf`
	r.installEdited("../fixtures/addon", "templates/objects.yaml",
		"{{ images.cache }}", "nginx:1.30.8-alpine",
		"- name: cache", `- name: cache`+"\n"+`      command: [sh, -c, "trap exit TERM; sleep 3600 & wait"]`,
		"- name: init", "- name: init\n          command: [sh, -c, '"+compare+"']")
	change := func(flags ...string) {
		r.must(append([]string{"apply", chainName, "--wait", timeoutFlag()}, flags...)...)
	}
	for _, flag := range []string{"--addon=cache", "--addon-option=cache.replicas=2"} {
		change(flag)
		r.kubectl("wait", "job", "-l", "chain.dev/addon=cache", "--for=condition=Complete", timeoutFlag())
	}
	r.kubectl("wait", "deployment/"+chainName+"-cache", "--for=jsonpath={.status.readyReplicas}=2", timeoutFlag())
	r.must("exec", "cache", "--", "sh", "-c", `test -n "$PASSWORD"`)
	r.must("logs", "cache")
	r.must("exec", "cache-db", "--", "touch", "/data/marker")
	change("--remove-addon=cache")
	r.must("delete", chainName, "addon/cache", "--purge", "-y", timeoutFlag())
	change("--addon=cache")
	r.must("exec", "cache-db", "--", "test", "!", "-e", "/data/marker")
	change("--remove-addon=cache")
}

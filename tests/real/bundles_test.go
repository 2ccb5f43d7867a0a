package real

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

func init() {
	registerNetwork(quorumParties("bundles-goquorum", scenario{name: "bundles", create: createParties, steps: checkBundles}))
}

// checkBundles checks the digest, the exported addresses and the shared rules.
func checkBundles(r *run) {
	gamma := r.party("gamma")
	expect := func(o outcome, text string, wanted bool) {
		r.t.Helper()
		r.succeed(o)
		if strings.Contains(o.output, text) != wanted {
			r.errorf("`%s`: expected the presence of %q to be %t", o.command, text, wanted)
		}
	}
	ports := func() string {
		return gamma.stdout("kubectl", "get", "service", chainName+"-node0-outside", "-o", "jsonpath={.spec.ports[*].name} {.spec.ports[*].nodePort}")
	}
	const outdated = "need a new bundle"

	digest := regexp.MustCompile(`bundle digest.*`).FindString(gamma.try("export").output)
	if digest == "" {
		r.errorf("`export` prints no digest")
	}
	expect(r.try("join", "-f", gamma.exportBundle()), digest, true)

	expect(gamma.try("doctor", "--profile=production"), "ClusterIP", false)
	expect(gamma.try("apply", chainName, "--expose-peers-only"), outdated, false)
	exported := ports()
	if !regexp.MustCompile(`^p2p \d+$`).MatchString(exported) {
		r.errorf("gamma publishes %s", exported)
	}
	gamma.expectFailure(gamma.try("apply", chainName, "--expose-type=ClusterIP"), "other parties use the port", "could not connect")
	expect(gamma.try("apply", chainName, "--expose-type=ClusterIP", "--allow-quorum-loss"), outdated, true)
	expect(gamma.try("rollback", chainName, timeoutFlag()), outdated, false)

	archive, passphrase := filepath.Join(r.t.TempDir(), "backup.age"), filepath.Join(r.t.TempDir(), "passphrase")
	r.check(os.WriteFile(passphrase, []byte("correct horse battery staple"), 0o600))
	gamma.must("backup", chainName, "-o", archive, "--passphrase-file", passphrase, timeoutFlag())
	gamma.must("delete", chainName, "--purge", "-y", timeoutFlag())
	expect(gamma.try("restore", archive, "--passphrase-file", passphrase, "--wait", timeoutFlag()), outdated, false)
	if now := ports(); now != exported {
		r.errorf("gamma exported %s, but has %s", exported, now)
	}

	transition := `--client-transitions=[{"block": 1000000, "blockPeriod": 5}]`
	expect(gamma.try("apply", chainName, transition, timeoutFlag()), "changed the shared rules", true)
	expect(r.try("join", "-f", gamma.exportBundle()), "transitions is not set", true)
	r.awaitHealthy()
	expect(r.doctor(), "in the bundle of party `gamma`", true)
}

package real

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"chain.dev/real/client"
)

const olderBesu, newerBesu = "hyperledger/besu:26.8.0", "hyperledger/besu:26.11.2"

var downgradePattern = regexp.MustCompile("kubectl chain (apply [^\n]*--version-compatibility-protection=false[^\n]*)")

func init() {
	register(scenario{name: "one-way-upgrade", steps: upgradeOneWay, initial: &settings{}, create: createOlderBesu}, "besu")
}

func createOlderBesu(r *run) {
	newer := r.spec
	r.spec = func(s settings) object {
		spec := newer(s)
		spec["services"].(object)["client"].(object)["image"] = image(olderBesu)
		return spec
	}
	r.create()
}

// upgradeOneWay covers an upgrade of Besu, whose older versions refuse the data that a newer version has opened.
func upgradeOneWay(r *run) {
	r.discardChainAfterwards()
	if output, warning := r.interruptUpgrade(), "this upgrade cannot be undone"; !strings.Contains(output, warning) {
		r.errorf("the upgrade does not print `%s`: %s", warning, output)
	}
	r.becomeNewUser()
	r.expectFailure(r.try("rollback", chainName, "--force-unlock"), "one node runs the newer Besu", "would not start on")
	r.must("apply", chainName, "--wait", timeoutFlag())
	upgraded := r.awaitImage(image(newerBesu))
	r.awaitCommit()

	rollback := r.try("rollback", chainName, "--wait", timeoutFlag())
	r.expectFailure(rollback, "the newer Besu has opened the data", "would not start on")
	r.awaitCommit()
	for _, old := range upgraded {
		if r.pod(old.Node).UID != old.UID {
			r.errorf("`%s` replaced the pod of %s", rollback.command, old.Node)
		}
	}

	downgrade := finding{Remedy: rollback.output}.commandMatching(downgradePattern)
	if downgrade == nil {
		r.check(fmt.Errorf("expected a hint that runs the older version: %s", rollback))
	}
	r.must(append(downgrade, "--wait", timeoutFlag())...)
	r.awaitImage(image(olderBesu))
}

// interruptUpgrade kills an upgrade as soon as one node runs the newer Besu, and returns its output.
func (r *run) interruptUpgrade() string {
	var output strings.Builder
	upgrade := r.cluster.Command(r.t.Context(), binary, "set", "image", chainName, "client="+image(newerBesu))
	upgrade.Stdout, upgrade.Stderr = &output, &output
	r.check(upgrade.Start())
	r.await(func() error {
		for _, node := range r.nodes() {
			if pod, err := r.cluster.Pod(node); err == nil && pod.Started && slices.Contains(pod.Images, image(newerBesu)) {
				return nil
			}
		}
		return errors.New("no node runs the newer Besu")
	})
	r.expectFailure(r.try("rollback", chainName), "the upgrade is running", "is being changed by")
	r.check(upgrade.Process.Kill())
	if upgrade.Wait() == nil {
		r.errorf("the upgrade ended before it was killed")
	}
	return output.String()
}

// awaitImage waits until each node has a ready pod with the image, and returns these pods.
func (r *run) awaitImage(name string) (pods []client.Pod) {
	r.t.Helper()
	for _, node := range r.nodes() {
		r.await(func() error {
			if pod, err := r.cluster.Pod(node); err != nil || !pod.Ready || !slices.Contains(pod.Images, name) {
				return fmt.Errorf("%s has no ready pod with the image %s", node, name)
			}
			return nil
		})
		pods = append(pods, r.pod(node))
	}
	return pods
}

// discardChainAfterwards gives the next scenario a new chain. Use it if a scenario leaves the chain with other settings.
func (r *run) discardChainAfterwards() { r.t.Cleanup(func() { r.usable = false }) }

package real

import (
	"context"
	"fmt"
	"slices"

	"chain.dev/real/client"
)

// expectReplaced runs a change and checks that each node has a new pod afterwards, with other images if newImages is set.
func (r *run) expectReplaced(newImages bool, change func()) {
	var before []client.Pod
	for _, node := range r.nodes() {
		before = append(before, r.pod(node))
	}
	change()
	for _, old := range before {
		r.awaitNewPod(old)
		if images := r.pod(old.Node).Images; slices.Equal(images, old.Images) == newImages {
			r.errorf("%s had the images %v and now has %v", old.Node, old.Images, images)
		}
	}
}

func restartAll(r *run) {
	r.expectReplaced(false, func() { r.must("restart", chainName, "--all", timeoutFlag()) })
}

func changeImage(r *run) {
	r.expectReplaced(true, func() { r.apply(func(s *settings) { s.secondImage = true }) })
}

// rollBackImage undoes the scenario change-image, which comes right before it unless -run leaves it out.
func rollBackImage(r *run) {
	if !r.settings.secondImage {
		changeImage(r)
	}
	r.expectReplaced(true, func() { r.must("rollback", chainName, "--wait", timeoutFlag()) })
	r.settings.secondImage = false
}

// upgradeChaincode goes to version 2.0 and back.
func upgradeChaincode(r *run) {
	r.expectChaincode(func() { r.apply(func(s *settings) { s.secondChaincode = true }) })
	r.expectChaincode(func() {
		r.must("rollback", chainName, "--wait", timeoutFlag())
		r.settings.secondChaincode = false
	})
}

// expectChaincode runs a change and checks that every peer then runs the version in the settings, without a long pause.
func (r *run) expectChaincode(change func()) {
	r.expectProgress(func() {
		change()
		r.awaitCommit()
	})
	r.expectChaincodeVersion()
}

func (r *run) expectChaincodeVersion() {
	for _, peer := range r.others {
		r.ask(peer, func(ctx context.Context, pod client.Pod) error {
			version, err := r.fabric().Query(ctx, pod, "version")
			if expected := r.settings.chaincodeVersion(); err != nil || version != expected {
				return fmt.Errorf("%s runs chaincode version %q instead of %s: %v", peer, version, expected, err)
			}
			return nil
		})
	}
}

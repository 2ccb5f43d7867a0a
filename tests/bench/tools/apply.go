package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const createChain = "chain create bench --expose-type ClusterIP "

// save writes the objects that a command renders to objects.yaml, for kubectl.
func (b bench) save(line string) {
	check(os.WriteFile(filepath.Join(b.work, "objects.yaml"), []byte(b.output(line+" --dry-run=client -o yaml")), 0o600))
}

// inNewNamespace creates a namespace, and returns the flag that selects it.
func (b bench) inNewNamespace() string {
	name := fmt.Sprint("bench-", strings.Count(b.output("kubectl get namespaces -o name"), "\n"))
	b.run("kubectl create namespace " + name)
	// Create the default ServiceAccount, because the controllers are paused. Without it, the API server
	// waits more than a second in the dry run of a pod.
	b.run("kubectl create serviceaccount default -n " + name)
	return " -n " + name
}

// creating returns a function that runs the command in a new namespace, for inTurn.
func (b bench) creating(line string) func() sample {
	return func() sample { return b.run(line + b.inNewNamespace()) }
}

// besideApply compares creating a chain with `kubectl apply` of the same objects, which are rendered
// in advance.
func (b bench) besideApply(work string, rounds int, line string) figure {
	ours, theirs := inTurn(rounds, b.creating(line), func() sample {
		b.save(line + b.inNewNamespace())
		return b.run("kubectl apply --server-side -f objects.yaml")
	})
	return timed(work, ours, "`apply`", theirs)
}

// addedByLatency measures how much longer a command takes through a slow connection. A ratio to `kubectl apply`
// would rise on a slower computer, because kubectl mostly waits for the network and `create` for the CPU.
func (b bench) addedByLatency(work, line string) figure {
	far, near := inTurn(7, b.delayed().creating(line), b.creating(line))
	return figure{work: work, value: far.ms - near.ms, unit: "ms", limit: 550}
}

func apply(b bench) []figure {
	b = b.withPlane()
	defer b.stopPlane()
	b.restControllers()
	// Seven objects for each node, and eight for the chain.
	const line = createChain + "--nodes 56"
	b.run(line)
	b.save("chain apply bench")
	ours, theirs := inTurn(3, b.running("chain diff bench"), b.running("kubectl diff --server-side --force-conflicts -f objects.yaml"))
	return []figure{
		b.besideApply("`create` of 400 objects", 3, line),
		b.addedByLatency("`create` of 400 objects: time added by 20 ms latency", line),
		timed("`diff` of 400 objects", ours, "`diff`", theirs),
	}
}

// addon measures the isolation checks of an add-on, and storing its build.
func addon(b bench) []figure {
	b = b.withPlane()
	defer b.stopPlane()
	b.restControllers()
	check(os.Symlink(must(filepath.Abs("sample-plugins/gateway")), filepath.Join(b.work, "gateway")))
	const line = createChain + "--stack evm --nodes 50"
	with, without := inTurn(5, b.creating(line+" --addon ./gateway --grant gateway=connect"), b.creating(line))
	return []figure{timed("`create` of 50 Besu nodes with an add-on", with, "no add-on", without)}
}

// create measures creating a chain with running controllers, each time on an empty control plane.
func create(b bench) []figure {
	const work, line = "`create` of 100 GoQuorum nodes", createChain + "--stack quorum --nodes 100"
	onEmptyPlane := func(do func(bench)) {
		admin := b.withPlane()
		defer admin.stopPlane()
		do(admin)
	}
	var ours, theirs sample
	var requests figure
	b.save(line)
	onEmptyPlane(func(admin bench) { theirs = admin.run("kubectl apply --server-side -f objects.yaml") })
	onEmptyPlane(func(admin bench) {
		ours = admin.run(line)
		admin.restControllers()
		requests = admin.requests(work, line+admin.inNewNamespace())
	})
	return []figure{timed(work, ours, "`apply`", theirs), requests}
}

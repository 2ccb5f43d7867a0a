package main

import (
	"fmt"
	"syscall"
)

// scale compares a chain of 1,000 nodes with a chain of 100 nodes.
func scale(b bench) []figure {
	small, figures := b.atSize(100), b.atSize(1000)
	for index := range figures {
		figures[index].peer, figures[index].peerValue, figures[index].limit = "100 nodes", small[index].value, 11
	}
	return figures
}

// atSize measures on an empty control plane. The controllers run only to create the pods.
func (b bench) atSize(nodes int) []figure {
	b = b.withPlane()
	defer b.stopPlane()
	b.restControllers()
	const creating, reading, changing = "`create` of 1,000 nodes", "`status` of 1,000 nodes", "stop one of 1,000 nodes"
	timeOf := func(work string, rounds int, line func() string) figure {
		var samples []sample
		for range rounds {
			samples = append(samples, b.run(line()))
		}
		return figure{work: work, value: median(samples).ms, unit: "ms"}
	}
	create := fmt.Sprint(createChain, "--nodes ", nodes)
	created := timeOf(creating, 1, func() string { return create })
	b.signalControllers(syscall.SIGCONT)
	b.run(waitForPods)
	b.restControllers()
	const status = "chain status bench"
	stopped := 0
	stopNext := func() string { stopped++; return fmt.Sprint("chain stop bench node", stopped) }
	figures := []figure{
		timeOf(reading, 5, func() string { return status }), b.requests(reading, status),
		timeOf(changing, 3, stopNext), b.requests(changing, stopNext()),
	}
	return append(figures, created, b.requests(creating, create+b.inNewNamespace()))
}

// manyChains compares `describe` of 100 chains in one namespace with 10 chains, each on an empty control plane.
func manyChains(b bench) []figure {
	describe := func(chains int) sample {
		b := b.withPlane()
		defer b.stopPlane()
		for index := range chains {
			b.run(fmt.Sprintf("chain create c%d --stack quorum --consensus raft --consensus-fragile --nodes 1", index))
		}
		b.run("chain wait c" + fmt.Sprint(chains-1) + " --for=condition=NodesReady")
		b.restControllers()
		var samples []sample
		for range 5 {
			samples = append(samples, b.run("chain describe"))
		}
		return median(samples)
	}
	row := timed("`describe` of 100 chains", describe(100), "10 chains", describe(10))
	row.limit = 11
	return []figure{row}
}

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

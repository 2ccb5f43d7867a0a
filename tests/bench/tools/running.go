package main

import (
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"time"
)

// waitForPods replaces `--wait`, which fails because the simulated nodes do not respond.
const waitForPods = "chain wait bench --for=condition=NodesReady --timeout 20m"

// status measures commands on a running chain of 100 nodes.
func status(b bench) []figure {
	b = b.withPlane()
	defer b.stopPlane()
	b.run(createChain + "--nodes 100")
	b.run(waitForPods)
	b.restControllers()
	const work, line, pods = "`status` of 100 nodes", "chain status bench", "kubectl get pods,statefulsets"
	besideGet := func(user bench, work string, rounds int, run func() sample) figure {
		ours, theirs := inTurn(rounds, run, user.running(pods))
		return timed(work, ours, "`get`", theirs)
	}
	far := b.delayed()
	figures := []figure{
		besideGet(b, work, 11, b.running(line)),
		besideGet(far, work+", 20 ms latency", 11, far.running(line)),
		b.requests(work, line),
		b.dashboardLoad(),
	}
	figures = append(figures, b.followLogs()...)
	nodes := 100
	oneMore := func() string { nodes++; return fmt.Sprint("chain apply bench --nodes ", nodes) }
	// `apply` patches each running pod, so that the kubelet updates its node list at once.
	adding := b.requests("add a node to 100 nodes", oneMore())
	adding.limit = 100 + 65
	return append(figures, adding,
		besideGet(b, "add a node to 100 nodes", 5, func() sample { return b.run(oneMore()) }))
}

// dashboardLoad measures the CPU time that an open dashboard page adds to the API server, as a share
// of the computer.
func (b bench) dashboardLoad() figure {
	// The dashboard probes a chain of 100 nodes once in this time.
	const period, pause = 6 * time.Minute, 5 * time.Second
	// Real images have `df`. Without it, the probe tries all seven containers of each pod.
	const df = "#!/bin/sh\nshift; echo header; for path; do echo \"disk 1000 10 990 1% $path\"; done\n"
	check(os.MkdirAll(b.inPlane("exec"), 0o700))
	check(os.WriteFile(b.inPlane("exec/df"), []byte(df), 0o700))
	// Wait until the API server is idle.
	time.Sleep(pause)
	idle := 6 * b.serverSeconds(func() { time.Sleep(period / 6) })
	dashboard := b.command("chain dashboard")
	url := strings.TrimSpace(must(started(dashboard).ReadString('\n')))
	defer end(dashboard)
	look := func() {
		answer := must(http.Get(url + "state"))
		check(answer.Body.Close())
		if answer.StatusCode != http.StatusOK {
			panic("the dashboard answers " + answer.Status)
		}
		time.Sleep(pause)
	}
	open := b.serverSeconds(func() {
		for range period / pause {
			look()
		}
	})
	share := 100 * (open - idle) / period.Seconds() / float64(runtime.NumCPU())
	return figure{work: "`dashboard` of 100 nodes: load on the API server", value: share, unit: "%", limit: 1}
}

// followLogs follows 50 pods that write 100,000 lines at once.
func (b bench) followLogs() []figure {
	const pods, each, work = 50, 2000, "`logs -f` of 50 pods, 100,000 lines"
	line := "chain logs -f"
	for pod := range pods {
		line += fmt.Sprint(" node", pod)
	}
	logs := b.command(line)
	out := started(logs)
	defer end(logs)
	defer time.AfterFunc(time.Minute, func() { _ = logs.Process.Kill() }).Stop()
	read := func(lines int) {
		for range lines {
			must(out.ReadString('\n'))
		}
	}
	// Each pod has logged one line at its start.
	read(pods)
	begun := time.Now()
	var text []byte
	for number := range each {
		at := begun.UTC().Add(time.Duration(number)).Format(time.RFC3339Nano)
		text = fmt.Appendf(text, "%s stdout F block %d is committed, hash 0x%064x\n", at, number, number)
	}
	for pod := range pods {
		file := must(os.OpenFile(b.inPlane(fmt.Sprintf("pods/default/bench-%d-0/controller.log", pod)), os.O_APPEND|os.O_WRONLY, 0))
		must(file.Write(text))
		check(file.Close())
	}
	read(pods * each)
	took := time.Since(begun)
	end(logs)
	return []figure{
		{work: work, value: took.Seconds(), unit: "s", limit: 5},
		{work: work + ": memory", value: peakMemory(logs), unit: "MB", limit: 60},
	}
}

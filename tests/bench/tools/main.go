// Command tools is the benchmark behind tests/bench/run; tests/bench/README.md has its
// method. It runs in the root of the checkout.
//
//	tools PROGRAM FOLDER-OF-COMPONENTS [GROUP]...
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// A group is a set of figures that are measured together.
type group struct {
	name    string
	measure func(bench) []figure
}

var groups = []group{
	{"start", start}, {"plugins", plugins}, {"growth", growth}, {"quorum", quorum}, {"fabric", fabric},
	{"templates", templates}, {"addon", addon}, {"folders", folders}, {"apply", apply}, {"create", create}, {"status", status}, {"scale", scale}, {"chains", manyChains},
	{"connect", connect}, {"genesis", largeGenesis}, {"size", size},
	onRealNodes("besu"), onRealNodes("goquorum-qbft"), onRealNodes("fabric-2.5", "node"), onRealNodes("fabric-bft", "node"),
	onRealNodes("backup", "age", "age-keygen"), onRealNodes("backup-minimal"), onRealNodes("backup-member"),
	onRealNodes("old-besu"), onRealNodes("old-goquorum"), onRealNodes("old-fabric", "node", "ledgerutil"), onRealNodes("old-couchdb", "node"),
	onRealNodes("receipt"), onRealNodes("load-evm"), onRealNodes("load-quorum"), onRealNodes("load-fabric", "node"),
}

// attempts is the maximum number of measurements of a group that is worse than the reference. A
// briefly busy computer must not count as a regression.
const attempts = 3

func main() {
	// Every failure ends the run with a panic, so that deferred calls stop the started processes.
	defer func() {
		if fault := recover(); fault != nil {
			fmt.Fprintln(os.Stderr, "bench:", fault)
			os.Exit(1)
		}
	}()
	if len(os.Args) < 3 {
		panic("usage: tools PROGRAM FOLDER-OF-COMPONENTS [GROUP]...")
	}
	table := keptFigures(string(must(os.ReadFile(page))))
	worse := unknownGroups(table)
	wanted := chosen(os.Args[3:])
	fmt.Println(tableHead)
	for _, group := range wanted {
		kept, figures := table[group.name], group.run()
		for attempt := 1; attempt < attempts && slices.ContainsFunc(figures, kept.isWorse); attempt++ {
			for _, figure := range figures {
				if kept.isWorse(figure) {
					fmt.Fprintln(os.Stderr, "bench: measuring again:", kept.complaint(figure))
				}
			}
			figures = bestByName(figures, group.run())
		}
		for _, figure := range figures {
			fmt.Println("|", group.name, figure.row())
			if complaint := kept.complaint(figure); complaint != "" {
				worse = append(worse, complaint)
			}
		}
		worse = append(worse, kept.unmeasured(figures)...)
	}
	for _, complaint := range worse {
		fmt.Fprintln(os.Stderr, "bench:", complaint)
	}
	if len(worse) > 0 {
		os.Exit(1)
	}
}

// unknownGroups returns a complaint for each group of the table that does not exist.
func unknownGroups(table map[string]scores) (complaints []string) {
	for name := range table {
		if !slices.ContainsFunc(groups, func(g group) bool { return g.name == name }) {
			complaints = append(complaints, fmt.Sprintf("%s: unknown group %q", page, name))
		}
	}
	return complaints
}

// chosen returns the groups with these names, or all groups if there are no names.
func chosen(names []string) []group {
	var known []string
	var wanted []group
	for _, group := range groups {
		known = append(known, group.name)
		if len(names) == 0 || slices.Contains(names, group.name) {
			wanted = append(wanted, group)
		}
	}
	if len(wanted) < len(names) {
		panic(fmt.Sprint("the groups are ", known))
	}
	return wanted
}

// run measures the group in a temporary folder, with a kubeconfig that names no cluster.
func (g group) run() []figure {
	work := must(os.MkdirTemp("", "kubectl-chain-bench."))
	defer func() { _ = os.RemoveAll(work) }()
	program, components := must(filepath.Abs(os.Args[1])), must(filepath.Abs(os.Args[2]))
	return g.measure(bench{program: program, components: components, work: work, home: work, kubeconfig: os.DevNull})
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

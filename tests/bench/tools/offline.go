package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// besideVersion measures a command alternately with `kubectl version --client`, the cheapest kubectl
// command.
func (b bench) besideVersion(work string, rounds int, ours func() sample) (figure, sample) {
	version := b.running("kubectl version --client")
	own, other := inTurn(rounds, ours, func() sample { return median([]sample{version(), version(), version()}) })
	return timed(work, own, "`version`", other), own
}

func (b bench) time(work string, rounds int, line string) figure {
	figure, _ := b.besideVersion(work, rounds, b.running(line))
	return figure
}

// render returns the command that renders a whole chain, including its keys, without a cluster.
func render(flags string) string { return "chain create bench --dry-run=client -o yaml " + flags }

func start(b bench) []figure {
	first, _ := b.besideVersion("CITA-Cloud, 4 nodes, empty HOME", 15, func() sample {
		return b.withEmptyHome().run(render("--nodes 4"))
	})
	return []figure{
		b.time("CITA-Cloud, 1 node", 15, render("--nodes 1")),
		b.time("CITA-Cloud, 4 nodes", 15, render("--nodes 4")),
		first,
		b.time("CITA-Cloud 6.7, 4 nodes", 15, render("--release 6.7 --nodes 4")),
	}
}

func growth(b bench) []figure {
	thousand, took := b.besideVersion("CITA-Cloud, 1,000 nodes", 3, b.running(render("--nodes 1000")))
	return []figure{
		b.time("CITA-Cloud, 100 nodes", 7, render("--nodes 100")),
		thousand,
		{work: "CITA-Cloud, 1,000 nodes: memory", value: took.megabytes, unit: "MB", limit: 278},
		b.time("CITA-Cloud 6.7, 1,000 nodes", 3, render("--release 6.7 --nodes 1000")),
	}
}

func quorum(b bench) []figure {
	const goquorum = "--stack quorum --consensus istanbul --privacy tessera --nodes "
	// The first run generates the keys, and later runs reuse them.
	const folder = "chain create bench --output-dir folder " + goquorum + "100"
	b.run(folder)
	return []figure{
		b.time("GoQuorum and Tessera, 4 nodes", 7, render(goquorum+"4")),
		b.time("GoQuorum and Tessera, 100 nodes", 3, render(goquorum+"100")),
		b.time("GoQuorum and Tessera, 100 nodes, existing output folder", 5, folder),
		b.time("Besu, 100 nodes", 7, render("--stack evm --nodes 100")),
	}
}

func fabric(b bench) []figure {
	const stack = "--stack fabric --channel mychannel "
	return []figure{
		b.time("Fabric, 2 × 2 peers, 3 orderers", 7, render(stack+"--orgs 2 --peers 2 --orderers 3")),
		b.time("Fabric, 20 × 10 peers, 5 orderers", 5, render(stack+"--orgs 20 --peers 10 --orderers 5")),
	}
}

func plugins(b bench) []figure {
	// Append an empty custom section `x`, so that the build differs from the built-in plugin.
	component := append(must(os.ReadFile(filepath.Join(b.components, "kms_sm.wasm"))), 0, 2, 1, 'x')
	check(os.WriteFile(filepath.Join(b.work, "kms_sm.wasm"), component, 0o600))
	var user bench
	install, _ := b.besideVersion("`plugin install` of `kms_sm`", 3, func() sample {
		user = b.withEmptyHome()
		return user.run("chain plugin install ./kms_sm.wasm -y")
	})
	installed, builtIn := inTurn(21, user.running(render("--nodes 4")), b.running(render("--nodes 4")))
	b.listHundredPlugins()
	return []figure{
		install,
		timed("CITA-Cloud, 4 nodes, installed `kms_sm`", installed, "built in", builtIn),
		b.time("`plugin list`, 100 plugins installed", 15, "chain plugin list"),
		b.time("`create --help`, 100 plugins installed", 15, "chain create --help"),
	}
}

// templates compares the template sample with the built-in plugin for the same role, which is written in Rust.
func templates(b bench) []figure {
	const chain = "--release 6.7 --nodes 100"
	folder := must(filepath.Abs("sample-plugins/storage_custom"))
	check(os.Symlink(folder, filepath.Join(b.work, "storage_custom")))
	build := b.run("chain plugin build ./storage_custom")
	template, rust := inTurn(7, b.running(render(chain+" --storage ./storage_custom.wasm")), b.running(render(chain)))
	hundred := timed("CITA-Cloud 6.7, 100 nodes, template plugin", template, "Rust plugin", rust)
	hundred.limit = 2
	return []figure{
		{work: "`plugin build` of a template plugin", value: build.ms, unit: "ms", limit: 1000},
		hundred,
	}
}

// listHundredPlugins writes an index of 100 installed plugins, each with a descriptor as large as a
// built-in plugin's. It writes no components, because the plugins are never called.
func (b bench) listHundredPlugins() {
	about := b.output("chain plugin info kms_sm -o json")
	var entries []string
	for number := range 100 {
		descriptor := strings.ReplaceAll(about, `"name": "kms_sm"`, fmt.Sprintf(`"name": "kms_%d"`, number))
		entries = append(entries, fmt.Sprintf(`{"digest":"sha256:%064d","contract":[1,0,0],"descriptor":%s}`, number, descriptor))
	}
	folder := filepath.Join(b.home, ".local/share/kubectl-chain/plugins")
	check(os.MkdirAll(folder, 0o700))
	check(os.WriteFile(filepath.Join(folder, "index.json"), []byte(`{"format":1,"plugins":[`+strings.Join(entries, ",")+`]}`), 0o600))
	if !strings.Contains(b.output("chain plugin list"), "kms_99") {
		panic("the hundred plugins are not listed")
	}
}

func size(b bench) []figure {
	return []figure{{work: "binary size", value: float64(must(os.Stat(b.program)).Size()) / 1e6, unit: "MB"}}
}

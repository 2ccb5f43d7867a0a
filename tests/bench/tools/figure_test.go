package main

import "testing"

func TestAFigureIsHeldAgainstTheRowThatWasPrintedForIt(t *testing.T) {
	render := func(ours, theirs float64) figure {
		return timed("render", sample{ms: ours}, "peer", sample{ms: theirs})
	}
	memory := func(value float64) figure { return figure{work: "memory", value: value, unit: "MB"} }
	kept := keptFigures(tableHead + "\n" + render(10, 40).row() + "\n" + memory(200).row())
	for figure, want := range map[figure]string{
		render(11.4, 40):                   "",
		render(20, 80):                     "",
		render(12, 40):                     "render: 0.3, where 0.287 is allowed",
		memory(229):                        "",
		memory(231):                        "memory: 231, where 230 is allowed",
		{work: "load", value: 2, limit: 1}: "load: 2, where 1 is allowed",
		{work: "other", value: 1}:          "other: docs/reference/performance.md has no such row",
	} {
		if got := kept.complaint(figure); got != want {
			t.Errorf("%s: %q, not %q", figure.row(), got, want)
		}
	}
}

func TestARowWithoutItsPeerIsSkipped(t *testing.T) {
	if missing := notInstalled("go"); missing != "" {
		t.Fatal(missing)
	}
	row := skipped("render", notInstalled("go", "no-such-peer"))
	if got, want := row.row(), "| render | skipped | `no-such-peer` is not installed |  |"; got != want {
		t.Errorf("%q, not %q", got, want)
	}
	for _, kept := range []scores{{}, {"render": 0.5}} {
		if kept.isWorse(row) || kept.complaint(row) != "" {
			t.Errorf("a skipped row fails the run: %q", kept.complaint(row))
		}
	}
}

func TestThroughputMustReachItsMinimum(t *testing.T) {
	rows := measurements(`measurement: {"Work": "rate", "Value": 80, "Peer": "direct", "PeerValue": 100, "Least": 0.9}
measurement: {"Work": "rate", "Value": 200, "Peer": "direct", "PeerValue": 100, "Least": 0.9}
measurement: {"Work": "rate", "Value": 200, "Unchecked": true}`)
	kept := scores{"rate": 1}
	for index, want := range []string{"rate: 0.8, where at least 0.9 is required", "", ""} {
		if got := kept.complaint(rows[index]); got != want {
			t.Errorf("%s: %q, not %q", rows[index].row(), got, want)
		}
	}
	if !rows[1].isBetterThan(rows[0]) || rows[0].isBetterThan(rows[1]) {
		t.Error("another attempt must keep the higher throughput")
	}
}

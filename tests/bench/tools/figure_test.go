package main

import (
	"os"
	"slices"
	"testing"
)

func TestAFigureIsHeldAgainstTheRowThatWasPrintedForIt(t *testing.T) {
	render := func(ours, theirs float64) figure {
		return timed("render", sample{ms: ours}, "peer", sample{ms: theirs})
	}
	memory := func(value float64) figure { return figure{work: "memory", value: value, unit: "MB"} }
	kept := keptFigures(tableHead + "\n| start " + render(10, 40).row() + "\n| start " + memory(200).row() +
		"\n| start | load | not measured | | |\n| size | other | 1 MB | | |")["start"]
	for figure, want := range map[figure]string{
		render(11.4, 40):                   "",
		render(20, 80):                     "",
		render(12, 40):                     "render: 0.3, where 0.287 is allowed",
		memory(229):                        "",
		memory(231):                        "memory: 231, where 230 is allowed",
		{work: "load", value: 2, limit: 1}: "load: 2, where 1 is allowed",
		{work: "other", value: 1}:          "other: tests/bench/README.md has no such row",
		{work: "new", value: 1, limit: 2}:  "new: tests/bench/README.md has no such row",
	} {
		if got := kept.complaint(figure); got != want {
			t.Errorf("%s: %q, not %q", figure.row(), got, want)
		}
	}
}

func TestAttemptsAreMatchedByName(t *testing.T) {
	got := bestByName([]figure{{work: "a", value: 5}, {work: "b", value: 2}},
		[]figure{{work: "b", value: 1}, {work: "c", value: 1}, {work: "a", value: 6}})
	if !slices.Equal(got, []figure{{work: "a", value: 5}, {work: "b", value: 1}, {work: "c", value: 1}}) {
		t.Error(got)
	}
}

func TestAnUnmeasuredRowFailsUnlessItWasSkipped(t *testing.T) {
	for row, want := range map[figure]int{{work: "a"}: 0, {work: "b"}: 1, skipped("a", "no tool"): 0, skipped(allRows, "no cluster"): 0} {
		if got := (scores{"a": 1}).unmeasured([]figure{row}); len(got) != want {
			t.Errorf("%s: %q", row.row(), got)
		}
	}
}

func TestTheTableHasEveryGroupAndNoOther(t *testing.T) {
	table := keptFigures(string(must(os.ReadFile("../../../" + page))))
	if unknown := unknownGroups(table); len(unknown) > 0 || len(table) != len(groups) {
		t.Errorf("the table has %d groups, not %d: %q", len(table), len(groups), unknown)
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

func TestCPUTimeIsCheckedAndThroughputIsOnlyShown(t *testing.T) {
	rows := measurements(`measurement: {"Work": "cost", "Unit": "ms", "Value": 11, "Note": "90 tx/s", "Peer": "reference", "PeerValue": 10, "Limit": 1.05}`)
	if got, want := rows[0].row(), "| cost | 11 ms (90 tx/s) | reference: 10 ms | 1.1 |"; got != want {
		t.Errorf("%q, not %q", got, want)
	}
	if got, want := (scores{"cost": 1}).complaint(rows[0]), "cost: 1.1, where 1.05 is allowed"; got != want {
		t.Errorf("%q, not %q", got, want)
	}
}

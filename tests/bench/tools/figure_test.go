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

package main

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// page holds the reference figures.
const page = "tests/bench/README.md"

const tableHead = "| Group | Benchmark | Result | Baseline | Ratio |\n| --- | --- | --- | --- | --- |"

// A figure may be this much worse than on the page.
const tolerance = 1.15

// A figure is one row of the table. Less is better.
type figure struct {
	work  string
	value float64
	unit  string
	// What was measured in turn with it, in the same unit; "" for a figure that
	// is the same on every machine.
	peer      string
	peerValue float64
	// Of a figure that varies too much for the tolerance: the most that is allowed.
	limit float64
	// These follow the two values in the table, and are not checked.
	note, peerNote string
	// What the row needs and this computer lacks. Such a row is not measured, and does not fail the run.
	missing string
}

// allRows names the only row of a skipped group.
const allRows = "all rows"

// skipped is a row that cannot be measured, for example because "`age` is not installed".
func skipped(work, missing string) figure { return figure{work: work, missing: missing} }

// notInstalled names the first of the programs that is not on PATH, as a reason for skipped. It returns "" if all are.
func notInstalled(programs ...string) string {
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Sprintf("`%s` is not installed", program)
		}
	}
	return ""
}

func timed(work string, ours sample, peer string, theirs sample) figure {
	return figure{work: work, value: ours.ms, unit: "ms", peer: peer, peerValue: theirs.ms}
}

// score is what is held against the page.
func (f figure) score() float64 {
	if f.peer != "" {
		return f.value / f.peerValue
	}
	return f.value
}

func indexOf(figures []figure, work string) int {
	return slices.IndexFunc(figures, func(f figure) bool { return f.work == work })
}

// bestByName merges another attempt into figures, and keeps the better result of each row.
func bestByName(figures, attempt []figure) []figure {
	for _, again := range attempt {
		if index := indexOf(figures, again.work); index < 0 {
			figures = append(figures, again)
		} else if again.missing == "" && again.score() < figures[index].score() {
			figures[index] = again
		}
	}
	return figures
}

func (f figure) row() string {
	if f.missing != "" {
		return fmt.Sprintf("| %s | skipped | %s |  |", f.work, f.missing)
	}
	beside, ratio := "", ""
	if f.peer != "" {
		beside, ratio = f.peer+": "+f.cell(f.peerValue, f.peerNote), rounded(f.score())
	} else if f.limit > 0 {
		beside = fmt.Sprintf("at most %s %s", rounded(f.limit), f.unit)
	}
	return fmt.Sprintf("| %s | %s | %s | %s |", f.work, f.cell(f.value, f.note), beside, ratio)
}

func (f figure) cell(value float64, note string) string {
	if note != "" {
		note = " (" + note + ")"
	}
	return rounded(value) + " " + f.unit + note
}

// rounded has three digits, or all before the point.
func rounded(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}

// scores by the name of their work.
type scores map[string]float64

// keptFigures returns the scores of each group in the table. A row without a number has the score 0.
func keptFigures(text string) map[string]scores {
	table := map[string]scores{}
	_, rows, _ := strings.Cut(text, tableHead+"\n")
	for line := range strings.Lines(rows) {
		cells := strings.Split(line, "|")
		if len(cells) != 7 {
			break
		}
		group, work := strings.TrimSpace(cells[1]), strings.TrimSpace(cells[2])
		if table[group] == nil {
			table[group] = scores{}
		}
		// The score is the ratio, or else the result.
		number, _, _ := strings.Cut(strings.TrimSpace(cells[5]+" "+cells[3]), " ")
		table[group][work], _ = strconv.ParseFloat(number, 64)
	}
	return table
}

// unmeasured returns a complaint for each row that its group neither measured nor skipped.
func (kept scores) unmeasured(figures []figure) (complaints []string) {
	for _, work := range slices.Sorted(maps.Keys(kept)) {
		if indexOf(figures, work) < 0 && indexOf(figures, allRows) < 0 {
			complaints = append(complaints, fmt.Sprintf("%s: this row of %s was not measured", work, page))
		}
	}
	return complaints
}

// most returns the highest allowed score, and whether the table has the row.
func (kept scores) most(f figure) (float64, bool) {
	score, known := kept[f.work]
	if f.limit > 0 {
		return f.limit, known
	}
	return score * tolerance, known
}

func (kept scores) isWorse(f figure) bool {
	most, known := kept.most(f)
	return known && f.score() > most
}

// complaint says why a figure fails the run; "" if it does not.
func (kept scores) complaint(f figure) string {
	most, known := kept.most(f)
	switch {
	case f.missing != "":
		return ""
	case !known:
		return fmt.Sprintf("%s: %s has no such row", f.work, page)
	case kept.isWorse(f):
		return fmt.Sprintf("%s: %s, where %s is allowed", f.work, rounded(f.score()), rounded(most))
	}
	return ""
}

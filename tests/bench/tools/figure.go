package main

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// page is the file with the reference figures.
const page = "tests/bench/README.md"

const tableHead = "| Group | Benchmark | Result | Baseline | Ratio |\n| --- | --- | --- | --- | --- |"

// tolerance is the factor by which a figure may be worse than the reference.
const tolerance = 1.15

// A figure is one row of the table. Less is better.
type figure struct {
	work  string
	value float64
	unit  string
	// peer names the baseline that was measured alternately with this figure, in the same unit. It is ""
	// for a figure that is the same on every computer.
	peer      string
	peerValue float64
	// limit is the highest allowed score of a figure that varies too much for the tolerance.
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

// score returns the number that is compared with the reference.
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

// rounded formats a value with three significant digits, or as an integer from 100 upward.
func rounded(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}

// scores maps the name of each benchmark to its score.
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

// complaint returns why a figure fails the run, or "" if it passes.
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

package main

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

// page holds the reference figures.
const page = "docs/reference/performance.md"

const tableHead = "| Benchmark | Result | Baseline | Ratio |\n| --- | --- | --- | --- |"

// A figure may be this much worse than on the page.
const tolerance = 1.15

// A figure is one row of the table. Less is better, unless least is set.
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
	// least is the lowest allowed score of a figure for which more is better.
	least float64
	// An unchecked figure depends on the computer, so it never fails the run.
	unchecked bool
	// What the row needs and this computer lacks. Such a row is not measured, and does not fail the run.
	missing string
}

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

func (f figure) isBetterThan(other figure) bool {
	if f.least > 0 {
		return f.score() > other.score()
	}
	return !f.unchecked && f.score() < other.score()
}

func (f figure) row() string {
	if f.missing != "" {
		return fmt.Sprintf("| %s | skipped | %s |  |", f.work, f.missing)
	}
	beside, ratio := "", ""
	if f.peer != "" {
		beside, ratio = fmt.Sprintf("%s: %s %s", f.peer, rounded(f.peerValue), f.unit), rounded(f.score())
	} else if f.limit > 0 {
		beside = fmt.Sprintf("at most %s %s", rounded(f.limit), f.unit)
	}
	return fmt.Sprintf("| %s | %s %s | %s | %s |", f.work, rounded(f.value), f.unit, beside, ratio)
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

func keptFigures(text string) scores {
	kept := scores{}
	for _, line := range strings.Split(text, "\n") {
		cells := strings.Split(line, "|")
		if len(cells) != 6 {
			continue
		}
		// The ratio, or where there is none what was measured.
		if words := strings.Fields(cells[4] + cells[2]); len(words) > 0 {
			if score, err := strconv.ParseFloat(words[0], 64); err == nil {
				kept[strings.TrimSpace(cells[1])] = score
			}
		}
	}
	return kept
}

// most that is allowed, if anything says so.
func (kept scores) most(f figure) (float64, bool) {
	if f.limit > 0 {
		return f.limit, true
	}
	score, known := kept[f.work]
	return score * tolerance, known
}

func (kept scores) isWorse(f figure) bool {
	if f.least > 0 {
		return f.score() < f.least
	}
	most, known := kept.most(f)
	return known && !f.unchecked && f.score() > most
}

// complaint says why a figure fails the run; "" if it does not.
func (kept scores) complaint(f figure) string {
	most, known := kept.most(f)
	switch {
	case f.missing != "":
		return ""
	case !known:
		return fmt.Sprintf("%s: %s has no such row", f.work, page)
	case kept.isWorse(f) && f.least > 0:
		return fmt.Sprintf("%s: %s, where at least %s is required", f.work, rounded(f.score()), rounded(f.least))
	case kept.isWorse(f):
		return fmt.Sprintf("%s: %s, where %s is allowed", f.work, rounded(f.score()), rounded(most))
	}
	return ""
}

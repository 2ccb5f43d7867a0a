package client

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// Period is the time between two instants.
type Period struct{ From, To time.Time }

const (
	// A request that takes this long waits for a block or a leader.
	blockWait = 500 * time.Millisecond
	// Two pauses belong to the same polling loop if they start within this time.
	loopGap = 1500 * time.Millisecond
)

var (
	stepStart = regexp.MustCompile(`^((\S+) step \d+): (\w+) on (\S+)`)
	stepEnd   = regexp.MustCompile(`^(\S+ step \d+) .* in (\S+)`)
)

// OwnTime returns the part of a command's run time that neither pods nor the consensus explain. A pod was not ready during each
// of podWaits, and log is the command's output with -v=2.
//
// The last pause of each polling loop counts in full, because the node may have been ready at its start. For `create`, all time
// until the objects are applied counts too.
func OwnTime(whole Period, podWaits []Period, log string) time.Duration {
	waits, covered := slices.Clone(podWaits), whole.From
	kinds, pauses := map[string]string{}, map[string]time.Time{}
	var healthChecks []time.Time
	for line := range strings.Lines(log) {
		stamp, text, _ := strings.Cut(line, " step: ")
		now, err := time.Parse(time.RFC3339, stamp)
		if err != nil {
			continue
		}
		if step := stepStart.FindStringSubmatch(text); step != nil {
			if kinds[step[1]] = step[3]; step[3] == "sleep" {
				loop := step[2] + " " + step[4]
				if now.Sub(pauses[loop]) < loopGap {
					waits = append(waits, Period{pauses[loop], now})
				}
				pauses[loop] = now
			}
		} else if step := stepEnd.FindStringSubmatch(text); step != nil && kinds[step[1]] == "http" {
			if length, _ := time.ParseDuration(step[2]); length >= blockWait {
				waits = append(waits, Period{now.Add(-length), now})
			}
		} else if strings.HasPrefix(text, "running operation health ") {
			healthChecks = append(healthChecks, now)
		} else if strings.HasPrefix(text, "waiting for the nodes") && strings.Contains(log, " step: running create ") {
			covered = now
		}
	}
	if count := len(healthChecks); count > 2 {
		waits = append(waits, Period{healthChecks[0], healthChecks[count-2]})
	}
	slices.SortFunc(waits, func(a, b Period) int { return a.From.Compare(b.From) })
	own := whole.To.Sub(whole.From)
	for _, wait := range waits {
		if wait.To.After(covered) {
			own -= min(wait.To.Sub(wait.From), wait.To.Sub(covered))
			covered = wait.To
		}
	}
	return own
}

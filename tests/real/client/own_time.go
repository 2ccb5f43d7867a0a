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
//
// responses is the part of own in which the command waits for a node to respond, or for the API server to store a new chain.
func OwnTime(whole Period, podWaits []Period, log string) (own, responses time.Duration) {
	waits, storing, applied := slices.Clone(podWaits), whole.From, whole.From
	isCreate := strings.Contains(log, " step: running create ")
	var requests []Period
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
			} else {
				requests = append(requests, Period{now.Add(-length), now})
			}
		} else if strings.HasPrefix(text, "running operation health ") {
			healthChecks = append(healthChecks, now)
		} else if isCreate && strings.HasPrefix(text, "storing the state") {
			storing = now
		} else if isCreate && strings.HasPrefix(text, "waiting for the nodes") {
			applied = now
		}
	}
	if count := len(healthChecks); count > 2 {
		waits = append(waits, Period{healthChecks[0], healthChecks[count-2]})
	}
	waited := coveredAfter(applied, waits)
	return whole.To.Sub(whole.From) - waited, applied.Sub(storing) + coveredAfter(applied, slices.Concat(waits, requests)) - waited
}

// coveredAfter returns the time after start that lies in at least one of the periods. It sorts them.
func coveredAfter(start time.Time, periods []Period) (total time.Duration) {
	slices.SortFunc(periods, func(a, b Period) int { return a.From.Compare(b.From) })
	for _, period := range periods {
		if period.To.After(start) {
			total += min(period.To.Sub(period.From), period.To.Sub(start))
			start = period.To
		}
	}
	return total
}

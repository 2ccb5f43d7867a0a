package client

import (
	"testing"
	"time"
)

func TestOwnTimeCountsApplyingShortRequestsAndTheLastPause(t *testing.T) {
	at := func(second int) time.Time { return time.Date(2026, 1, 1, 0, 0, second, 0, time.UTC) }
	const log = `2026-01-01T00:00:00.000Z step: running create with version 0.1.0
2026-01-01T00:00:01.500Z step: storing the state and keys
2026-01-01T00:00:02.000Z step: waiting for the nodes to become ready
2026-01-01T00:00:05.000Z step: up step 1: sleep on chain
2026-01-01T00:00:06.000Z step: up step 2: sleep on chain
2026-01-01T00:00:07.000Z step: up step 2 returned 0 in 1.0s
2026-01-01T00:00:07.000Z step: up step 3: http on node/a
2026-01-01T00:00:09.000Z step: up step 3 returned 200 in 2.0s
2026-01-01T00:00:09.000Z step: up step 4: http on node/a
2026-01-01T00:00:09.100Z step: up step 4 returned 200 in 100.0ms
`
	own, responses := OwnTime(Period{at(0), at(10)}, []Period{{at(1), at(4)}, {at(3), at(5)}}, log)
	if own != 4*time.Second || responses != 600*time.Millisecond {
		t.Errorf("own time is %s, with %s for responses", own, responses)
	}
}

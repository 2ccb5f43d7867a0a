package client

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestDisruptionsRemainAfterAPodRecovers(t *testing.T) {
	cluster := &Cluster{pods: map[string]Pod{}}
	for index, step := range []struct {
		ready                           string
		restarts, sidecarRestarts, want int
	}{{"False", 0, 0, 0}, {"True", 0, 0, 0}, {"False", 0, 0, 1}, {"True", 0, 0, 1}, {"True", 1, 0, 2}, {"True", 1, 1, 3}} {
		var event podEvent
		status := fmt.Appendf(nil, `{"conditions": [{"type": "Ready", "status": %q}], "containerStatuses": [{"restartCount": %d}],
			"initContainerStatuses": [{"restartCount": %d}]}`, step.ready, step.restarts, step.sidecarRestarts)
		if err := json.Unmarshal(status, &event.Object.Status); err != nil {
			t.Fatal(err)
		}
		cluster.record(event)
		if got := cluster.Pods()[0].Disruptions; got != step.want {
			t.Errorf("step %d: got %d disruptions; want %d", index, got, step.want)
		}
	}
}

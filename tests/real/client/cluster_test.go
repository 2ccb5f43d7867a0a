package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"testing"
	"time"
)

func TestCommandsDoNotInheritTheSeed(t *testing.T) {
	t.Setenv("CHAIN_TEST_SEED", "7")
	output, err := (&Cluster{}).Command(t.Context(), "sh", "-c", `printf %s "$CHAIN_TEST_SEED"`).Output()
	if err != nil || len(output) > 0 {
		t.Errorf("got seed %q and error %v; want neither", output, err)
	}
}

func TestCountingVotersReplacesAHungPortForward(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	pod, stopped := Pod{UID: "node0"}, false
	hung := &forward{listening: make(chan struct{}), address: silent.Addr().String(), stop: func() { stopped = true }}
	close(hung.listening)
	ledger := &evm{cluster: &Cluster{pods: map[string]Pod{pod.UID: pod}, forwards: map[string]*forward{pod.UID: hung}}}
	for _, want := range []bool{false, true} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		_, err := ledger.Voters(ctx, pod)
		cancel()
		if err == nil || stopped != want {
			t.Fatalf("got error %v and stopped=%t; want an error and stopped=%t", err, stopped, want)
		}
		hung.failingSince = hung.failingSince.Add(-time.Minute)
	}
}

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

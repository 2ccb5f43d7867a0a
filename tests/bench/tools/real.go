package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// onRealNodes runs one subtest of TestSpeed in tests/real, on the cluster of CHAIN_TEST_KUBECONFIG.
func onRealNodes(subtest string, programs ...string) group {
	name := "real-" + subtest
	return group{name, func(b bench) []figure {
		missing := notInstalled(programs...)
		if os.Getenv("CHAIN_TEST_KUBECONFIG") == "" {
			missing = cmp.Or(missing, "`CHAIN_TEST_KUBECONFIG` is not set")
		}
		if missing != "" {
			return []figure{skipped(allRows, missing)}
		}
		cmd := exec.Command("go", "-C", "tests/real", "test", "-vet=off", "-v", "-timeout=0", "-run", "TestSpeed/^"+subtest+"$")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "CHAIN_TEST_BINARY="+b.program)
		output, err := cmd.CombinedOutput()
		figures := measurements(string(output))
		if err != nil || len(figures) == 0 {
			panic(fmt.Sprintf("%s failed: %v\n%s", name, err, output))
		}
		return figures
	}}
}

func measurements(output string) (figures []figure) {
	for line := range strings.Lines(output) {
		if text, found := strings.CutPrefix(line, "measurement: "); found {
			var m struct {
				Work, Unit, Peer, Note, PeerNote string
				Value, PeerValue, Limit          float64
			}
			check(json.Unmarshal([]byte(text), &m))
			figures = append(figures, figure{
				work: m.Work, unit: m.Unit, value: m.Value, peer: m.Peer, peerValue: m.PeerValue,
				limit: m.Limit, note: m.Note, peerNote: m.PeerNote,
			})
		}
	}
	return figures
}

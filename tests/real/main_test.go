// Package real tests kubectl-chain with real blockchain nodes while a client sends transactions. See docs/contributing/testing.md.
package real

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"chain.dev/real/client"
)

var (
	kubeconfig = os.Getenv("CHAIN_TEST_KUBECONFIG")
	binary     = os.Getenv("CHAIN_TEST_BINARY")
	prefix     = cmp.Or(os.Getenv("CHAIN_TEST_NAMESPACE_PREFIX"), "real")
	logFolder  = os.Getenv("CHAIN_TEST_LOGS")
	keepFailed = os.Getenv("CHAIN_TEST_KEEP") != ""
	// timeout limits each wait for a pod, a hook or a node that catches up.
	timeout = 3 * time.Minute

	// interrupted ends on SIGINT and SIGTERM, so that the suite can still remove its network.
	interrupted context.Context
	results     []result
)

type result struct {
	network, scenario string
	duration          time.Duration
	traffic           client.Summary
	problems          []string
}

func TestMain(m *testing.M) {
	log.SetFlags(log.Ltime)
	log.SetOutput(os.Stdout)
	// With -short, only the tests that need no cluster run.
	if flag.Parse(); testing.Short() && flag.Set("test.run", "^TestUnit") == nil {
		os.Exit(m.Run())
	}
	if kubeconfig == "" || binary == "" {
		log.Fatal("set CHAIN_TEST_KUBECONFIG to a cluster with real nodes, and CHAIN_TEST_BINARY to kubectl-chain")
	}
	for name, value := range map[string]*time.Duration{"CHAIN_TEST_TIMEOUT": &timeout, "CHAIN_TEST_INTERVAL": &client.SendInterval} {
		if text := os.Getenv(name); text != "" {
			var err error
			if *value, err = time.ParseDuration(text); err != nil || *value <= 0 {
				log.Fatalf("%s: expected a positive duration such as 2s, not %q", name, text)
			}
		}
	}
	interrupted, _ = signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := m.Run()
	if len(results) == 0 {
		log.Fatal("no scenario matches -run")
	}
	printResults()
	os.Exit(code)
}

// TestReal runs the scenarios of each network in order. They share one chain, unless a scenario leaves it broken.
func TestReal(t *testing.T) {
	for _, network := range allNetworks() {
		t.Run(network.name, func(t *testing.T) {
			var current *chain
			defer func() { current.remove() }()
			for _, scenario := range network.scenarios {
				if interrupted.Err() != nil {
					t.Fatal("interrupted")
				}
				passed := t.Run(scenario.name, func(t *testing.T) {
					if current == nil || !current.usable || scenario.initial != nil {
						current.remove()
						current = newChain(network)
					}
					(&run{chain: current, t: t}).execute(scenario)
				})
				if !passed && keepFailed {
					log.Printf("keeping namespace %s", current.cluster.Namespace)
					current.disconnect()
					current = nil
					return
				}
			}
		})
	}
}

// image applies CHAIN_TEST_IMAGES, a comma-separated list of NAME=REPLACEMENT.
func image(name string) string {
	for entry := range strings.SplitSeq(os.Getenv("CHAIN_TEST_IMAGES"), ",") {
		if replacement, ok := strings.CutPrefix(entry, name+"="); ok {
			return replacement
		}
	}
	return name
}

func printResults() {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nNETWORK\tSCENARIO\tRESULT\tTIME\tSENT\tRETRIED\tFAILED\tLONGEST PAUSE")
	failed := 0
	for _, r := range results {
		verdict := "pass"
		if len(r.problems) > 0 {
			verdict = "FAIL"
			failed++
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%.0fs\t%d\t%d\t%d\t%.1fs\n", r.network, r.scenario, verdict, r.duration.Seconds(),
			r.traffic.Sent, r.traffic.Retried, len(r.traffic.Failures), r.traffic.LongestPause.Seconds())
	}
	table.Flush()
	fmt.Println()
	for _, r := range results {
		for _, problem := range r.problems {
			fmt.Printf("%s/%s: %.400s\n", r.network, r.scenario, strings.Join(strings.Fields(problem), " "))
		}
	}
	fmt.Printf("%d passed, %d failed\n", len(results)-failed, failed)
}

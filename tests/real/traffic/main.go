// Command traffic runs the suite's client against an existing chain, to reproduce a problem by hand.
//
// It prints a line every five seconds. When the duration ends, or on SIGINT or SIGTERM, it verifies the nodes and exits.
// With -burst, it sends as fast as a Service accepts, and prints the throughput and the latency.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"chain.dev/real/client"
)

var errNoPods = errors.New("the chain has no pods")

func main() {
	protocol := flag.String("protocol", "", "besu, goquorum-qbft, goquorum-raft, fabric or cita")
	namespace := flag.String("n", "", "namespace of the chain")
	chain := flag.String("chain", "", "name of the chain")
	duration := flag.Duration("duration", 10*time.Minute, "how long to send transactions")
	service := flag.String("burst", "", "send a burst to this `SERVICE:PORT`; requires a route to ClusterIPs")
	senders := flag.Int("senders", 50, "number of senders in a burst")
	pending := flag.Int("pending", 1000, "maximum number of uncommitted transactions in a burst")
	rate := flag.Int("rate", 0, "maximum number of transactions per second in a burst; 0 means no limit")
	flag.Parse()
	kubeconfig := os.Getenv("CHAIN_TEST_KUBECONFIG")
	if kubeconfig == "" || *protocol == "" || *namespace == "" || *chain == "" {
		log.Fatal("set CHAIN_TEST_KUBECONFIG, -protocol, -n and -chain")
	}
	ctx, cancel := context.WithCancel(context.Background())
	cluster := client.Watch(ctx, kubeconfig, *namespace, *chain)
	ledger, err := client.Open(cluster, *protocol)
	if err == nil {
		err = awaitPods(cluster, ledger)
	}
	if err == nil && *service != "" {
		err = runBurst(cluster, ledger, *service, client.Burst{Senders: *senders, Pending: *pending, Duration: *duration, Rate: *rate})
	} else if err == nil {
		err = run(cluster, ledger, *duration)
	}
	cancel()
	cluster.Wait()
	if err != nil {
		log.Fatal(err)
	}
}

// awaitPods waits until the watch has listed the pods. A transaction would fail before that.
func awaitPods(cluster *client.Cluster, ledger client.Ledger) error {
	return client.Eventually(context.Background(), time.Minute, 100*time.Millisecond, func() error {
		if len(cluster.Pods(ledger.Kinds()...)) == 0 {
			return errNoPods
		}
		return nil
	})
}

func runBurst(cluster *client.Cluster, ledger client.Ledger, service string, burst client.Burst) error {
	endpoint, err := cluster.Service(service)
	if err != nil {
		return err
	}
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	result, err := burst.Measure(running, cluster, ledger, endpoint)
	if err == nil {
		log.Print(result)
	}
	return err
}

func run(cluster *client.Cluster, ledger client.Ledger, duration time.Duration) error {
	traffic, start := client.Send(cluster, ledger), time.Now()
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	for time.Since(start) < duration && client.Sleep(running, 5*time.Second) == nil {
		log.Print(describe(traffic.Summarize(start, time.Now())))
	}
	stop()
	summary := traffic.Settle(start, time.Now())
	for _, failure := range summary.Failures[:min(10, len(summary.Failures))] {
		log.Print(failure)
	}
	log.Print("total: ", describe(summary))
	var nodes []string
	for _, pod := range cluster.Pods(ledger.Kinds()...) {
		nodes = append(nodes, pod.Node)
	}
	if len(nodes) == 0 {
		return errNoPods
	}
	if err := traffic.Verify(nodes, 30*time.Second); err != nil {
		return err
	}
	log.Print("every node has every acknowledged transaction, and all block hashes agree")
	return nil
}

func describe(s client.Summary) string {
	return fmt.Sprintf("sent %d, acknowledged %d, retried %d, failed %d, longest pause %.1fs",
		s.Sent, s.Acknowledged, s.Retried, len(s.Failures), s.LongestPause.Seconds())
}

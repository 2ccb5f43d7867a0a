// Command traffic runs the suite's client against an existing chain, to reproduce a problem by hand.
//
// It prints a line every five seconds. When the duration ends, or on SIGINT or SIGTERM, it verifies the nodes and exits.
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

func main() {
	protocol := flag.String("protocol", "", "besu, goquorum-qbft, goquorum-raft, fabric or cita")
	namespace := flag.String("n", "", "namespace of the chain")
	chain := flag.String("chain", "", "name of the chain")
	duration := flag.Duration("duration", 10*time.Minute, "how long to send transactions")
	flag.Parse()
	kubeconfig := os.Getenv("CHAIN_TEST_KUBECONFIG")
	if kubeconfig == "" || *protocol == "" || *namespace == "" || *chain == "" {
		log.Fatal("set CHAIN_TEST_KUBECONFIG, -protocol, -n and -chain")
	}
	ctx, cancel := context.WithCancel(context.Background())
	cluster := client.Watch(ctx, kubeconfig, *namespace, *chain)
	err := run(cluster, *protocol, *duration)
	cancel()
	cluster.Wait()
	if err != nil {
		log.Fatal(err)
	}
	log.Print("every node has every acknowledged transaction, and all block hashes agree")
}

func run(cluster *client.Cluster, protocol string, duration time.Duration) error {
	ledger, err := client.Open(cluster, protocol)
	if err != nil {
		return err
	}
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
		return errors.New("the chain has no pods")
	}
	return traffic.Verify(nodes, 30*time.Second)
}

func describe(s client.Summary) string {
	return fmt.Sprintf("sent %d, acknowledged %d, retried %d, failed %d, longest pause %.1fs",
		s.Sent, s.Acknowledged, s.Retried, len(s.Failures), s.LongestPause.Seconds())
}

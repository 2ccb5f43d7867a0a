// Command runner starts and stops a disposable Kubernetes control plane for the cluster tests and the
// demo.
//
// All servers listen only on 127.0.0.1, and every wait has a time limit. The runner signals only
// processes that it started. It identifies them by process ID and start time, never by name.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

const usage = `usage: run start DIR
       run stop DIR`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "controlplane: %v\n", err)
		var misuse usageError
		if errors.As(err, &misuse) {
			os.Exit(2)
		}
		os.Exit(1)
	}
}

type usageError struct{}

func (usageError) Error() string { return usage }

func run(args []string) error {
	if len(args) < 2 {
		return usageError{}
	}
	root, err := filepath.Abs(args[1])
	if err != nil {
		return err
	}
	dir := folder(root)

	ctx, cancel := signal.NotifyContext(context.Background(),
		syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer cancel()

	switch verb := args[0]; {
	case verb == "start" && len(args) == 2:
		return start(ctx, dir)
	case verb == "stop" && len(args) == 2:
		return stop(dir)
	// `start` runs this program with these verbs to simulate kubelets and storage drivers.
	case verb == nodesName:
		return playNodes(ctx, dir, args[2:])
	case verb == helperName:
		return helper(ctx, dir, args[2:])
	}
	return usageError{}
}

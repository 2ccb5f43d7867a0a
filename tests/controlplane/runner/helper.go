package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"time"

	"k8s.io/client-go/tools/cache"
)

var errOrphaned = errors.New("the process that wanted this control plane is gone")

// helper is the process that serves the kubelet API (logs, exec, attach, port-forward) and creates
// volumes. It also stops the control plane when the parent process has exited.
func helper(ctx context.Context, dir folder, args []string) error {
	if len(args) != 3 {
		return usageError{}
	}
	pid, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	logEvery, err := time.ParseDuration(args[2])
	if err != nil {
		return err
	}
	work, rest := context.WithCancelCause(ctx)
	defer rest(nil)
	stopped := make(chan struct{})
	if pid != 0 {
		parent := process{name: "parent", pid: pid, started: args[1]}
		go func() {
			for parent.alive() {
				time.Sleep(200 * time.Millisecond)
			}
			log.Printf("the process %d is gone: stopping", pid)
			// End the watches, because the API server would wait for them.
			rest(errOrphaned)
			stopOrphan(dir)
			close(stopped)
		}()
	}

	err = answer(work, dir, logEvery)
	switch {
	case errors.Is(context.Cause(work), errOrphaned):
		<-stopped
		return nil
	case ctx.Err() != nil:
		return nil
	}
	return err
}

// answer serves requests until its context ends.
func answer(ctx context.Context, dir folder, logEvery time.Duration) error {
	// Use the socket that `start` has bound. Its port is published in the status of the nodes.
	socket := os.NewFile(3, "kubelet")
	listener, err := net.FileListener(socket)
	if err != nil {
		return fmt.Errorf("the kubelets' socket: %w", err)
	}
	_ = socket.Close()

	client, err := dir.client(helperName)
	if err != nil {
		return err
	}
	if err := untilReady(ctx, client); err != nil {
		return err
	}
	pods, ofPods := newPods(dir, client, logEvery)
	volumes, ofVolumes := newVolumes(dir, client, pods.lister)
	var seen []cache.InformerSynced
	for _, informer := range append(ofVolumes, ofPods) {
		go informer.RunWithContext(ctx)
		seen = append(seen, informer.HasSynced)
	}
	cache.WaitForCacheSync(ctx.Done(), seen...)

	go pods.writeLogs(ctx)
	go volumes.work(ctx)
	return serveKubelets(ctx, dir, pods, listener)
}

// untilReady waits for the API server, which starts after the helper.
func untilReady(ctx context.Context, client *api) error {
	for range 3000 {
		if client.ready(ctx) == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return errors.New("the API server never became ready")
}

// stopOrphan stops the control plane of a parent process that was killed before it could clean up.
func stopOrphan(dir folder) {
	_ = os.Remove(dir.kubeconfig())
	if err := dir.kill(); err != nil {
		log.Print(err)
	}
	// A start that was still running sees its processes exit, and releases the folder. Kill any processes
	// that it has started in the meantime.
	release, err := dir.lock(20 * time.Second)
	if err == nil {
		_ = os.Remove(dir.kubeconfig())
		err = dir.kill()
		release()
	}
	if err != nil {
		log.Print(err)
	}
	_ = os.Remove(dir.path("pids", helperName))
}

package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"sync"
	"time"
)

const largeResponse = 90_000_000

// connect compares forwarded connections with `kubectl port-forward`. An HTTP server in this process stands in for the node.
func connect(b bench) []figure {
	b = b.withPlane()
	defer b.stopPlane()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer func() { _ = listener.Close() }()
	body := make([]byte, largeResponse)
	go func() {
		_ = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", r.URL.RawQuery)
			_, _ = w.Write(body[:must(strconv.Atoi(r.URL.RawQuery))])
		}))
	}()
	check(os.MkdirAll(b.inPlane("ports"), 0o700))
	check(os.WriteFile(b.inPlane("ports/8545"), fmt.Append(nil, listener.Addr().(*net.TCPAddr).Port), 0o600))
	b.run(createChain + "--stack evm --nodes 4")
	b.run(waitForPods)
	b.restControllers()

	chain := b.command("chain connect bench -- sh -c")
	chain.Args = append(chain.Args, "echo $ETH_RPC_URL; exec cat")
	// The script ends when this pipe closes.
	must(chain.StdinPipe())
	kubectl := b.command("kubectl port-forward bench-node0-0 :8545")
	ours, theirs := forwardedURL(chain), forwardedURL(kubectl)
	defer end(chain)
	defer end(kubectl)
	compare := func(work string, rounds, connections, requests, size int) figure {
		load := func(url string) func() sample {
			return func() sample { return download(url, connections, requests, size) }
		}
		own, other := inTurn(rounds, load(ours), load(theirs))
		row := timed("`connect`, "+work, own, "`port-forward`", other)
		row.limit = 1
		return row
	}
	return []figure{
		compare("a request on a new connection", 201, 1, 1, 100),
		compare("a response of 90 MB", 7, 1, 1, largeResponse),
		compare("500 connections with 4 requests each", 7, 500, 4, 100),
	}
}

// forwardedURL starts a command that prints its local address first.
func forwardedURL(cmd *exec.Cmd) string {
	output := started(cmd)
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(must(output.ReadString('\n')))
	go func() { _, _ = io.Copy(io.Discard, output) }()
	return "http://" + address
}

// download opens all connections at once, and reads responses of this size on each.
func download(url string, connections, requests, size int) sample {
	begun := time.Now()
	failures := make(chan error, connections)
	var clients sync.WaitGroup
	for range connections {
		clients.Go(func() {
			client := http.Client{Transport: &http.Transport{}, Timeout: time.Minute}
			defer client.CloseIdleConnections()
			for range requests {
				response, err := client.Get(fmt.Sprint(url, "?", size))
				if err == nil {
					_, err = io.CopyN(io.Discard, response.Body, int64(size))
					_ = response.Body.Close()
				}
				if err != nil {
					failures <- err
					return
				}
			}
		})
	}
	clients.Wait()
	took := time.Since(begun)
	close(failures)
	check(<-failures)
	return sample{ms: took.Seconds() * 1000}
}

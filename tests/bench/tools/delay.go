package main

import (
	"io"
	"net"
	"time"
)

// delay forwards every connection to target, and delays the data from clients, as a slow network
// would. Concurrent requests wait in parallel, and the bandwidth is unchanged. TLS passes through
// without being decrypted.
func delay(listener net.Listener, target string, latency time.Duration) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go pass(client, target, latency)
	}
}

func pass(client net.Conn, target string, latency time.Duration) {
	defer func() { _ = client.Close() }()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()

	go func() {
		_, _ = io.Copy(client, server)
		// The server has closed the connection, so close the client's side too.
		_ = client.Close()
	}()

	type chunk struct {
		due  time.Time
		data []byte
	}
	line := make(chan chunk, 4096)
	go func() {
		defer close(line)
		for {
			data := make([]byte, 32<<10)
			n, err := client.Read(data)
			if n > 0 {
				line <- chunk{time.Now().Add(latency), data[:n]}
			}
			if err != nil {
				return
			}
		}
	}()
	for next := range line {
		time.Sleep(time.Until(next.due))
		if _, err := server.Write(next.data); err != nil {
			break
		}
	}
	// Discard the data that is still queued, because the server no longer accepts it.
	_ = client.Close()
	for range line {
	}
}

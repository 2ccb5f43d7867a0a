package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// withPlane starts a control plane, and returns a bench that uses its admin. The control plane stops
// with stopPlane, or when this process exits.
func (b bench) withPlane() bench {
	b.controlPlane("start")
	b.kubeconfig = b.inPlane("kubeconfig")
	// Wait until the API server has finished its startup work.
	time.Sleep(5 * time.Second)
	return b
}

func (b bench) stopPlane() {
	b.signalControllers(syscall.SIGCONT)
	b.controlPlane("stop")
}

func (b bench) controlPlane(verb string) {
	cmd := exec.Command("tests/controlplane/run", verb, b.inPlane(""))
	cmd.Env = append(os.Environ(), fmt.Sprint("CHAIN_CONTROLPLANE_PARENT=", os.Getpid()))
	cmd.Stderr = os.Stderr
	check(cmd.Run())
}

func (b bench) inPlane(path string) string { return filepath.Join(b.work, "plane", path) }

// restControllers pauses the controllers. Otherwise they would react to new objects, and compete with
// the API server for CPU time.
func (b bench) restControllers() { b.signalControllers(syscall.SIGSTOP) }

func (b bench) signalControllers(signal syscall.Signal) {
	for _, name := range []string{"kube-controller-manager", "kube-scheduler", "nodes"} {
		words := strings.Fields(string(must(os.ReadFile(b.inPlane("pids/" + name)))))
		_ = syscall.Kill(must(strconv.Atoi(words[0])), signal)
	}
}

var serverLine = regexp.MustCompile(`server: https://(\S+)`)

// withServer returns a bench with the same user and another API server URL.
func (b bench) withServer(url string) bench {
	config := serverLine.ReplaceAllLiteral(must(os.ReadFile(b.kubeconfig)), []byte("server: "+url))
	b.kubeconfig = filepath.Join(must(os.MkdirTemp(b.work, "server")), "kubeconfig")
	check(os.WriteFile(b.kubeconfig, config, 0o600))
	return b
}

// delayed adds 20 ms to each request.
func (b bench) delayed() bench {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go delay(listener, string(serverLine.FindSubmatch(must(os.ReadFile(b.kubeconfig)))[1]), 20*time.Millisecond)
	return b.withServer("https://" + listener.Addr().String())
}

// requests counts the API requests of one command. The command connects through `kubectl proxy`, which
// logs each request, so requests of the controllers are not counted.
func (b bench) requests(work, line string) figure {
	proxy := b.command("kubectl proxy --port 0 -v 3")
	var log strings.Builder
	proxy.Stderr = &log
	words := strings.Fields(must(started(proxy).ReadString('\n')))
	defer end(proxy)
	b.withServer("http://" + words[len(words)-1]).run(line)
	end(proxy)
	count := strings.Count(log.String(), "Filter accepting")
	if count == 0 {
		panic("kubectl proxy has logged no request")
	}
	return figure{work: work + ": API requests", value: float64(count), unit: "requests"}
}

// started starts a command, and returns a reader for its output.
func started(cmd *exec.Cmd) *bufio.Reader {
	out := must(cmd.StdoutPipe())
	check(cmd.Start())
	return bufio.NewReader(out)
}

// serverSeconds returns the CPU time that the API server uses while meanwhile runs.
func (b bench) serverSeconds(meanwhile func()) float64 {
	total := func() float64 {
		_, rest, _ := strings.Cut(b.output("kubectl get --raw /metrics"), "\nprocess_cpu_seconds_total ")
		number, _, _ := strings.Cut(rest, "\n")
		return must(strconv.ParseFloat(number, 64))
	}
	before := total()
	meanwhile()
	return total() - before
}

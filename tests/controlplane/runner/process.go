package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The names of the processes. Their logs and PID files have the same names.
const (
	etcd              = "etcd"
	apiserver         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
	nodesName         = "nodes"
	helperName        = "helper"

	processCount = 6
)

// process is a process that the runner started. The start time distinguishes it from a later process
// with the same ID.
type process struct {
	name    string
	pid     int
	started string
}

func (p process) alive() bool {
	return p.started != "" && startTime(p.pid) == p.started
}

// startTime returns an opaque value for the start time of a process. It returns "" if the process does
// not exist or is a zombie.
func startTime(pid int) string {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err == nil {
		// The name in parentheses may contain any character, so count the fields after it.
		_, rest, found := bytes.Cut(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" "))
		fields := strings.Fields(string(rest))
		if !found || len(fields) < 20 || fields[0] == "Z" || fields[0] == "X" {
			return ""
		}
		return fields[19]
	}
	if _, err := os.Stat("/proc/self/stat"); err == nil {
		return ""
	}
	// Fall back to ps on systems without /proc.
	out, err := exec.Command("ps", "-o", "stat=,lstart=", "-p", strconv.Itoa(pid)).Output()
	state, began, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil || strings.HasPrefix(state, "Z") {
		return ""
	}
	return strings.Join(strings.Fields(began), "-")
}

// spawn starts a program in a new session, and records it under pids/. The program outlives this
// process, and inherits none of its streams.
func (d folder) spawn(name, program string, args []string, files ...*os.File) (process, <-chan error, error) {
	log, err := os.OpenFile(d.path(name+".log"), os.O_CREATE|os.O_WRONLY|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return process{}, nil, err
	}
	defer func() { _ = log.Close() }()

	cmd := exec.Command(program, args...)
	cmd.Dir = string(d)
	// Do not pass on the caller's proxy, kubeconfig or other settings.
	cmd.Env = []string{"HOME=" + string(d), "PATH=" + os.Getenv("PATH"), "TMPDIR=" + os.TempDir()}
	if os.Getenv("CHAIN_CONTROLPLANE_LEAN") != "" {
		cmd.Env = append(cmd.Env, "GOGC=400", fmt.Sprintf("GOMAXPROCS=%d", max(1, runtime.NumCPU()/2)))
		cmd.Args = append(cmd.Args, leanFlags[name]...)
	}
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = files
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return process{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	p := process{name: name, pid: cmd.Process.Pid, started: startTime(cmd.Process.Pid)}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()

	record := fmt.Sprintf("%d %s\n", p.pid, p.started)
	if err := os.WriteFile(d.path("pids", name), []byte(record), 0o600); err != nil {
		_ = cmd.Process.Kill()
		return process{}, nil, err
	}
	return p, exited, nil
}

// recorded reads the record of the named process. Without a record, the process counts as not alive.
func (d folder) recorded(name string) process {
	text, err := os.ReadFile(d.path("pids", name))
	if err != nil {
		return process{name: name}
	}
	fields := strings.Fields(string(text))
	if len(fields) != 2 {
		return process{name: name}
	}
	pid, err := strconv.Atoi(fields[0])
	if err != nil || pid <= 1 {
		return process{name: name}
	}
	return process{name: name, pid: pid, started: fields[1]}
}

// stopOrder returns the recorded processes in the order in which they stop. Clients stop before their
// servers, so that no process hangs while it waits for a stopped server. The order is based on the
// records, because another version of this program may have started the processes.
func (d folder) stopOrder() [][]string {
	records, _ := os.ReadDir(d.path("pids"))
	var clients []string
	for _, record := range records {
		if name := record.Name(); name != apiserver && name != etcd {
			clients = append(clients, name)
		}
	}
	return [][]string{clients, {apiserver}, {etcd}}
}

// alive returns the names of the recorded processes that still run.
func (d folder) alive() (names []string) {
	for _, wave := range d.stopOrder() {
		for _, name := range wave {
			if d.recorded(name).alive() {
				names = append(names, name)
			}
		}
	}
	return names
}

// kill stops all recorded processes except this one. It sends SIGTERM, and later SIGKILL to the
// processes that still run.
func (d folder) kill() error {
	var failed []error
	for _, wave := range d.stopOrder() {
		var left []process
		for _, name := range wave {
			if p := d.recorded(name); p.pid != os.Getpid() && p.alive() {
				_ = syscall.Kill(p.pid, syscall.SIGTERM)
				left = append(left, p)
			}
		}
		if left = wait(left, 3*time.Second); len(left) > 0 {
			for _, p := range left {
				// Each process leads a separate process group; see spawn.
				_ = syscall.Kill(-p.pid, syscall.SIGKILL)
			}
			left = wait(left, 5*time.Second)
		}
		for _, p := range left {
			failed = append(failed, fmt.Errorf("%s (process %d) does not end", p.name, p.pid))
		}
		for _, name := range wave {
			if p := d.recorded(name); !p.alive() {
				_ = os.Remove(d.path("pids", name))
			}
		}
	}
	return errors.Join(failed...)
}

// wait returns the processes that are still alive after the timeout.
func wait(processes []process, patience time.Duration) []process {
	deadline := time.Now().Add(patience)
	for {
		var left []process
		for _, p := range processes {
			if p.alive() {
				left = append(left, p)
			}
		}
		if len(left) == 0 || time.Now().After(deadline) {
			return left
		}
		time.Sleep(20 * time.Millisecond)
	}
}

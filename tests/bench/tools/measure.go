package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A bench is the environment in which commands run. Copies can have another home folder or cluster.
type bench struct {
	program, components    string
	work, home, kubeconfig string
}

// A sample is the duration and peak memory of one process.
type sample struct{ ms, megabytes float64 }

// command parses a line of unquoted words, in which `chain` means the program under test.
func (b bench) command(line string) *exec.Cmd {
	words := strings.Fields(line)
	if words[0] == "chain" {
		words[0] = b.program
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = b.work
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "XDG_") })
	cmd.Env = append(cmd.Env, "HOME="+b.home, "KUBECONFIG="+b.kubeconfig)
	return cmd
}

func (b bench) withEmptyHome() bench {
	b.home = must(os.MkdirTemp(b.work, "home"))
	return b
}

// runInto runs a command until it exits, and sends its output to out through a pipe.
func (b bench) runInto(out io.Writer, line string) sample {
	cmd := b.command(line)
	var complaints strings.Builder
	cmd.Stdout, cmd.Stderr = out, &complaints
	begun := time.Now()
	err := cmd.Run()
	took := time.Since(begun)
	// `diff` exits with 1 if it finds differences, which is not a failure.
	if differs := slices.Index(cmd.Args, "diff") == 1 && cmd.ProcessState.ExitCode() == 1; err != nil && !differs {
		panic(fmt.Sprintf("%s: %v\n%s", line, err, &complaints))
	}
	return sample{took.Seconds() * 1000, peakMemory(cmd)}
}

func (b bench) run(line string) sample { return b.runInto(io.Discard, line) }

func (b bench) output(line string) string {
	var out strings.Builder
	b.runInto(&out, line)
	return out.String()
}

// running returns a function that runs the command, for inTurn.
func (b bench) running(line string) func() sample {
	return func() sample { return b.run(line) }
}

// peakMemory returns the peak memory of a finished process in MB, as `time -v` reports it.
func peakMemory(cmd *exec.Cmd) float64 {
	return float64(kilobytes(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)) * 1024 / 1e6
}

// end kills a process that does not exit by itself.
func end(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// inTurn runs two measurements alternately, so that both see the same load, and returns the median of
// each.
func inTurn(rounds int, ours, theirs func() sample) (sample, sample) {
	var own, other []sample
	for range rounds {
		other = append(other, theirs())
		own = append(own, ours())
	}
	return median(own), median(other)
}

// median returns the median time, together with the highest peak memory.
func median(samples []sample) sample {
	var times []float64
	var peak float64
	for _, one := range samples {
		times, peak = append(times, one.ms), max(peak, one.megabytes)
	}
	slices.Sort(times)
	// For an even count, take the upper middle value, so that the result is not too optimistic.
	return sample{times[len(times)/2], peak}
}

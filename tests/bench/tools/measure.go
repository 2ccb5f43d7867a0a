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

// A bench is where commands run. Copies of it have another home or cluster.
type bench struct {
	program, components    string
	work, home, kubeconfig string
}

// A sample is what a whole process took.
type sample struct{ ms, megabytes float64 }

// command is a line of words without quotes, in which `chain` is the program.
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

// runInto runs a command to its end; its output goes through a pipe.
func (b bench) runInto(out io.Writer, line string) sample {
	cmd := b.command(line)
	var complaints strings.Builder
	cmd.Stdout, cmd.Stderr = out, &complaints
	begun := time.Now()
	err := cmd.Run()
	took := time.Since(begun)
	// That something differs is no failure.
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

// running is a command for inTurn.
func (b bench) running(line string) func() sample {
	return func() sample { return b.run(line) }
}

// peakMemory of a process that has ended, in MB: what `time -v` reports.
func peakMemory(cmd *exec.Cmd) float64 {
	return float64(kilobytes(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)) * 1024 / 1e6
}

// end ends a process that would go on for ever.
func end(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// inTurn runs two things one after the other, so that both meet the same
// machine, and gives the median of each.
func inTurn(rounds int, ours, theirs func() sample) (sample, sample) {
	var own, other []sample
	for range rounds {
		other = append(other, theirs())
		own = append(own, ours())
	}
	return median(own), median(other)
}

// median is the middle time, with the highest memory.
func median(samples []sample) sample {
	var times []float64
	var peak float64
	for _, one := range samples {
		times, peak = append(times, one.ms), max(peak, one.megabytes)
	}
	slices.Sort(times)
	// Of an even number the lower of the two in the middle would flatter.
	return sample{times[len(times)/2], peak}
}

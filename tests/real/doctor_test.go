package real

import (
	"fmt"
	"log"
	"regexp"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

// maxRemedies is how many commands `doctor` may need to make a chain healthy.
const maxRemedies = 6

var remedyPattern = regexp.MustCompile("kubectl chain ((?:apply|repair|restart|rotate|run|start|doctor [^ ]+ --fix) [^;`\n]+)")

type finding struct{ Code, Severity, Message, Remedy string }

// command returns the arguments of the remedy, or nil if the remedy changes nothing.
func (f finding) command() []string { return f.commandMatching(remedyPattern) }

func (f finding) commandMatching(pattern *regexp.Regexp) []string {
	match := pattern.FindStringSubmatch(f.Remedy)
	if match == nil {
		return nil
	}
	args := strings.Fields(match[1])
	args = withoutNamespace(args)
	// The suite has no terminal for a confirmation.
	if args[0] == "repair" || args[0] == "rotate" {
		args = append(args, "-y")
	}
	return args
}

// withoutNamespace removes -n from a printed command, because the suite adds it to every command.
func withoutNamespace(args []string) []string {
	if index := slices.Index(args, "-n"); index >= 0 {
		return slices.Delete(args, index, index+2)
	}
	return args
}

func (r *run) findings() []finding {
	var diagnosis struct{ Findings []finding }
	r.decode(&diagnosis, binary, "doctor", chainName)
	for _, f := range diagnosis.Findings {
		log.Printf("doctor: %s %s: %s => %s", f.Severity, f.Code, f.Message, f.Remedy)
	}
	return diagnosis.Findings
}

// awaitFinding waits until `doctor` reports a finding whose message contains the name.
func (r *run) awaitFinding(severity, code, name string) (found finding) {
	r.t.Helper()
	r.check(client.Eventually(interrupted, timeout, 5*time.Second, func() error {
		for _, found = range r.findings() {
			if found.Severity == severity && found.Code == code && strings.Contains(found.Message, name) {
				return nil
			}
		}
		return fmt.Errorf("`doctor` reports no %s %s for %s", severity, code, name)
	}))
	return found
}

// followDoctor runs the first remedy that `doctor` prints, until it prints none.
func (r *run) followDoctor() {
	r.t.Helper()
	for count := 0; ; count++ {
		findings := slices.DeleteFunc(r.findings(), func(f finding) bool { return f.command() == nil })
		if len(findings) == 0 {
			return
		}
		if count == maxRemedies {
			r.check(fmt.Errorf("after %d remedies, `doctor` still reports: %s", count, findings[0].Message))
		}
		r.must(findings[0].command()...)
	}
}

package real

import (
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// compileContracts compiles the contracts in the folder contracts with solc's defaults, and returns the output folder.
func (r *run) compileContracts() string {
	folder := r.t.TempDir()
	r.succeed(execute(exec.CommandContext(interrupted, "node", "contracts/compile.mjs", folder)))
	return folder
}

// connect runs an application that gets all its settings from `kubectl chain connect`.
func (r *run) connect(command ...string) outcome {
	return r.try(slices.Concat([]string{"connect", chainName, "--"}, command)...)
}

func deployERC721(r *run) {
	compiled := r.compileContracts()
	r.succeed(r.connect("node", "contracts/ethers.mjs", compiled, "Token"))
	r.succeed(r.connect("contracts/cast.sh", compiled))
}

// upgradeFork moves a Berlin chain to Osaka. It changes only the option `fork`, so `apply` chooses the activation time.
func upgradeFork(r *run) {
	compiled := r.compileContracts()
	useOpcodes := func() outcome { return r.connect("node", "contracts/ethers.mjs", compiled, "Opcodes") }
	if o := useOpcodes(); o.err == nil || !strings.Contains(strings.ToLower(o.output), "invalid opcode") {
		r.errorf("expected an invalid opcode before the fork: %s", o)
	}

	r.expectReplaced(false, func() { r.apply(func(s *settings) { s.fork = "osaka" }) })
	activation := r.osakaTime()
	if late := time.Since(activation); late > 0 {
		r.errorf("the restarts ended %.0fs after the fork", late.Seconds())
	}
	r.sleep(time.Until(activation))
	r.awaitCommit()

	r.succeed(useOpcodes())
	r.succeed(r.connect("node", "contracts/ethers.mjs", compiled, "Token"))
}

// osakaTime returns the activation time in the stored spec.
func (r *run) osakaTime() time.Time {
	o := r.try("get", chainName, "-o", "yaml")
	r.succeed(o)
	match := regexp.MustCompile(`osakaTime: (\d+)`).FindStringSubmatch(o.output)
	if match == nil {
		r.errorf("the stored spec has no osakaTime")
		r.t.FailNow()
	}
	seconds, err := strconv.ParseInt(match[1], 10, 64)
	r.check(err)
	return time.Unix(seconds, 0)
}

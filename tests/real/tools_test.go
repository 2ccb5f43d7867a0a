package real

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"chain.dev/real/client"
)

const toolsGuide = "../../docs/guides/ethereum-tools.md"

var (
	codeBlock       = regexp.MustCompile("(?s)```\\w+\n(.*?)```")
	transactionHash = regexp.MustCompile(`(?:transaction |transactionHash\W+)(0x[0-9a-f]{64})`)
)

func init() {
	besu := qbft("besu", "evm", "hyperledger/besu:26.11.2", 2, 6)
	besu.name = "tools-evm"
	besu.scenarios = []scenario{{name: "ethereum-tools", initial: &settings{extraVoters: -3}, steps: func(r *run) {
		p := r.newProject("osaka")
		// The tips of these transactions must not raise the price that Besu later suggests to viem.
		p.expectTransactions(4, p.presigned()+p.command("cast publish"))
		p.useTools()
	}}}
	registerNetwork(besu)

	goquorum := qbft("goquorum-qbft", "quorum", "quorumengineering/quorum:24.4.1", 1, 4)
	goquorum.name = "tools-quorum"
	goquorum.scenarios = []scenario{{
		name: "ethereum-tools", initial: &settings{extraVoters: -3}, create: createWithCommonContracts,
		steps: func(r *run) { r.newProject("istanbul").useTools() },
	}}
	registerNetwork(goquorum)
}

// project is a copy of contracts/project, completed with the examples of the guide.
type project struct {
	*run
	folder, evmVersion string
}

func (r *run) newProject(evmVersion string) project {
	p := project{r, r.t.TempDir(), evmVersion}
	r.check(os.CopyFS(p.folder, os.DirFS("contracts/project")))
	modules, err := filepath.Abs("contracts/node_modules")
	r.check(err)
	r.check(os.Symlink(modules, p.path("node_modules")))
	r.check(os.WriteFile(p.path("networks.js"), []byte("export default {"+p.example("networks:")+"};"), 0o600))
	r.check(os.WriteFile(p.path("send.mjs"), []byte(p.example("// send.mjs")), 0o600))
	return p
}

func (p project) path(name string) string { return filepath.Join(p.folder, name) }

// example returns the first code block of the guide that contains the text.
func (p project) example(text string) string {
	guide, err := os.ReadFile(toolsGuide)
	p.check(err)
	for _, block := range codeBlock.FindAllStringSubmatch(string(guide), -1) {
		if strings.Contains(block[1], text) {
			return strings.ReplaceAll(block[1], "demo", chainName)
		}
	}
	p.check(fmt.Errorf("%s has no example with %q", toolsGuide, text))
	return ""
}

// command returns the command that an example passes to `connect`.
func (p project) command(text string) string {
	return strings.TrimPrefix(p.example(text), "kubectl chain connect "+chainName+" -- ")
}

// presigned returns the commands that download the presigned transactions, unless the environment has them.
func (p project) presigned() string {
	if os.Getenv("CREATE2_TX") != "" && os.Getenv("MULTICALL3_TX") != "" {
		return ""
	}
	return p.example("presigned()")
}

func createWithCommonContracts(r *run) {
	p := r.newProject("istanbul")
	r.succeed(execute(exec.CommandContext(interrupted, p.path("run.sh"), p.evmVersion, p.presigned()+p.example("alloc.json"))))
	alloc, err := os.ReadFile(p.path("alloc.json"))
	r.check(err)
	r.setClientOptions(object{"alloc": json.RawMessage(alloc)})
	r.create()
}

func (p project) useTools() {
	p.expectTransactions(1, p.command("node send.mjs"))
	p.expectTransactions(0, "node multicall.mjs")
	p.expectTransactions(11, p.command("hardhat test"))
	p.expectTransactions(2, p.command("forge script")+"grep transactionHash broadcast/*/*/run-latest.json")
}

// expectTransactions runs a script through `connect`, and asks the node for the receipt of each transaction in the output.
// The scenario continues after a failure.
func (p project) expectTransactions(count int, script string) {
	o := p.connect(p.path("run.sh"), p.evmVersion, script)
	committed := map[string]bool{}
	for _, match := range transactionHash.FindAllStringSubmatch(o.output, -1) {
		receipt, err := client.CallEVM[struct{ Status string }](interrupted, p.cluster, p.pod("node0"), "eth_getTransactionReceipt", match[1])
		if err != nil || receipt.Status != "0x1" {
			p.errorf("transaction %s has status %q: %v", match[1], receipt.Status, err)
			continue
		}
		committed[match[1]] = true
	}
	if o.err != nil || len(committed) != count {
		p.errorf("%d of %d transactions are on the chain: %s", len(committed), count, o)
	}
}

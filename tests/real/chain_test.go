package real

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"chain.dev/real/client"
)

const chainName = "real"

// chain is a network that runs in its own namespace.
type chain struct {
	network
	settings settings
	// usable means that the last scenario left the chain in a state from which the next one can start.
	usable  bool
	cluster *client.Cluster
	traffic *client.Traffic
	cancel  context.CancelFunc
	// ledger reads the blocks of a partner's nodes.
	ledger client.Ledger
	// partyName is empty unless the network has several parties. Only alpha has partners.
	partyName string
	partners  []*chain
	// admin is the kubeconfig of the cluster's administrator.
	admin string
	// host is the address of a Kubernetes node in a party's cluster.
	host string
}

func newChain(n network) *chain { return newChainIn(kubeconfig, n) }

func newChainIn(admin string, n network) *chain {
	namespace := fmt.Sprintf("%s-%s-%s", prefix, strings.ReplaceAll(n.name, ".", "-"), strings.ToLower(rand.Text()[:4]))
	ctx, cancel := context.WithCancel(interrupted)
	return &chain{network: n, cluster: client.Watch(ctx, admin, namespace, chainName), cancel: cancel, admin: admin}
}

// nodes returns the nodes that must have every block.
func (c *chain) nodes() []string {
	nodes := slices.Clone(c.others)
	for index := range c.voters + c.settings.extraVoters {
		nodes = append(nodes, c.voter(index))
	}
	return nodes
}

// outcome is the result of a command.
type outcome struct {
	command, output string
	err             error
}

func (o outcome) String() string {
	lines := strings.Split(strings.TrimSpace(o.output), "\n")
	first := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "error") })
	if first < 0 {
		first = max(0, len(lines)-4)
	}
	return fmt.Sprintf("`%s`: %s: %s", o.command, o.status(), strings.Join(lines[first:], "\n"))
}

func (o outcome) status() string {
	if o.err == nil {
		return "exit status 0"
	}
	return o.err.Error()
}

// refused means that the product reported an error. A crash, a usage error or a timeout is not a refusal.
func (o outcome) refused() bool {
	var exit *exec.ExitError
	return errors.As(o.err, &exit) && exit.ExitCode() == 1
}

func (c *chain) exec(ctx context.Context, program string, args ...string) outcome {
	// The product applies its --timeout to each wait, and one command may wait for every node.
	ctx, cancel := context.WithTimeout(ctx, 4*timeout)
	defer cancel()
	return execute(c.cluster.Command(ctx, program, args...))
}

// execute runs a command and logs its output.
func execute(command *exec.Cmd) outcome {
	start := time.Now()
	output, err := command.CombinedOutput()
	o := outcome{filepath.Base(command.Path) + " " + strings.Join(command.Args[1:], " "), string(output), err}
	log.Printf("$ %s (%s after %.1fs)\n%s", o.command, o.status(), time.Since(start).Seconds(), output)
	return o
}

// saveLogs writes the state and the logs of all pods to CHAIN_TEST_LOGS.
func (c *chain) saveLogs(scenario string) error {
	if logFolder == "" {
		return nil
	}
	for _, partner := range c.partners {
		if err := partner.saveLogs(scenario); err != nil {
			return err
		}
	}
	folder := filepath.Join(logFolder, c.cluster.Namespace+"-"+scenario)
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	files := map[string][]string{"pods.txt": {"get", "pods,pvc,events", "-o", "wide"}}
	for _, pod := range c.cluster.Pods() {
		files[pod.Name+".log"] = []string{"logs", pod.Name, "--all-containers", "--prefix", "--ignore-errors", "--tail=1000"}
	}
	ctx, cancel := context.WithTimeout(interrupted, timeout)
	defer cancel()
	for name, args := range files {
		output, _ := c.cluster.Command(ctx, "kubectl", args...).CombinedOutput()
		if err := os.WriteFile(filepath.Join(folder, name), output, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (c *chain) disconnect() {
	for _, partner := range c.partners {
		partner.disconnect()
	}
	c.cancel()
	c.cluster.Wait()
}

// remove stops the client and deletes the chain and its namespace. It accepts nil.
func (c *chain) remove() {
	if c == nil {
		return
	}
	c.disconnect()
	for _, partner := range c.partners {
		partner.remove()
	}
	if c.partyName == "" {
		c.exec(context.Background(), binary, "delete", chainName, "--purge", "-y")
	} else {
		// A party cannot delete its own namespace.
		c.cluster.Kubeconfig = c.admin
		defer os.RemoveAll(c.cluster.Home)
	}
	// The next scenario needs the NodePorts before the namespace has terminated.
	c.exec(context.Background(), "kubectl", "delete", "services", "--all", timeoutFlag())
	c.exec(context.Background(), "kubectl", "delete", "namespace", c.cluster.Namespace, "--wait=false")
}

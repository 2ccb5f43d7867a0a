package client

import (
	"bufio"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The names that the Fabric client expects. The chain must also have the option `namespaces: one`.
const (
	FabricChannel   = "main"
	FabricChaincode = "kv"
	fabricUser      = "user/User1@org1"
	fabricMSP       = "Org1MSP"
)

// FabricElection is how long Raft orderers may need to replace a leader: an election timeout of up to 20 ticks of 200 ms, and a
// second one after a split or lost vote.
const FabricElection = 8 * time.Second

// Fabric is the client for Hyperledger Fabric. It drives the Gateway SDK in gateway/client.mjs, relative to the working directory.
type Fabric struct {
	// user and msp are the subject ID and the MSP ID of the identity.
	user, msp string
	// reloading protects loaded, the time of the last reload.
	reloading sync.Mutex
	loaded    time.Time
	cluster   *Cluster
	sdk       string
	// settings has the identity and the TLS roots that LoadIdentity read.
	settings map[string]string
	// Expiry is when the user's certificate expires.
	Expiry time.Time
	// BlockCache, if set, has the blocks that each node has returned. Blocks then reads only the newer blocks.
	BlockCache map[string][]Block
}

func openFabric(cluster *Cluster) (*Fabric, error) {
	return OpenFabricAs(cluster, fabricUser, fabricMSP)
}

// OpenFabricAs starts a client with the current key of any user or node.
func OpenFabricAs(cluster *Cluster, subject, msp string) (*Fabric, error) {
	command := exec.CommandContext(cluster.ctx, "node", "gateway/client.mjs")
	command.Stderr = os.Stderr
	if _, err := command.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	address, err := bufio.NewReader(output).ReadString('\n')
	cluster.children.Go(func() { _ = command.Wait() })
	if err != nil {
		return nil, fmt.Errorf("gateway/client.mjs did not start: %w", err)
	}
	fabric := &Fabric{cluster: cluster, sdk: strings.TrimSpace(address), user: subject, msp: msp}
	return fabric, fabric.LoadIdentity(cluster.ctx)
}

// LoadIdentity reads the user's key and newest certificate, and the TLS roots, from the chain's key Secrets.
func (f *Fabric) LoadIdentity(ctx context.Context) error {
	selector := "chain.dev/record=vault,chain.dev/chain=" + f.cluster.Chain
	output, err := f.cluster.Command(ctx, "kubectl", "get", "secrets", "-l", selector, "-o", "json").Output()
	if err != nil {
		return fmt.Errorf("cannot read the key Secrets: %w", err)
	}
	type secret struct {
		Metadata struct{ Annotations map[string]string }
		Data     map[string][]byte
	}
	var list struct{ Items []secret }
	if err := json.Unmarshal(output, &list); err != nil {
		return err
	}
	version := func(s secret) int {
		number, _ := strconv.Atoi(s.Metadata.Annotations["chain.dev/version"])
		return number
	}
	slices.SortFunc(list.Items, func(a, b secret) int { return version(a) - version(b) })
	settings := map[string]string{"channel": FabricChannel, "chaincode": FabricChaincode, "mspId": f.msp}
	for _, secret := range list.Items {
		settings["tlsRoots"] += string(secret.Data["msp.tlsca-cert"])
		for name, item := range map[string]string{"certificate": "msp.cert", "key": "msp.key"} {
			if value, ok := secret.Data[item]; ok && secret.Metadata.Annotations["chain.dev/subject"] == f.user {
				settings[name] = string(value)
			}
		}
	}
	block, _ := pem.Decode([]byte(settings["certificate"]))
	if block == nil {
		return fmt.Errorf("no key Secret has the certificate of %s", f.user)
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	f.settings, f.Expiry = settings, certificate.NotAfter
	_, err = call[bool](ctx, f.sdk, "configure", settings)
	return err
}

func callSDK[T any](ctx context.Context, f *Fabric, pod Pod, method string, args ...string) (result T, err error) {
	address, err := f.cluster.address(ctx, pod, map[string]int{"orderer": 7050, "peer": 7051}[pod.Kind])
	if err != nil {
		return result, err
	}
	target := map[string]any{"address": address, "serverName": pod.Workload, "kind": pod.Kind}
	if deadline, ok := ctx.Deadline(); ok {
		target["deadline"] = deadline.UnixMilli() - 200
	}
	return call[T](ctx, f.sdk, method, target, args)
}

func (*Fabric) Kinds() []string { return []string{"peer", "orderer"} }

func (f *Fabric) Submit(ctx context.Context, pod Pod, label string) (string, error) {
	return callSDK[string](ctx, f, pod, "submit", "put", label, label)
}

func (f *Fabric) Blocks(ctx context.Context, pod Pod) ([]Block, error) {
	if known := f.BlockCache[pod.Node]; len(known) > 0 {
		last := len(known) - 1
		newer, err := callSDK[[]Block](ctx, f, pod, "blocks", strconv.Itoa(last))
		if err != nil {
			return nil, fmt.Errorf("block %d: %w", last, err)
		}
		// The hash of a block covers all earlier blocks.
		if len(newer) > 0 && newer[0].Hash == known[last].Hash {
			f.BlockCache[pod.Node] = append(known, newer[1:]...)
			return f.BlockCache[pod.Node], nil
		}
	}
	blocks, err := callSDK[[]Block](ctx, f, pod, "blocks")
	if f.BlockCache != nil {
		f.BlockCache[pod.Node] = blocks
	}
	return blocks, err
}

func (f *Fabric) Voters(ctx context.Context, pod Pod) (int, error) {
	return callSDK[int](ctx, f, pod, "consenters")
}

// Query calls the chaincode on exactly this peer.
func (f *Fabric) Query(ctx context.Context, pod Pod, args ...string) (string, error) {
	return callSDK[string](ctx, f, pod, "query", args...)
}

// checkState fails if a peer's state database lacks one of the keys. A peer can have all blocks and still lack state.
func (f *Fabric) checkState(ctx context.Context, pod Pod, labels []string) error {
	if pod.Kind != "peer" {
		return nil
	}
	_, err := f.Query(ctx, pod, append([]string{"require"}, labels...)...)
	return err
}

// Reload loads the identity again, unless another transaction has done that since the call.
func (f *Fabric) Reload(ctx context.Context) error {
	called := time.Now()
	f.reloading.Lock()
	defer f.reloading.Unlock()
	if f.loaded.After(called) {
		return nil
	}
	f.loaded = time.Now()
	return f.LoadIdentity(ctx)
}

// ListInstalled sends a request that only an administrator in the peer's local MSP may send.
func (f *Fabric) ListInstalled(ctx context.Context, pod Pod) error {
	_, err := callSDK[string](ctx, f, pod, "installed")
	return err
}

// Trusts returns whether the channel's current configuration has a certificate.
func (f *Fabric) Trusts(ctx context.Context, pod Pod, certificate string) (bool, error) {
	return callSDK[bool](ctx, f, pod, "trusts", certificate)
}

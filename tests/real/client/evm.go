package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"strconv"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"golang.org/x/crypto/sha3"
)

const evmPort = 8545

// evm is the client for Besu and GoQuorum.
type evm struct {
	cluster      *Cluster
	votersMethod string
	votersParams []any
}

func (*evm) Kinds() []string { return []string{"node"} }

func (e *evm) Submit(ctx context.Context, pod Pod, label string) (string, error) {
	address, err := e.cluster.address(ctx, pod, evmPort)
	if err != nil {
		return "", err
	}
	chainID, err := quantity(ctx, address, "eth_chainId")
	if err != nil {
		return "", err
	}
	// Gas is free, so each transaction has its own account and nonce 0. A lost transaction then blocks no later one,
	// and a retry sends the same bytes.
	key := sha256.Sum256([]byte(label))
	raw := signLegacy(key[:], chainID, [][]byte{nil, nil, integer(50_000), key[:20], nil, []byte(label)})
	id := "0x" + hex.EncodeToString(keccak(raw))
	if _, err := call[string](ctx, address, "eth_sendRawTransaction", "0x"+hex.EncodeToString(raw)); err != nil {
		// A node rejects a retry if the first attempt has reached its pool or its chain.
		if known, _ := call[*struct{}](ctx, address, "eth_getTransactionByHash", id); known == nil {
			return "", err
		}
	}
	return id, awaitCommit(ctx, func() (bool, error) {
		receipt, err := call[*struct{ Status string }](ctx, address, "eth_getTransactionReceipt", id)
		if receipt != nil && receipt.Status != "0x1" {
			err = fmt.Errorf("transaction %s has status %s", id, receipt.Status)
		}
		return receipt != nil, err
	})
}

func (e *evm) Blocks(ctx context.Context, pod Pod) ([]Block, error) {
	address, err := e.cluster.address(ctx, pod, evmPort)
	if err != nil {
		return nil, err
	}
	height, err := quantity(ctx, address, "eth_blockNumber")
	if err != nil {
		return nil, err
	}
	return readBlocks(ctx, address, 0, height)
}

// readBlocks returns the blocks from first to last.
func readBlocks(ctx context.Context, address string, first, last uint64) ([]Block, error) {
	blocks := make([]Block, last+1-first)
	requests := make([]request, len(blocks))
	for number := range requests {
		requests[number] = request{"2.0", number, "eth_getBlockByNumber", []any{fmt.Sprintf("%#x", first+uint64(number)), false}}
	}
	for batch := range slices.Chunk(requests, 200) {
		var replies []response[Block]
		if err := post(ctx, address, batch, &replies); err != nil {
			return nil, err
		}
		for _, reply := range replies {
			blocks[reply.ID] = reply.Result
		}
	}
	if number := slices.IndexFunc(blocks, func(block Block) bool { return block.Hash == "" }); number >= 0 {
		return nil, fmt.Errorf("block %d of %d is missing", first+uint64(number), last)
	}
	return blocks, nil
}

func (e *evm) Voters(ctx context.Context, pod Pod) (int, error) {
	voters, err := CallEVM[[]any](ctx, e.cluster, pod, e.votersMethod, e.votersParams...)
	return len(voters), err
}

// CallEVM makes one JSON-RPC call to a pod of Besu or GoQuorum.
func CallEVM[T any](ctx context.Context, cluster *Cluster, pod Pod, method string, params ...any) (result T, err error) {
	address, err := cluster.address(ctx, pod, evmPort)
	if err != nil {
		return result, err
	}
	result, err = call[T](ctx, address, method, params...)
	cluster.Report(pod, err)
	return result, err
}

// BehindProxy returns the direct endpoint of the EVM node to which a Service with session affinity routes this client.
// The JSON-RPC method must return a different string on each node.
func (c *Cluster) BehindProxy(ctx context.Context, service Endpoint, method string) (Endpoint, error) {
	wanted, err := call[string](ctx, service.Address, method)
	if err != nil {
		return Endpoint{}, err
	}
	for _, pod := range c.Pods("node") {
		if identity, _ := CallEVM[string](ctx, c, pod, method); identity == wanted {
			return c.Service(fmt.Sprintf("%s:%d", pod.Workload, evmPort))
		}
	}
	return Endpoint{}, fmt.Errorf("no node returns %s for %s", wanted, method)
}

func quantity(ctx context.Context, address, method string) (uint64, error) {
	text, err := call[string](ctx, address, method)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(text, 0, 64)
}

// signLegacy signs nonce, gas price, gas, recipient, value and data as EIP-155 specifies.
func signLegacy(key []byte, chainID uint64, fields [][]byte) []byte {
	digest := keccak(rlpList(slices.Concat(fields, [][]byte{integer(chainID), nil, nil})))
	signature := ecdsa.SignCompact(secp256k1.PrivKeyFromBytes(key), digest, false)
	v := integer(uint64(signature[0]-27) + 35 + 2*chainID)
	r, s := new(big.Int).SetBytes(signature[1:33]), new(big.Int).SetBytes(signature[33:])
	return rlpList(slices.Concat(fields, [][]byte{v, r.Bytes(), s.Bytes()}))
}

func keccak(data []byte) []byte {
	hash := sha3.NewLegacyKeccak256()
	hash.Write(data)
	return hash.Sum(nil)
}

func integer(value uint64) []byte { return new(big.Int).SetUint64(value).Bytes() }

func rlpList(items [][]byte) []byte {
	var body []byte
	for _, item := range items {
		if len(item) != 1 || item[0] >= 0x80 {
			body = append(body, rlpPrefix(0x80, len(item))...)
		}
		body = append(body, item...)
	}
	return append(rlpPrefix(0xc0, len(body)), body...)
}

func rlpPrefix(base byte, length int) []byte {
	if length < 56 {
		return []byte{base + byte(length)}
	}
	size := integer(uint64(length))
	return append([]byte{base + 55 + byte(len(size))}, size...)
}

package client

import (
	"context"
	"fmt"
	"time"
)

// Block is what the checks need to know of a block.
type Block struct {
	Hash string
	// Transactions has the IDs of the valid transactions.
	Transactions []string
}

// Ledger is the client of one stack.
type Ledger interface {
	// Kinds returns the kinds of nodes that store blocks. Clients send transactions to the first kind.
	Kinds() []string
	// Submit sends a transaction that carries the label, and returns its ID once the node has committed it.
	Submit(ctx context.Context, pod Pod, label string) (string, error)
	// Blocks returns all blocks of a node, starting with the genesis block.
	Blocks(ctx context.Context, pod Pod) ([]Block, error)
	// Voters returns the number of voters according to the node.
	Voters(ctx context.Context, pod Pod) (int, error)
}

// Open returns the client for a protocol: besu, goquorum-qbft, goquorum-raft, fabric, fabric-1.4, cita or cita-chaincode.
func Open(cluster *Cluster, protocol string) (Ledger, error) {
	switch protocol {
	case "besu":
		return &evm{cluster, "qbft_getValidatorsByBlockNumber", []any{"latest"}}, nil
	case "goquorum-qbft":
		return &evm{cluster, "istanbul_getValidators", []any{"latest"}}, nil
	case "goquorum-raft":
		return &evm{cluster, "raft_cluster", []any{}}, nil
	case "fabric":
		return openFabric(cluster)
	case "fabric-1.4":
		fabric, err := openFabric(cluster)
		return legacyFabric{fabric}, err
	case "cita-chaincode":
		cita, err := openCita(cluster)
		return citaChaincode{cita}, err
	case "cita":
		return openCita(cluster)
	}
	return nil, fmt.Errorf("unknown protocol %q", protocol)
}

// awaitCommit polls until a transaction is committed. It slows down, so that a halted network is not flooded with requests.
func awaitCommit(ctx context.Context, committed func() (bool, error)) error {
	for delay := 400 * time.Millisecond; ; delay = min(delay*5/4, 3*time.Second) {
		if err := Sleep(ctx, delay); err != nil {
			return fmt.Errorf("accepted but not committed: %w", err)
		}
		if done, err := committed(); done || err != nil {
			return err
		}
	}
}

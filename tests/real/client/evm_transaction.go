package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
)

// Deployment is a transaction that runs Code as creation code.
type Deployment struct {
	// Sender is any text, from which the account's key is derived.
	Sender     string
	Nonce, Gas uint64
	Code       []byte
}

// Send submits the transaction with a gas price of 0, and returns its hash without waiting for a commit.
func (d Deployment) Send(ctx context.Context, cluster *Cluster, pod Pod) (string, error) {
	address, err := cluster.address(ctx, pod, evmPort)
	if err != nil {
		return "", err
	}
	chainID, err := quantity(ctx, address, "eth_chainId")
	if err != nil {
		return "", err
	}
	key := sha256.Sum256([]byte(d.Sender))
	raw := signLegacy(key[:], chainID, [][]byte{integer(d.Nonce), nil, integer(d.Gas), nil, nil, d.Code})
	return call[string](ctx, address, "eth_sendRawTransaction", "0x"+hex.EncodeToString(raw))
}

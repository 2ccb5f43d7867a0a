package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"
)

type evmConnection struct {
	address         string
	chainID, height uint64
}

func (*evm) connect(ctx context.Context, endpoint Endpoint) (burstConnection, error) {
	// Besu limits the number of open connections, including idle ones.
	context.AfterFunc(ctx, httpClient.CloseIdleConnections)
	ctx, cancel := context.WithTimeout(ctx, burstTimeout)
	defer cancel()
	chainID, err := quantity(ctx, endpoint.Address, "eth_chainId")
	if err != nil {
		return nil, err
	}
	height, err := quantity(ctx, endpoint.Address, "eth_blockNumber")
	return &evmConnection{endpoint.Address, chainID, height}, err
}

// logCopies is how often a transaction with data logs that data.
const logCopies = 15

// prepare signs a transfer of no value to an address without code, which cannot revert. With data, it signs a contract
// creation that logs the data instead. Its receipt grows the node's database much faster than the data alone.
func (c *evmConnection) prepare(account string, nonce uint64, data []byte) (string, func(context.Context) error) {
	key := sha256.Sum256([]byte(account))
	to, gas := key[:20], uint64(21_000)
	if data != nil {
		// CODECOPY of the whole code to memory, LOG0 of that memory, and STOP.
		code := slices.Concat([]byte{0x38, 0x60, 0, 0x60, 0, 0x39}, bytes.Repeat([]byte{0x38, 0x60, 0, 0xa0}, logCopies), []byte{0})
		to, gas, data = nil, 200_000+(68+8*logCopies)*uint64(len(data)), append(code, data...)
	}
	raw := signLegacy(key[:], c.chainID, [][]byte{integer(nonce), nil, integer(gas), to, nil, data})
	return "0x" + hex.EncodeToString(keccak(raw)), func(ctx context.Context) error {
		_, err := call[string](ctx, c.address, "eth_sendRawTransaction", "0x"+hex.EncodeToString(raw))
		return err
	}
}

// nextBlock reads all new blocks at once, because an overloaded node can take longer for a request than for a block.
func (c *evmConnection) nextBlock(ctx context.Context) (ids []string, err error) {
	err = Eventually(ctx, 2*burstTimeout, 100*time.Millisecond, func() error {
		height, err := quantity(ctx, c.address, "eth_blockNumber")
		if height <= c.height {
			return errors.Join(fmt.Errorf("block %d is missing", c.height+1), err)
		}
		blocks, err := readBlocks(ctx, c.address, c.height+1, height)
		for _, block := range blocks {
			c.height, ids = height, append(ids, block.Transactions...)
		}
		return err
	})
	return ids, err
}

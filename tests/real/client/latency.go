package client

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"
)

// QuietLatency returns the median time from sending a transaction to its receipt, on an EVM chain without other traffic.
//
// The pauses before the transactions cover `cycle` evenly, so the result does not depend on when a block is due.
// `cycle` must be a multiple of the block period.
func QuietLatency(ctx context.Context, endpoint Endpoint, count int, cycle time.Duration) (time.Duration, error) {
	const warmUp = 5
	connection, err := (&evm{}).connect(ctx, endpoint)
	if err != nil {
		return 0, err
	}
	account := rand.Text()
	var latencies []time.Duration
	for index := range warmUp + count {
		id, submit := connection.prepare(account, uint64(index), nil)
		if err := Sleep(ctx, cycle*time.Duration(index%count)/time.Duration(count)); err != nil {
			return 0, err
		}
		sent := time.Now()
		if err := submit(ctx); err != nil {
			return 0, err
		}
		err := Eventually(ctx, burstTimeout, 20*time.Millisecond, func() error {
			receipt, err := call[*struct{}](ctx, endpoint.Address, "eth_getTransactionReceipt", id)
			if receipt == nil {
				return errors.Join(errors.New("transaction "+id+" has no receipt"), err)
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
		latencies = append(latencies, time.Since(sent))
	}
	return slices.Sorted(slices.Values(latencies[warmUp:]))[count/2], nil
}

// IdleBlocks counts the blocks that an EVM chain produces during this time.
func IdleBlocks(ctx context.Context, endpoint Endpoint, duration time.Duration) (uint64, error) {
	before, err := quantity(ctx, endpoint.Address, "eth_blockNumber")
	if err = errors.Join(err, Sleep(ctx, duration)); err != nil {
		return 0, err
	}
	after, err := quantity(ctx, endpoint.Address, "eth_blockNumber")
	return after - before, err
}

package real

import "log"

func init() {
	// Without flags, GoQuorum moves both limits toward 700,000,000 from block 1 on.
	register(keepGasLimit("gas-limit-low", 30_000_000), "goquorum-qbft", "goquorum-raft")
	register(keepGasLimit("gas-limit-high", 2_000_000_000), "goquorum-qbft")
}

func keepGasLimit(name string, limit uint64) scenario {
	return withClientOptions(name, object{"gasLimit": limit}, func(r *run) {
		for range 3 {
			// Raft produces a block only for a transaction.
			r.must("test", chainName)
			found := r.blockGasLimit()
			log.Printf("the latest block has a gas limit of %d", found)
			if found != limit {
				r.errorf("the gas limit is %d, expected %d", found, limit)
			}
		}
	})
}

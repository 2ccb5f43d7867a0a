package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
)

// largeGenesis compares a chain whose genesis file has 29 MiB with a chain whose file is small.
func largeGenesis(b bench) []figure {
	b = b.withPlane()
	defer b.stopPlane()
	b.run("chain create first --stack evm --nodes 1 --client-chain-id 7000 --output-dir first")
	small := must(os.ReadFile(filepath.Join(b.work, "first/evm/first/genesis.json")))
	accounts, random := []byte(`"alloc": {`), make([]byte, 20+128)
	for len(accounts) < 29<<20 {
		must(rand.Read(random))
		accounts = fmt.Appendf(accounts, "\n\"0x%x\": {\"balance\": \"1\", \"code\": \"0x%x\"},", random[:20], random[20:])
	}
	large := bytes.Replace(small, []byte(`"alloc": {`), accounts, 1)
	for name, genesis := range map[string][]byte{"small": small, "large": large} {
		spec := `spec:
  stack: evm
  services: {client: {options: {genesis: genesis.json}}}
  nodes:
  - {name: a, services: {client: {options: {nodeKeyFile: first/evm/first/node0/nodekey}}}}
  - {name: b, options: {validator: false}}`
		// Two chains of a cluster cannot have the same ID.
		genesis = bytes.Replace(genesis, []byte(`"chainId": 7000`), fmt.Append(nil, `"chainId": `, len(genesis)), 1)
		check(os.WriteFile(filepath.Join(b.work, "genesis.json"), genesis, 0o600))
		check(os.WriteFile(filepath.Join(b.work, "chain.yaml"), []byte(spec), 0o600))
		b.run("chain create -f chain.yaml " + name)
		b.run("chain wait --for=condition=NodesReady " + name)
	}
	megabytes := func() float64 {
		return float64(len(b.output("kubectl get --raw /api/v1/namespaces/default/configmaps?labelSelector=chain.dev/chain=large"))) / 1e6
	}
	created := megabytes()
	b.run("chain apply large --clients-from namespace")
	b.run("chain apply large --clients-from chain")
	stop := func(chain string) func() sample {
		return func() sample {
			defer b.run("chain start b --chain " + chain)
			return b.run("chain stop b --chain " + chain)
		}
	}
	ours, theirs := inTurn(8, stop("large"), stop("small"))
	const stopping, beside = "`stop` with a genesis file of 29 MiB", "a small file"
	return []figure{
		{
			work: "ConfigMaps of a 29 MiB genesis file, after three configurations and eight stops", unit: "MB", value: megabytes(),
			peer: "after `create`", peerValue: created, limit: 1.05,
		},
		{work: stopping, unit: "ms", value: ours.ms, peer: beside, peerValue: theirs.ms, limit: 1.5},
	}
}

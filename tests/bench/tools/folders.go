package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// folders compares `--output-dir` with the generators of Fabric and Besu.
func folders(b bench) []figure {
	const fabric = "--stack fabric --channel mychannel "
	const cryptogen = "cryptogen generate --config crypto-config.yaml"
	return []figure{
		b.besideGenerator("Fabric, 5 nodes, into a folder", 11, fabric+"--orgs 2 --peers 2 --orderers 1",
			map[string]string{"crypto-config.yaml": cryptoConfig(2, 2, 1), "configtx.yaml": configtx()},
			cryptogen, "configtxgen -configPath . -profile Bench -channelID mychannel -outputBlock mychannel.block"),
		b.besideGenerator("Fabric, 205 nodes, into a folder", 7, fabric+"--orgs 20 --peers 10 --orderers 5",
			map[string]string{"crypto-config.yaml": cryptoConfig(20, 10, 5)},
			cryptogen, "sync"),
		b.besideGenerator("Besu, 100 nodes, into a folder", 5, "--stack evm --nodes 100",
			map[string]string{"qbft.json": besuConfig},
			"besu operator generate-blockchain-config --config-file=qbft.json --to=network"),
	}
}

// besideGenerator times `create` with the flags, and the generator's commands with its input files.
func (b bench) besideGenerator(work string, rounds int, flags string, inputs map[string]string, commands ...string) figure {
	var programs []string
	for _, command := range commands {
		programs = append(programs, strings.Fields(command)[0])
	}
	if missing := notInstalled(programs...); missing != "" {
		return skipped(work, missing)
	}
	ours, theirs := inTurn(rounds,
		func() sample { return b.inNewFolder(nil, "chain create bench --output-dir network "+flags) },
		func() sample { return b.inNewFolder(inputs, commands...) })
	return timed(work, ours, "`"+strings.Join(programs, "` and `")+"`", theirs)
}

// inNewFolder returns the total time of the commands. It syncs first, so that they do not wait for earlier writes.
func (b bench) inNewFolder(inputs map[string]string, commands ...string) (total sample) {
	b.work = must(os.MkdirTemp(b.work, "folder"))
	for name, text := range inputs {
		check(os.WriteFile(filepath.Join(b.work, name), []byte(text), 0o600))
	}
	b.run("sync")
	for _, command := range commands {
		total.ms += b.run(command).ms
	}
	return total
}

func cryptoConfig(organizations, peers, orderers int) string {
	organization := func(name string, nodes, users int) string {
		const entry = "- {Name: %[1]s, Domain: %[1]s, EnableNodeOUs: true, Template: {Count: %d}, Users: {Count: %d}}\n"
		return fmt.Sprintf(entry, name, nodes, users)
	}
	text := "OrdererOrgs:\n" + organization("ordering", orderers, 0) + "PeerOrgs:\n"
	for number := range organizations {
		text += organization(fmt.Sprint("org", number+1), peers, 1)
	}
	return text
}

// configtx describes a channel of the network of cryptoConfig(2, 2, 1).
func configtx() string {
	organization := func(name, kind string) string {
		rule := fmt.Sprintf(`{Type: Signature, Rule: "OR('%s.member')"}`, name)
		return fmt.Sprintf("Name: %[1]s, ID: %[1]s, MSPDir: crypto-config/%[2]sOrganizations/%[1]s/msp, "+
			"Policies: {Readers: %[3]s, Writers: %[3]s, Admins: %[3]s}", name, kind, rule)
	}
	const certificate = "crypto-config/ordererOrganizations/ordering/orderers/orderer0.ordering/tls/server.crt"
	return fmt.Sprintf(`
Profiles:
  Bench:
    Capabilities: {V2_0: true}
    Policies: &policies
      Readers: {Type: ImplicitMeta, Rule: ANY Readers}
      Writers: {Type: ImplicitMeta, Rule: ANY Writers}
      Admins: {Type: ImplicitMeta, Rule: MAJORITY Admins}
      BlockValidation: {Type: ImplicitMeta, Rule: ANY Writers}
    Orderer:
      OrdererType: etcdraft
      Policies: *policies
      EtcdRaft:
        Consenters: [{Host: orderer0, Port: 7050, ClientTLSCert: %[1]s, ServerTLSCert: %[1]s}]
      Organizations: [{%s, OrdererEndpoints: ["orderer0:7050"]}]
    Application:
      Policies: *policies
      Organizations: [{%s}, {%s}]
`, certificate, organization("ordering", "orderer"), organization("org1", "peer"), organization("org2", "peer"))
}

const besuConfig = `{
  "genesis": {
    "config": {"chainId": 1337, "berlinBlock": 0, "qbft": {"blockperiodseconds": 2}},
    "gasLimit": "0x1fffffffffffff",
    "difficulty": "0x1"
  },
  "blockchain": {"nodes": {"generate": true, "count": 100}}
}`

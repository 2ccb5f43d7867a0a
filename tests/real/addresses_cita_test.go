package real

import (
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"chain.dev/real/client"
)

// Two parties run one genesis validator of CITA-Cloud v4.0.0 each, so the chain needs the link between their clusters.

func init() {
	registerNetwork(network{
		name: "cita-addresses", protocol: "cita", voters: 1, voterFormat: "node%d",
		partnerNodes: map[string][]string{"beta": {"node0"}},
		scenarios:    []scenario{{name: "network-outage", create: createCitaTogether, steps: cutLink}},
	})
}

var citaAddress = regexp.MustCompile(`0x[0-9a-f]{40}`)

func createCitaTogether(r *run) {
	r.becomeParty("alpha")
	beta := r.party("beta")
	var accounts []string
	for _, party := range r.parties() {
		accounts = append(accounts, citaAddress.FindString(party.stdout(binary, "run", "account-create", "--stack=cita-cloud")))
	}
	for index, party := range r.parties() {
		kms := object{"databaseFile": accounts[index] + "/kms.db", "passwordFile": accounts[index] + "/key_file"}
		text, err := json.Marshal(object{"spec": object{
			"stack": "cita-cloud", "expose": object{"type": "NodePort"},
			"nodes": []object{{"services": object{"kms": object{"options": kms}}}},
		}})
		r.check(err)
		r.check(os.WriteFile(filepath.Join(party.cluster.Home, "party.yaml"), text, 0o600))
		party.must("create", chainName, "-f", "party.yaml", "--expose-peers-only", "--authorities", strings.Join(accounts, ","),
			"--super-admin", accounts[0], "--controller-genesis-timestamp=1700000000000")
	}
	// The nodes learn of each other only after they have started.
	for _, party := range r.parties() {
		party.kubectl("rollout", "status", "statefulset/"+chainName+"-0", timeoutFlag())
	}
	r.shareAllBundles()
	var err error
	beta.ledger, err = client.Open(beta.cluster, r.protocol)
	r.check(err)
	r.awaitHealthy()
	r.startTraffic()
	beta.traffic = r.traffic
}

// setLink calls CHAIN_TEST_LINK, a program that cuts or restores the connection between the parties' clusters.
func setLink(state string) outcome { return execute(exec.Command(os.Getenv("CHAIN_TEST_LINK"), state)) }

func cutLink(r *run) {
	if os.Getenv("CHAIN_TEST_LINK") == "" {
		r.check(errors.New("set CHAIN_TEST_LINK"))
	}
	r.withoutRestarts(func() {
		r.succeed(setLink("down"))
		defer setLink("up")
		r.sleep(20 * time.Second)
		if r.traffic.AwaitCommit(50*time.Second) == nil {
			r.errorf("the chain commits without the link")
		}
		r.succeed(setLink("up"))
		start := time.Now()
		r.awaitCommit()
		log.Printf("the chain resumed %.0fs after the link", time.Since(start).Seconds())
	})
}

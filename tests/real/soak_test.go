package real

import (
	"cmp"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"chain.dev/real/client"
)

const soakBFT = "fabric-bft-couchdb"

type soakNetwork struct {
	network
	steps int
}

func soakNetworks() []soakNetwork {
	private := func(spec object) {
		delete(spec, "peers")
		spec["orgs"] = []object{{"name": "org1", "peers": 2}, {"name": "org2", "peers": 2}}
		chaincode := spec["chaincodes"].([]object)[0]
		chaincode["channel"] = client.FabricChannel
		chaincode["collections"] = []object{{"name": privateCollection, "policy": "OR('Org1MSP.member','Org2MSP.member')", "maxPeerCount": 3}}
	}
	return []soakNetwork{
		{variant("goquorum-qbft", "goquorum-qbft", func(object) {}), 100},
		{variant("fabric-2.5", "fabric-2.5", private), 100},
		{besu(), 30},
		{variant("fabric-bft", soakBFT, func(spec object) {
			private(spec)
			spec["services"].(object)["state-db"] = object{"plugin": "couchdb", "image": image("couchdb:3.4.3")}
		}), 30},
		{cita(), 30},
		{quorumParties("parties-goquorum"), 15},
		{fabricParties("parties-fabric", 3, 2), 15},
	}
}

// soak is one network that lives through a sequence of steps.
type soak struct {
	*run
	step soakStep
	// folder outlives the steps.
	folder  string
	backups []soakBackup
	// undo is the state before the last change, if `rollback` can return to it.
	undo    *soakRevision
	private privateWrites
	// damaged means that the current step has caused a failure, so errors may need a remedy.
	damaged bool
	// poweredOff allows the remedies that are safe only while the failed Kubernetes node is off.
	poweredOff bool
	// These fields count steps, commands that still ran at the time of their disturbance, and commands from `doctor`.
	passed, disturbed, remedies int
}

// TestSoak runs random changes and failures on each network. See docs/contributing/testing.md.
func TestSoak(t *testing.T) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	rows := "\nNETWORK\tSEED\tSTEPS\tTRANSACTIONS\tPRIVATE WRITES\tDISTURBED COMMANDS\tREMEDIES\n"
	for _, n := range soakNetworks() {
		t.Run(n.name, func(t *testing.T) {
			if interrupted.Err() != nil || os.Getenv("CHAIN_TEST_POWER") == "" {
				t.Fatal(cmp.Or(interrupted.Err(), fmt.Errorf("set CHAIN_TEST_POWER; see docs/contributing/testing.md")))
			}
			seed, steps := n.sequence(t)
			log.Printf("soak: %s, seed %s: %s", n.name, seed, formatSteps(steps))
			s := &soak{run: &run{chain: newChain(n.network), t: t}, folder: t.TempDir()}
			defer func() {
				s.disconnect()
				s.private.close()
				if t.Failed() && keepFailed {
					log.Printf("keeping namespace %s", s.cluster.Namespace)
				} else {
					s.remove()
				}
				if t.Failed() {
					t.Logf("seed %s failed after %d steps; to replay them, run:\nCHAIN_TEST_OLD_BINARY='%s' CHAIN_TEST_REPLAY='%s' make test-soak RUN=%s",
						seed, s.passed, oldBinary, formatSteps(steps[:min(s.passed+1, len(steps))]), n.name)
				}
				rows += fmt.Sprintf("%s\t%s\t%d of %d\t%d\t%d\t%d\t%d\n", n.name, seed, s.passed, len(steps),
					results[len(results)-1].traffic.Acknowledged, s.private.count, s.disturbed, s.remedies)
			}()
			s.execute(scenario{
				name:    "soak",
				initial: &settings{storage: object{"size": fmt.Sprintf("%dGi", volumeKiB>>20)}},
				create:  func(*run) { s.begin() },
				steps:   func(*run) { s.runSteps(steps) },
			})
		})
	}
	fmt.Fprint(table, rows)
	table.Flush()
}

// sequence returns the steps that the environment selects.
func (n soakNetwork) sequence(t *testing.T) (seed string, steps []soakStep) {
	kinds := stepKinds(n.network)
	if list := os.Getenv("CHAIN_TEST_REPLAY"); list != "" {
		steps, err := parseSteps(kinds, list)
		if err != nil {
			t.Fatalf("CHAIN_TEST_REPLAY: %v", err)
		}
		return "replay", steps
	}
	number := func(variable string, fallback int) uint64 {
		value, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), strconv.Itoa(fallback)), 10, 63)
		if err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
		return value
	}
	skipped := strings.Split(os.Getenv("CHAIN_TEST_SKIP"), ",")
	kinds = slices.DeleteFunc(kinds, func(kind stepKind) bool { return slices.Contains(skipped, kind.name) })
	value := number("CHAIN_TEST_SEED", rand.IntN(1_000_000))
	return fmt.Sprint(value), generateSteps(kinds, value, int(number("CHAIN_TEST_STEPS", n.steps)))
}

func (s *soak) isFabric() bool { return s.protocol == "fabric" }

// begin creates the network and starts the clients.
func (s *soak) begin() {
	if s.partnerNodes != nil {
		s.beginWithParties()
		return
	}
	s.kubernetesNodes()
	s.becomeNewUser()
	withOldBinary(func() {
		s.create()
		if s.isFabric() {
			s.traffic.Reloads.Store(true)
			s.fabric().BlockCache = map[string][]client.Block{}
			s.private.start(s.cluster, s.fabric())
		}
		if oldBinary != "" {
			s.backUp()
		}
	})
	if oldBinary != "" {
		s.change("", "apply")
	}
	s.must("plugin", "install", "./soak-addon", "-y")
	s.checkInvariants()
}

func (s *soak) runSteps(steps []soakStep) {
	t := s.t
	for index, step := range steps {
		start := time.Now()
		log.Printf("soak: step %d of %d: %s", index+1, len(steps), step)
		s.step, s.damaged = step, step.window == 0
		// The cleanup of the subtest ends the failure, also if the step fails.
		t.Run(fmt.Sprintf("%d-%s", index+1, step.name), func(t *testing.T) {
			s.t = t
			step.run(s)
		})
		if s.t = t; !t.Failed() {
			s.checkInvariants()
		}
		if t.Failed() {
			t.FailNow()
		}
		s.passed++
		log.Printf("soak: step %d passed after %.0fs", s.passed, time.Since(start).Seconds())
	}
	s.forgetBlocks(s.nodes()...)
}

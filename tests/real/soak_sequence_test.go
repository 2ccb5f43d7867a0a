package real

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var disturbances = []string{"kill", "race", "unlock"}

// stepKind is a change or a failure. It must be valid in every state of the network, so that any list of steps can be replayed.
type stepKind struct {
	run  func(*soak)
	name string
	// weight is how often the kind occurs in each round of the generator.
	weight int
	// window is the longest delay of a disturbance. It is zero for a failure.
	window    time.Duration
	arguments []string
}

// stepKinds lists the steps of a network. A new row changes the sequence of every seed.
func stepKinds(n network) []stepKind {
	if n.partnerNodes != nil {
		return partyStepKinds(n)
	}
	const short, medium, long = time.Second, 8 * time.Second, 45 * time.Second
	nodes := (&chain{network: n}).nodes()
	keys := slices.Clone(nodes)
	var own []stepKind
	renew := stepKind{(*soak).renew, "renew", 1, long, nil}
	loseTwo := stepKind{func(s *soak) { s.loseVolumes(s.voter(1), s.voter(2)) }, "lose-two-volumes", 1, 0, nil}
	switch n.protocol {
	case "fabric":
		keys = append(keys, "User1@org1", "Admin@org2", "org1 --key=ca", "org2 --key=tls-ca", "org2 --key=ca-certificates",
			"orderer --key=ca", "orderer --key=tls-ca")
		if n.name == soakBFT {
			keys = append(keys, "peer1.org1 --key=couchdb")
		}
		own = []stepKind{
			renew, loseTwo,
			{reversible((*soak).togglePeer), "peer", 1, medium, nil},
			{reversible((*soak).toggleOrganization), "organization", 1, medium, nil},
			{reversible((*soak).toggleChannel), "channel", 1, short, nil},
			{reversible((*soak).toggleChaincode), "chaincode", 1, medium, nil},
		}
	case "cita":
		keys, own = append(keys, "super-admin"), []stepKind{renew}
	default:
		own = []stepKind{loseTwo}
	}
	return append(own, []stepKind{
		{(*soak).toggleVoter, "voter", 2, medium, nil},
		{reversible((*soak).toggleAddon), "addon", 2, short, nil},
		{reversible((*soak).toggleImage), "image", 1, long, nil},
		{(*soak).rotateKey, "rotate", 2, long, keys},
		{(*soak).rollBack, "rollback", 2, short, nil},
		{(*soak).backUp, "backup", 2, medium, []string{"rolling", "minimal", "consistent"}},
		{(*soak).restore, "restore", 2, medium, strings.Fields("0 1 2 3 4 5 6 7 8 9 10 11")},
		{(*soak).drain, "drain", 1, 0, nodes},
		{(*soak).cut, "cut", 1, 0, nodes},
		{(*soak).losePower, "power-off", 1, 0, nodes},
		{(*soak).freezeNode, "freeze", 2, 0, nodes},
		{func(s *soak) { s.loseVolumes(s.step.argument) }, "lose-volume", 2, 0, nodes},
		{(*soak).fill, "fill-volume", 1, 0, nodes},
		{(*soak).freezeQuorum, "freeze-quorum", 1, 0, nil},
		{(*soak).blackOut, "blackout", 1, 0, nil},
	}...)
}

// soakStep has the text form `[DISTURBANCE DELAY] KIND [ARGUMENT]`.
type soakStep struct {
	stepKind
	disturbance, argument string
	delay                 time.Duration
}

func (s soakStep) String() string {
	text := strings.TrimSpace(s.name + " " + s.argument)
	if s.disturbance == "" {
		return text
	}
	return fmt.Sprintf("%s %s %s", s.disturbance, s.delay, text)
}

// generateSteps shuffles all kinds for each round, so that even a short run has every kind. It disturbs half of the changes.
func generateSteps(kinds []stepKind, seed uint64, count int) (steps []soakStep) {
	random := rand.New(rand.NewPCG(seed, 0))
	var round []stepKind
	for _, kind := range kinds {
		round = append(round, slices.Repeat([]stepKind{kind}, kind.weight)...)
	}
	for len(steps) < count && len(round) > 0 {
		for _, index := range random.Perm(len(round)) {
			step := soakStep{stepKind: round[index]}
			if step.arguments != nil {
				step.argument = step.arguments[random.IntN(len(step.arguments))]
			}
			if step.window > 0 && random.IntN(2) == 0 {
				// Kills are twice as likely as each other disturbance. Short delays are more likely, because most writes come early.
				step.disturbance = disturbances[random.IntN(len(disturbances)+1)%len(disturbances)]
				step.delay = time.Duration(random.Float64() * random.Float64() * float64(step.window)).Round(10 * time.Millisecond)
			}
			steps = append(steps, step)
		}
	}
	return steps[:min(count, len(steps))]
}

func formatSteps(steps []soakStep) string {
	var texts []string
	for _, step := range steps {
		texts = append(texts, step.String())
	}
	return strings.Join(texts, "; ")
}

func parseSteps(kinds []stepKind, list string) (steps []soakStep, err error) {
	for text := range strings.SplitSeq(list, ";") {
		var step soakStep
		words := strings.Fields(text)
		if len(words) > 2 && slices.Contains(disturbances, words[0]) {
			if step.delay, err = time.ParseDuration(words[1]); err != nil {
				return nil, err
			}
			step.disturbance, words = words[0], words[2:]
		}
		index := slices.IndexFunc(kinds, func(kind stepKind) bool { return len(words) > 0 && kind.name == words[0] })
		if index < 0 || step.disturbance != "" && kinds[index].window == 0 {
			return nil, fmt.Errorf("this network has no step %q", text)
		}
		step.stepKind, step.argument = kinds[index], strings.Join(words[1:], " ")
		if (step.arguments != nil || step.argument != "") && !slices.Contains(step.arguments, step.argument) {
			return nil, fmt.Errorf("step %q: the valid arguments are %q", text, step.arguments)
		}
		steps = append(steps, step)
	}
	return steps, nil
}

func TestUnitSoakSequences(t *testing.T) {
	for _, n := range soakNetworks() {
		kinds, seen := stepKinds(n.network), map[string]bool{}
		for seed := range uint64(20) {
			steps := generateSteps(kinds, seed, n.steps)
			text := formatSteps(steps)
			if len(steps) != n.steps || seen[text] || !strings.HasPrefix(formatSteps(generateSteps(kinds, seed, 200)), text) {
				t.Errorf("%s: seed %d has no fixed sequence of its own: %s", n.name, seed, text)
			}
			seen[text] = true
			if parsed, err := parseSteps(kinds, text); err != nil || formatSteps(parsed) != text {
				t.Errorf("%s: cannot replay %s: %v", n.name, text, err)
			}
			for _, kind := range kinds {
				if !slices.ContainsFunc(steps, func(step soakStep) bool { return step.name == kind.name }) {
					t.Errorf("%s: seed %d has no step %s", n.name, seed, kind.name)
				}
			}
			for _, step := range steps {
				seen[step.disturbance] = true
			}
		}
		for _, disturbance := range disturbances {
			if !seen[disturbance] {
				t.Errorf("%s: no step has the disturbance %s", n.name, disturbance)
			}
		}
	}
}

func TestUnitSoakRejectsInvalidSteps(t *testing.T) {
	for _, text := range []string{"", "peer", "voter 1", "freeze", "freeze node9", "kill voter", "kill soon voter", "kill 1s blackout"} {
		if _, err := parseSteps(stepKinds(besu()), text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

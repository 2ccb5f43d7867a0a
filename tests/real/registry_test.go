package real

import (
	"log"
	"slices"
)

var (
	registeredNetworks  []network
	registeredScenarios = map[string][]scenario{}
)

// register appends a scenario to the named networks. Call it from an init function.
func register(s scenario, networks ...string) {
	for _, name := range networks {
		registeredScenarios[name] = append(registeredScenarios[name], s)
	}
}

// registerNetwork adds a network with its scenarios. Call it from an init function.
func registerNetwork(n network) { registeredNetworks = append(registeredNetworks, n) }

// allNetworks combines the standard networks with the registered networks and scenarios.
func allNetworks() []network {
	all := slices.Concat(networks(), registeredNetworks)
	for name, scenarios := range registeredScenarios {
		index := slices.IndexFunc(all, func(n network) bool { return n.name == name })
		if index < 0 {
			log.Fatalf("scenario %s is registered for the unknown network %s", scenarios[0].name, name)
		}
		all[index].scenarios = slices.Concat(all[index].scenarios, scenarios)
	}
	return all
}

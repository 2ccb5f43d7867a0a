package main

import (
	"testing"

	"k8s.io/client-go/tools/cache"
)

func TestAddresses(t *testing.T) {
	a := newAddresses("10.0.0.0/29")
	take := func(name, want string) {
		t.Helper()
		if got, err := a.take(cache.NewObjectName("default", name)); got != want {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
		}
	}
	// One address from an earlier process, and one of a pod in the host network.
	a.keep(cache.NewObjectName("default", "old"), "10.0.0.2")
	a.keep(cache.NewObjectName("default", "host"), nodeAddress)

	take("a", "10.0.0.1")
	take("b", "10.0.0.3")
	take("a", "10.0.0.1")
	take("old", "10.0.0.2")

	// A released address is reused last.
	a.release(cache.NewObjectName("default", "a"))
	a.release(cache.NewObjectName("default", "never seen"))
	take("c", "10.0.0.4")
	take("d", "10.0.0.5")
	take("e", "10.0.0.6")
	take("f", "10.0.0.7")
	take("g", "10.0.0.1")
	take("h", "")
}

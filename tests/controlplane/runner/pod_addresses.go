package main

import (
	"fmt"
	"net/netip"
	"sync"

	"k8s.io/client-go/tools/cache"
)

// addresses assigns a unique address to each pod. It assigns them round-robin, so that a released
// address is not reused soon.
type addresses struct {
	from netip.Prefix

	mutex sync.Mutex
	last  netip.Addr
	pods  map[cache.ObjectName]netip.Addr
	taken map[netip.Addr]cache.ObjectName
}

func newAddresses(from string) *addresses {
	prefix := netip.MustParsePrefix(from).Masked()
	return &addresses{
		from:  prefix,
		last:  prefix.Addr(),
		pods:  map[cache.ObjectName]netip.Addr{},
		taken: map[netip.Addr]cache.ObjectName{},
	}
}

// take returns the address of a pod. The address stays the same until it is released.
func (a *addresses) take(pod cache.ObjectName) (string, error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if address, found := a.pods[pod]; found {
		return address.String(), nil
	}
	for range 1 << (a.from.Addr().BitLen() - a.from.Bits()) {
		a.last = a.last.Next()
		if !a.from.Contains(a.last) {
			// Skip the first address, which is the network address.
			a.last = a.from.Addr().Next()
		}
		if _, found := a.taken[a.last]; !found {
			a.pods[pod], a.taken[a.last] = a.last, pod
			return a.last.String(), nil
		}
	}
	return "", fmt.Errorf("all addresses of %s are in use", a.from)
}

// keep records the existing address of a pod, which an earlier process may have assigned.
func (a *addresses) keep(pod cache.ObjectName, text string) {
	address, err := netip.ParseAddr(text)
	if err != nil || !a.from.Contains(address) {
		return
	}
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.pods[pod], a.taken[address] = address, pod
}

func (a *addresses) release(pod cache.ObjectName) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	delete(a.taken, a.pods[pod])
	delete(a.pods, pod)
}

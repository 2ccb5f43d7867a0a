package real

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"chain.dev/real/client"
)

// privateSamples is about how many private values each check reads from each peer.
const privateSamples = 10

// privateWrites writes to the private data collection throughout a soak run.
type privateWrites struct {
	// Mutex is held during each write, so a caller that holds it pauses the writes.
	sync.Mutex
	// keys must be on every member of the collection. count also includes the writes that a restore has discarded.
	keys   []string
	count  int
	cancel context.CancelFunc
	writer sync.WaitGroup
}

func (p *privateWrites) start(cluster *client.Cluster, fabric *client.Fabric) {
	ctx, cancel := context.WithCancel(interrupted)
	p.cancel = cancel
	p.writer.Go(func() {
		for turn := 0; client.Sleep(ctx, 2*client.SendInterval) == nil; turn++ {
			pods := slices.DeleteFunc(cluster.Pods("peer"), func(pod client.Pod) bool { return !pod.Ready || !strings.HasSuffix(pod.Node, ".org1") })
			if len(pods) == 0 {
				continue
			}
			p.Lock()
			attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
			if key := rand.Text(); fabric.PutPrivate(attempt, pods[turn%len(pods)], privateCollection, key, key) == nil {
				p.keys = append(p.keys, key)
				p.count++
			}
			cancel()
			p.Unlock()
		}
	})
}

func (p *privateWrites) close() {
	if p.cancel != nil {
		p.cancel()
	}
	p.writer.Wait()
}

func (p *privateWrites) acknowledged() []string {
	p.Lock()
	defer p.Unlock()
	return slices.Clone(p.keys)
}

// checkPrivateValues waits for a new private write, and then reads a sample from the members of the collection.
func (s *soak) checkPrivateValues() {
	keys := s.private.acknowledged()
	s.await(func() error {
		if len(s.private.acknowledged()) == len(keys) {
			return errors.New("the client cannot commit private data")
		}
		return nil
	})
	// The sample is denser among the values of the last step.
	var sample []string
	for age := 1; age <= len(keys); age += min(age, len(keys)/privateSamples+1) {
		sample = append(sample, keys[len(keys)-age])
	}
	s.awaitPrivateValues(without(s.others, extraOrganizationPeer), sample)
}

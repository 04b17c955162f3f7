package main

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tikv/client-go/v2/tikv"
)

// Kills the process of the local cluster that listens at `address`.
func (s *session) kill(address string) {
	var cluster struct {
		Processes []struct {
			Address string
			Pid     int
		}
	}
	ok(json.Unmarshal(must(os.ReadFile(s.cluster)), &cluster))
	for _, process := range cluster.Processes {
		if process.Address == address && process.Pid > 0 {
			ok(syscall.Kill(process.Pid, syscall.SIGKILL))
			return
		}
	}
	that(false, "%s lists no running process at %s", s.cluster, address)
}

// The deadlock detector runs on the store that leads the cluster's first region.
func checkDeadlockWithoutDetector(s *session) {
	// The session's own PD client sees only its keyspace.
	pd := must(tikv.NewPDClient(s.pd))
	defer pd.Close()
	s.split("")
	names := s.namesOnTwoStores()
	// Else the time would include the client's search for a new leader of its keys.
	var detector string
	s.await("the detector's store leads neither key", func() bool {
		others := []string{s.leaderOf(s.key(names[0])), s.leaderOf(s.key(names[1]))}
		if first := must(pd.GetRegion(s.ctx, nil)); first != nil && first.Leader.GetStoreId() != 0 {
			detector = must(pd.GetStore(s.ctx, first.Leader.GetStoreId())).Address
			if !slices.Contains(others, detector) {
				return true
			}
		}
		s.offerLeadership(pd, nil, others...)
		return false
	})
	took := s.deadlock(names, func() { s.kill(detector) })
	s.note("reported %d ms after the kill", took.Milliseconds())
}

func checkWithoutPDLeader(s *session) {
	before := s.put("k", "before")
	s.kill(strings.TrimPrefix(s.client.GetPDClient().GetLeaderURL(), "http://"))
	killed := time.Now()
	after := s.begin(onePC).set("k", "after").commit()
	s.note("first commit after %d ms", time.Since(killed).Milliseconds())
	that(after > before, "commit timestamp %d follows %d", after, before)
	s.expectAt(before, "k", "before")
	s.expect("k", "after")
}

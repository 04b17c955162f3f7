package main

import (
	"encoding/json"
	"os"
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
	took := s.deadlock(s.namesOnTwoStores(), func() {
		leader := must(pd.GetRegion(s.ctx, nil)).Leader
		s.kill(must(pd.GetStore(s.ctx, leader.GetStoreId())).Address)
	})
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

package main

import (
	"fmt"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/tikvrpc/interceptor"
	"github.com/tikv/client-go/v2/txnkv/txnsnapshot"
)

// The client falls back to the leader silently, so this reports which request got the value.
func (s *session) readFromReplica(snapshot *txnsnapshot.KVSnapshot, name, want string) (byFollower, stale bool) {
	leader := s.leaderOf(s.key(name))
	snapshot.SetRPCInterceptor(interceptor.NewRPCInterceptor("observer", func(next interceptor.RPCInterceptorFunc) interceptor.RPCInterceptorFunc {
		return func(address string, request *tikvrpc.Request) (*tikvrpc.Response, error) {
			if request.Type == tikvrpc.CmdGet {
				byFollower, stale = address != leader, request.StaleRead
			}
			return next(address, request)
		}
	}))
	got := valueOf(snapshot.Get(s.ctx, s.key(name)))
	that(got == want, "%s is %q instead of %q (follower: %t, stale: %t)", name, got, want, byFollower, stale)
	return byFollower, stale
}

func checkFollowerReads(s *session) {
	s.split("m")
	const rounds = 30
	served := 0
	for round := range rounds {
		value := fmt.Sprint(round)
		s.begin(protocols[round%3]).set("a", value, []string{"b", "z"}[round%2], value).commit()
		snapshot := s.client.GetSnapshot(s.now())
		snapshot.SetReplicaRead(kv.ReplicaReadFollower)
		if byFollower, _ := s.readFromReplica(snapshot, "a", value); byFollower {
			served++
		}
	}
	that(served > rounds/2, "followers served only %d of %d reads", served, rounds)
	snapshot := s.client.GetSnapshot(s.now())
	snapshot.SetReplicaRead(kv.ReplicaReadFollower)
	s.compare(snapshot, model{"a": "29", "b": "28", "z": "29"}, "", lastName)
	s.note("followers served %d of %d", served, rounds)
}

func checkStaleReads(s *session) {
	ts := s.put("a", "old", "b", "old")
	s.put("a", "new", "b", "")
	staleSnapshot := func() *txnsnapshot.KVSnapshot {
		snapshot := s.client.GetSnapshot(ts)
		snapshot.SetIsStalenessReadOnly(true)
		snapshot.SetReplicaRead(kv.ReplicaReadMixed)
		return snapshot
	}
	s.await("a follower serves the stale read", func() bool {
		byFollower, stale := s.readFromReplica(staleSnapshot(), "a", "old")
		return byFollower && stale
	})
	s.compare(staleSnapshot(), model{"a": "old", "b": "old"}, "", lastName)
	s.await("the stores report a safe timestamp", func() bool {
		safeTS := s.client.GetMinSafeTS(oracle.GlobalTxnScope)
		that(safeTS <= s.now(), "the safe timestamp %d is in the future", safeTS)
		return safeTS > 0
	})
}

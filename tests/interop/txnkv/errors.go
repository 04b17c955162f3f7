package main

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/tikvrpc"
)

func (s *session) prewriteDirectly(startTS uint64, mutation kvrpcpb.Mutation) *kvrpcpb.KeyError {
	response := send[kvrpcpb.PrewriteResponse](s, mutation.Key, tikvrpc.CmdPrewrite, &kvrpcpb.PrewriteRequest{
		Mutations: []*kvrpcpb.Mutation{&mutation}, PrimaryLock: mutation.Key, StartVersion: startTS, LockTtl: longTTL,
		AssertionLevel: kvrpcpb.AssertionLevel_Strict})
	that(len(response.Errors) == 1, "prewrite: %v", response)
	return response.Errors[0]
}

// With API V2 the client strips the keyspace prefix from the keys in an error, and fails the call if one
// lacks it. The deadlock error has its own check.
func checkErrorKeys(s *session) {
	names := func(what any, got []byte, name string) {
		that(bytes.Equal(got, s.key(name)), "key %q instead of %q in %v", got, s.key(name), what)
	}
	locked := func(e *kvrpcpb.KeyError) {
		names(e, e.GetLocked().GetKey(), "b")
		names(e, e.GetLocked().GetPrimaryLock(), "a")
	}
	onlyPair := func(whole *kvrpcpb.KeyError, pairs []*kvrpcpb.KvPair) *kvrpcpb.KeyError {
		that(whole == nil && len(pairs) == 1, "error %v, pairs %v", whole, pairs)
		return pairs[0].Error
	}
	early := s.now()
	s.put("old", "v")
	a, b, old := s.key("a"), s.key("b"), s.key("old")
	c := s.begin(asyncCommit).set("a", "v", "b", "v").committer(longTTL)
	c.SetUseAsyncCommit()
	ok(c.PrewriteAllMutations(s.ctx))
	startTS, now := c.GetStartTS(), s.now()

	locked(send[kvrpcpb.GetResponse](s, b, tikvrpc.CmdGet, &kvrpcpb.GetRequest{Key: b, Version: now}).Error)
	batch := send[kvrpcpb.BatchGetResponse](s, b, tikvrpc.CmdBatchGet, &kvrpcpb.BatchGetRequest{Keys: s.keys("b"), Version: now})
	locked(onlyPair(batch.Error, batch.Pairs))
	scan := send[kvrpcpb.ScanResponse](s, b, tikvrpc.CmdScan, &kvrpcpb.ScanRequest{StartKey: b, EndKey: s.key("c"), Limit: 9, Version: now})
	locked(onlyPair(scan.Error, scan.Pairs))
	locked(s.prewriteDirectly(now, kvrpcpb.Mutation{Key: b}))
	refused := s.lockDirectly(now, longTTL, "b", "b")
	that(len(refused.Errors) == 1, "pessimistic lock: %v", refused)
	locked(refused.Errors[0])

	status := func(key []byte, ts uint64) *kvrpcpb.CheckTxnStatusResponse {
		return send[kvrpcpb.CheckTxnStatusResponse](s, key, tikvrpc.CmdCheckTxnStatus, &kvrpcpb.CheckTxnStatusRequest{
			PrimaryKey: key, LockTs: ts, CallerStartTs: now, CurrentTs: now, VerifyIsPrimary: true})
	}
	primary := status(a, startTS).LockInfo
	that(len(primary.GetSecondaries()) == 1, "the primary lock is %v", primary)
	names(primary, primary.Secondaries[0], "b")
	e := status(s.key("none"), startTS).Error
	names(e, e.GetTxnNotFound().GetPrimaryKey(), "none")
	// The client leaves the keys of this error as they are.
	e = status(b, startTS).Error
	that(bytes.HasSuffix(e.GetPrimaryMismatch().GetLockInfo().GetPrimaryLock(), a), "asking a secondary key: %v", e)

	commit := func(name string, commitTS uint64) *kvrpcpb.KeyError {
		return send[kvrpcpb.CommitResponse](s, s.key(name), tikvrpc.CmdCommit,
			&kvrpcpb.CommitRequest{Keys: s.keys(name), StartVersion: startTS, CommitVersion: commitTS}).Error
	}
	e = commit("none", now)
	that(e.GetRetryable() != "", "commit without a lock: %v", e)

	e = s.prewriteDirectly(early, kvrpcpb.Mutation{Key: old})
	names(e, e.GetConflict().GetKey(), "old")
	names(e, e.GetConflict().GetPrimary(), "old")
	e = s.prewriteDirectly(now, kvrpcpb.Mutation{Key: old, Op: kvrpcpb.Op_Insert})
	names(e, e.GetAlreadyExist().GetKey(), "old")
	e = s.prewriteDirectly(now, kvrpcpb.Mutation{Key: old, Assertion: kvrpcpb.Assertion_NotExist})
	names(e, e.GetAssertionFailed().GetKey(), "old")
	ok(c.CleanupMutations(s.ctx))

	c = s.begin(twoPC).set("pushed", "v").committer(longTTL)
	ok(c.PrewriteAllMutations(s.ctx))
	s.expect("pushed", "")
	startTS = c.GetStartTS()
	e = commit("pushed", startTS+1)
	names(e, e.GetCommitTsExpired().GetKey(), "pushed")
	ok(c.CleanupMutations(s.ctx))
}

// Transactions that stop between two steps of their commit, as if their client had died.

package main

import (
	"strings"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

const (
	shortTTL = 100     // Milliseconds.
	longTTL  = 600_000 // Longer than any check may take.
)

// The client's own committer, to be driven step by step. The smallest key is the primary.
func (t *txn) committer(ttl uint64) transaction.CommitterProbe {
	c := must(transaction.TxnProbe{KVTxn: t.KVTxn}.NewCommitter(0))
	c.SetLockTTL(ttl)
	return c
}

func (s *session) commitPrimary(c transaction.CommitterProbe) error {
	c.SetCommitTS(s.now())
	return c.CommitMutations(s.ctx)
}

func checkAbandonedAfterCommit(s *session) {
	s.split("m")
	s.put("b", "old", "n", "kept", "y", "old")
	c := s.begin(twoPC).set("a", "new", "b", "new", "x", strings.Repeat("long", 100), "y", "", "z", "new").committer(longTTL)
	ok(c.PrewriteAllMutations(s.ctx))
	ok(s.commitPrimary(c))
	that(len(s.locks()) == 4, "locks of the secondary keys: %v", s.locks())
	s.expect("b", "new")
	s.expectAll(model{"a": "new", "b": "new", "n": "kept", "x": strings.Repeat("long", 100), "y": "", "z": "new"})
	// A snapshot resolves the first lock of a transaction and reads through the others.
	s.expect("x", strings.Repeat("long", 100), "y", "", "z", "new")
	s.awaitNoLocks()
}

func checkAbandonedBeforeCommit(s *session) {
	s.split("m")
	s.put("a", "old", "z", "old")
	c := s.begin(twoPC).set("a", "new", "z", "new").committer(shortTTL)
	ok(c.PrewriteAllMutations(s.ctx))
	s.await("readers have rolled it back", func() bool {
		s.expect("z", "old", "a", "old")
		return len(s.locks()) == 0
	})
	err := s.commitPrimary(c)
	that(err != nil && strings.Contains(err.Error(), "TxnLockNotFound"), "the late commit gave: %v", err)
	err = c.PrewriteAllMutations(s.ctx)
	that(err != nil && strings.Contains(err.Error(), "write conflict"), "the late prewrite gave: %v", err)
	s.expect("a", "old", "z", "old")
}

func checkReaderPassesLock(s *session) {
	s.put("a", "old")
	c := s.begin(twoPC).set("a", "new").committer(longTTL)
	ok(c.PrewriteAllMutations(s.ctx))
	c.SetCommitTS(s.now())
	readTS := s.now()
	s.expectAt(readTS, "a", "old")
	ok(c.CommitMutations(s.ctx))
	that(c.GetCommitTS() > readTS, "committed at %d, below a read at %d", c.GetCommitTS(), readTS)
	s.expectAt(readTS, "a", "old")
	s.expect("a", "new")
}

func checkAbandonedAsyncCommit(s *session) {
	s.split("m")
	whole := s.begin(asyncCommit).set("a", "new", "z", "new").committer(shortTTL)
	whole.SetUseAsyncCommit()
	ok(whole.PrewriteAllMutations(s.ctx))
	that(whole.IsAsyncCommit(), "the store fell back to 2PC")
	s.expect("z", "new", "a", "new")
	s.awaitNoLocks()
	s.expectAt(whole.GetMinCommitTS(), "a", "new", "z", "new")
	s.expectAt(whole.GetMinCommitTS()-1, "a", "", "z", "")

	half := s.begin(asyncCommit).set("a", "lost", "z", "lost").committer(shortTTL)
	half.SetUseAsyncCommit()
	ok(half.PrewriteMutations(s.ctx, half.MutationsOfKeys(s.keys("a"))))
	s.expect("a", "new")
	s.awaitNoLocks()
	that(half.PrewriteMutations(s.ctx, half.MutationsOfKeys(s.keys("z"))) != nil, "the late prewrite was accepted")
	s.expect("a", "new", "z", "new")
}

// A pessimistic lock that no client renews.
func (s *session) lockDirectly(startTS, ttl uint64, primary, name string) *kvrpcpb.PessimisticLockResponse {
	return send[kvrpcpb.PessimisticLockResponse](s, s.key(name), tikvrpc.CmdPessimisticLock, &kvrpcpb.PessimisticLockRequest{
		Mutations:   []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: s.key(name)}},
		PrimaryLock: s.key(primary), StartVersion: startTS, ForUpdateTs: startTS, LockTtl: ttl, WaitTimeout: kv.LockNoWait})
}

func checkAbandonedPessimisticLock(s *session) {
	s.put("b", "old")
	startTS := s.now()
	for _, name := range []string{"a", "b"} {
		response := s.lockDirectly(startTS, shortTTL, "a", name)
		that(len(response.Errors) == 0, "locking: %v", response)
	}
	s.expect("b", "old")
	s.begin(onePC).set("b", "new").commit()
	s.expect("b", "new")
	s.awaitNoLocks()
}

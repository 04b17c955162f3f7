package main

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
)

func checkCommitModes(s *session) {
	s.split("m")
	previous, round := "", 0
	for _, pessimistic := range []bool{false, true} {
		for _, protocol := range protocols {
			names := []string{"a", "z"}
			if protocol == onePC {
				names[1] = "b"
			}
			// A store may fall back to 2PC, for example just after a change of leader.
			for tries, used := 0, ""; used != protocol; tries++ {
				that(tries < 10, "asked for %s ten times and got %s", protocol, used)
				round++
				value := fmt.Sprint("value ", round)
				t := s.begin(protocol)
				if t.SetPessimistic(pessimistic); pessimistic {
					must(t.lock(kv.LockAlwaysWait, names...))
				}
				readTS := s.now()
				s.expectAt(readTS, "a", previous)
				commitTS := t.set(names[0], value, names[1], value).commit()
				that(commitTS > readTS, "%s committed at %d, below a read at %d", protocol, commitTS, readTS)
				s.expectAt(math.MaxUint64, names[1], value, names[0], value)
				s.expectAt(commitTS-1, "a", previous)
				entry := must(s.client.GetSnapshot(commitTS).Get(s.ctx, s.key(names[1]), kv.WithReturnCommitTS()))
				that(entry.CommitTS == commitTS, "the value has commit timestamp %d, not %d", entry.CommitTS, commitTS)
				previous, used = value, t.outcome.TxnCommitMode
			}
		}
	}
	s.awaitNoLocks()
}

func (s *session) expectConflict(err error, loser, winner *txn, name string, reason kvrpcpb.WriteConflict_Reason) {
	c := errorAs[*tikverr.ErrWriteConflict](err)
	that(c.StartTs == loser.StartTS() && c.ConflictTs == winner.StartTS() && c.Reason == reason &&
		c.ConflictCommitTs == winner.outcome.CommitTS && bytes.Equal(c.Key, s.key(name)), "wrong fields: %v", c)
}

func checkConflicts(s *session) {
	s.split("m")
	for _, protocol := range protocols {
		loser, winner := s.begin(protocol), s.begin(protocol)
		winner.set("z", protocol).commit()
		s.awaitNoLocks()
		s.expectConflict(loser.set("a", "lost", "z", "lost").Commit(s.ctx), loser, winner, "z", kvrpcpb.WriteConflict_Optimistic)
		s.expect("a", "", "z", protocol)
	}

	// A key that was only locked conflicts too, which prevents write skew.
	loser, winner := s.begin(twoPC), s.begin(twoPC)
	ok(winner.LockKeysWithWaitTime(s.ctx, kv.LockAlwaysWait, s.key("b")))
	winner.commit()
	s.expectConflict(loser.set("b", "lost").Commit(s.ctx), loser, winner, "b", kvrpcpb.WriteConflict_Optimistic)

	late, winner := s.beginPessimistic(onePC), s.begin(onePC)
	winner.set("c", "first").commit()
	err := late.LockKeys(s.ctx, kv.NewLockCtx(late.StartTS(), kv.LockAlwaysWait, time.Now()), s.key("c"))
	s.expectConflict(err, late, winner, "c", kvrpcpb.WriteConflict_PessimisticRetry)
	must(late.lock(kv.LockAlwaysWait, "c"))
	late.set("c", "second").commit()
	s.expect("b", "", "c", "second")
	s.awaitNoLocks()
}

func (t *txn) flag(name string, flag kv.FlagsOp) *txn {
	t.GetMemBuffer().UpdateFlags(t.s.key(name), flag)
	return t
}

func checkInserts(s *session) {
	exists := func(err error, name string) {
		found := errorAs[*tikverr.ErrKeyExist](err)
		that(bytes.Equal(found.Key, s.key(name)), "wrong key: %v", found)
	}
	for _, protocol := range protocols {
		name := protocol
		insert := func(value string) error {
			return s.begin(protocol).set(name, value).flag(name, kv.SetPresumeKeyNotExists).Commit(s.ctx)
		}
		ok(insert("first"))
		exists(insert("second"), name)
		locker := s.begin(protocol)
		ok(locker.LockKeysWithWaitTime(s.ctx, kv.LockAlwaysWait, s.key(name)))
		locker.commit()
		exists(insert("above a lock record"), name)
		// Inserted and deleted again: the client sends only the check.
		exists(s.begin(protocol).set(name, "", "other", "v").flag(name, kv.SetPresumeKeyNotExists).Commit(s.ctx), name)
		t := s.beginPessimistic(protocol).flag(name, kv.SetPresumeKeyNotExists)
		_, err := t.lock(kv.LockAlwaysWait, name)
		exists(err, name)
		ok(t.Rollback())
		s.expect(name, "first", "other", "")
		s.put(name, "")
		ok(insert("third"))
		s.expect(name, "third")
	}
}

func checkAssertions(s *session) {
	for _, protocol := range protocols {
		present, absent := protocol+"/present", protocol+"/absent"
		commitTS := s.put(present, "old")
		assert := func(name string, flag kv.FlagsOp) error {
			t := s.begin(protocol).set(name, "new").flag(name, flag)
			t.SetAssertionLevel(kvrpcpb.AssertionLevel_Strict)
			return t.Commit(s.ctx)
		}
		failed := errorAs[*tikverr.ErrAssertionFailed](assert(present, kv.SetAssertNotExist))
		that(bytes.Equal(failed.Key, s.key(present)) && failed.Assertion == kvrpcpb.Assertion_NotExist &&
			failed.ExistingCommitTs == commitTS, "wrong fields: %v", failed)
		failed = errorAs[*tikverr.ErrAssertionFailed](assert(absent, kv.SetAssertExist))
		that(bytes.Equal(failed.Key, s.key(absent)) && failed.Assertion == kvrpcpb.Assertion_Exist, "wrong fields: %v", failed)
		s.expect(present, "old", absent, "")
		ok(assert(present, kv.SetAssertExist))
		ok(assert(absent, kv.SetAssertNotExist))
		s.expect(present, "new", absent, "new")
	}
}

func checkLargeValues(s *session) {
	m := model{}
	for i, size := range []int{1, 255, 256, 1 << 20, 255, 256, 64 << 10, 256, 6 << 20} {
		name := fmt.Sprint(i)
		m[name] = strings.Repeat(name, size)
		s.begin(protocols[i%3]).set(name, m[name]).commit()
	}
	for _, t := range []*txn{
		s.begin(onePC).set("huge", strings.Repeat("v", 20<<20)),
		s.begin(twoPC).set(strings.Repeat("k", 9<<10), "v"),
	} {
		err := t.Commit(s.ctx)
		that(err != nil && !tikverr.IsErrorUndetermined(err), "an oversized key or value gave: %v", err)
	}
	s.expectAll(m)
}

func checkLargeTransaction(s *session) {
	s.split("02000", "04000")
	m, t := model{}, s.begin(onePC)
	for i := range 6000 {
		name := fmt.Sprintf("%05d", i)
		m[name] = strings.Repeat(name, 1+i%80)
		t.set(name, m[name])
	}
	commitTS := t.commit()
	// The client is still committing the secondary keys.
	s.expectAll(m)
	s.compare(s.client.GetSnapshot(commitTS-1), model{}, "", lastName)
	s.awaitNoLocks()
}

package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/coprocessor"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/config"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// A refusal that the client retries ends as "region unavailable", so an error with the reason shows that
// the client gave up at once.
type refusals struct {
	*session
	slowest time.Duration
}

func (r *refusals) expect(reason string, call func() error) {
	started := time.Now()
	err := call()
	r.slowest = max(r.slowest, time.Since(started))
	that(err != nil && strings.Contains(err.Error(), reason), "error %.300v instead of one with %q", err, reason)
}

// Runs the calls on the batch stream, and again as unary calls.
func (s *session) refuses(calls func(r *refusals)) {
	r := &refusals{session: s}
	calls(r)
	defer config.UpdateGlobal(func(c *config.Config) { c.TiKVClient.MaxBatchSize = 0 })()
	calls(r)
	s.note("the slowest took %d ms", r.slowest.Milliseconds())
}

func ask[Response any](s *session, command tikvrpc.CmdType, request any) *Response {
	return send[Response](s, s.key("k"), command, request)
}

// For the commands that go to a store and not to a region.
func askStore[Response any](s *session, command tikvrpc.CmdType, request any) *Response {
	store := s.leaderOf(s.key("k"))
	return must(s.client.GetTiKVClient().SendRequest(s.ctx, store, tikvrpc.NewRequest(command, request), time.Minute)).Resp.(*Response)
}

func checkUnsupportedCommands(s *session) {
	s.refuses(func(r *refusals) {
		r.expect("pipelined transactions are not supported", func() error {
			t := must(s.client.Begin(tikv.WithPipelinedMemDB()))
			ok(t.Set(s.key("k"), []byte("v")))
			return t.Commit(s.ctx)
		})
		r.expect("pipelined transactions are not supported", func() error {
			t := must(s.client.Begin(tikv.WithPipelinedMemDB()))
			defer t.Rollback()
			_, err := t.Get(s.ctx, s.key("k"))
			return err
		})
		unsupported := map[int]string{1: "coprocessor request type 0", 2: "TiDB in a keyspace"}[s.version]
		r.expect(unsupported+" is not supported", func() error {
			return errors.New(ask[coprocessor.Response](s, tikvrpc.CmdCop, &coprocessor.Request{StartTs: s.now()}).OtherError)
		})
		r.expect("flashback is not supported", func() error {
			return errors.New(ask[kvrpcpb.PrepareFlashbackToVersionResponse](s, tikvrpc.CmdPrepareFlashbackToVersion,
				&kvrpcpb.PrepareFlashbackToVersionRequest{}).Error)
		})
		r.expect("flashback is not supported", func() error {
			return errors.New(ask[kvrpcpb.FlashbackToVersionResponse](s, tikvrpc.CmdFlashbackToVersion,
				&kvrpcpb.FlashbackToVersionRequest{}).Error)
		})
		r.expect("UpdateGCSafePoint", func() error {
			return errors.New(ask[kvrpcpb.GCResponse](s, tikvrpc.CmdGC, &kvrpcpb.GCRequest{SafePoint: 1}).GetError().GetAbort())
		})
		r.expect("use KvScanLock", func() error {
			return errors.New(askStore[kvrpcpb.PhysicalScanLockResponse](s, tikvrpc.CmdPhysicalScanLock, &kvrpcpb.PhysicalScanLockRequest{}).Error)
		})
	})
	s.expect("k", "")
}

func checkRefusedTransactions(s *session) {
	s.refuses(func(r *refusals) {
		r.expect("shared locks are not supported", func() error {
			t := s.beginPessimistic(twoPC)
			defer t.Rollback()
			must(t.lock(kv.LockAlwaysWait, "primary"))
			request := kv.NewLockCtx(s.now(), kv.LockAlwaysWait, time.Now())
			request.InShareMode = true
			return t.LockKeys(s.ctx, request, s.key("k"))
		})
		long := strings.Repeat("k", 8192)
		r.expect("KeyTooLarge", func() error { return s.begin(onePC).set(long, "v").Commit(s.ctx) })
		r.expect("KeyTooLarge", func() error {
			_, err := s.begin(twoPC).BatchGet(s.ctx, s.keys("k", long))
			return err
		})
		r.expect("over the limit", func() error {
			return s.begin(onePC).set("k", strings.Repeat("v", 9<<20)).Commit(s.ctx)
		})
		r.expect("is ahead of PD", func() error {
			// The client itself refuses reads at such a timestamp.
			t := must(s.client.Begin(tikv.WithStartTS(s.now() + 3600_000<<18)))
			ok(t.GetMemBuffer().SetWithFlags(s.key("future"), []byte("v"), kv.SetPresumeKeyNotExists))
			return t.Commit(s.ctx)
		})
		if s.version == 1 {
			r.expect("needs a start key and an end key", func() error { return s.client.UnsafeDestroyRange(s.ctx, s.key(""), nil) })
		}
	})
	s.awaitNoLocks()
}

func checkRefusedRawRequests(s *session) {
	other := must(rawkv.NewClientWithOpts(s.ctx, s.pd))
	defer other.Close()
	s.refuses(func(r *refusals) {
		r.expect("ApiVersionNotMatched", func() error { return other.Put(s.ctx, s.key("k"), []byte("v")) })
		r.expect("ApiVersionNotMatched", func() error {
			_, _, err := other.Scan(s.ctx, s.key(""), s.end(), 10)
			return err
		})
		if !s.besideRaw {
			return
		}
		raw := must(rawkv.NewClientWithOpts(s.ctx, s.pd, rawkv.WithAPIVersion(kvrpcpb.APIVersion_V2)))
		defer raw.Close()
		r.expect("InvalidCf", func() error {
			_, err := raw.BatchGet(s.ctx, s.keys("k"), rawkv.SetColumnFamily("write"))
			return err
		})
		r.expect("TtlTooLarge", func() error { return raw.PutWithTTL(s.ctx, s.key("k"), []byte("v"), 1<<62) })
		r.expect("KeyTooLarge", func() error { return raw.Delete(s.ctx, s.key(strings.Repeat("k", 8192))) })
	})
}

func checkWakeUpAfterRollback(s *session) {
	holder, waiter := s.beginPessimistic(onePC), s.beginPessimistic(onePC)
	must(holder.lock(kv.LockAlwaysWait, "k"))
	// A wait in the store ends after a second, and the client may ask again just after the rollback.
	for attempt := 0; ; attempt++ {
		var err error
		wait := background(func() {
			err = waiter.LockKeys(s.ctx, kv.NewLockCtx(s.now(), kv.LockAlwaysWait, time.Now()), s.key("k"))
		})
		s.await("the waiter is queued", func() bool { return s.waiters("k", holder) == 1 })
		ok(holder.Rollback())
		wait()
		if err != nil || attempt == 2 {
			conflict := errorAs[*tikverr.ErrWriteConflict](err)
			that(conflict.ConflictTs == holder.StartTS() && conflict.Reason == kvrpcpb.WriteConflict_PessimisticRetry, "%v", conflict)
			break
		}
		holder, waiter = waiter, s.beginPessimistic(onePC)
	}
	must(waiter.lock(kv.LockNoWait, "k"))
	ok(waiter.Rollback())
}

// Commits two transactions in one phase, and overwrites the key of the second. The result repeats both
// prewrites; call it when garbage collection has passed them.
func (s *session) commitForRepetition() (repeat func()) {
	prewrite := func(name string, startTS uint64) (*tikvrpc.Response, error) {
		backoff := tikv.NewBackoffer(s.ctx, 20_000)
		region := must(s.client.GetRegionCache().LocateKey(backoff, s.key(name))).Region
		return s.client.SendReq(backoff, tikvrpc.NewRequest(tikvrpc.CmdPrewrite, &kvrpcpb.PrewriteRequest{
			Mutations:   []*kvrpcpb.Mutation{{Key: s.key(name), Value: []byte("v")}},
			PrimaryLock: s.key(name), StartVersion: startTS, LockTtl: longTTL, TryOnePc: true}), region, time.Minute)
	}
	kept, overwritten := s.begin(onePC).set("once", "v"), s.begin(onePC).set("twice", "v")
	commitTS := kept.commit()
	overwritten.commit()
	s.put("twice", "newer")
	return func() {
		s.await("the repetition has an unknown outcome", func() bool {
			response, err := prewrite("twice", overwritten.StartTS())
			that(err != nil || len(response.Resp.(*kvrpcpb.PrewriteResponse).Errors) == 0, "a commit is reported as failed: %v", response)
			return strings.Contains(fmt.Sprint(err), "OutcomeUnknown")
		})
		s.await("the repetition is answered", func() bool {
			response := must(prewrite("once", kept.StartTS())).Resp.(*kvrpcpb.PrewriteResponse)
			that(response.RegionError != nil || response.OnePcCommitTs == commitTS, "%v instead of the commit at %d", response, commitTS)
			return response.RegionError == nil
		})
	}
}

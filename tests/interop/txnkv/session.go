package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

// The commit protocols, as the client names them.
const (
	twoPC       = "2pc"
	asyncCommit = "async_commit"
	onePC       = "1pc"
)

var protocols = []string{twoPC, asyncCommit, onePC}

// A failed expectation unwinds the check as a panic of this type.
type failure struct{ error }

func that(holds bool, format string, args ...any) {
	if holds {
		return
	}
	var places []string
	for depth := 1; ; depth++ {
		_, file, line, found := runtime.Caller(depth)
		if !found || filepath.Base(file) == "main.go" || strings.HasSuffix(file, ".s") {
			break
		}
		if name := filepath.Base(file); name != "session.go" {
			places = append(places, fmt.Sprintf("%s:%d", name, line))
		}
	}
	panic(failure{fmt.Errorf("%s %v", fmt.Sprintf(format, args...), places)})
}

func ok(err error) { that(err == nil, "%v", err) }

func must[T any](value T, err error) T {
	ok(err)
	return value
}

func errorAs[T error](err error) T {
	var typed T
	that(errors.As(err, &typed), "error %v instead of a %T", err, typed)
	return typed
}

func attempt(body func()) (err error) {
	defer func() {
		if caught := recover(); caught != nil {
			failed, isFailure := caught.(failure)
			if !isFailure {
				panic(caught)
			}
			err = failed.error
		}
	}()
	body()
	return nil
}

// Runs `body` in a goroutine. The result waits for it and passes its failure on.
func background(body func()) (wait func()) {
	done := make(chan error, 1)
	go func() { done <- attempt(body) }()
	return func() { ok(<-done) }
}

// What one check works with. Its prefix is unique, so checks do not share keys.
type session struct {
	options
	ctx    context.Context
	client *txnkv.Client
	notes  string
}

func (s *session) note(format string, args ...any) { s.notes += fmt.Sprintf(format, args...) + "; " }

func (s *session) key(name string) []byte { return []byte(s.prefix + name) }

func (s *session) keys(names ...string) (keys [][]byte) {
	for _, name := range names {
		keys = append(keys, s.key(name))
	}
	return keys
}

// The exclusive end of the session's keys.
func (s *session) end() []byte { return kv.PrefixNextKey(s.key("")) }

func (s *session) now() uint64 { return must(s.client.GetTimestamp(s.ctx)) }

func (s *session) await(what string, holds func() bool) {
	for !holds() {
		that(s.ctx.Err() == nil, "timed out waiting until %s", what)
		time.Sleep(10 * time.Millisecond)
	}
}

func (s *session) split(names ...string) {
	must(s.client.SplitRegions(s.ctx, s.keys(names...), false, nil))
}

type txn struct {
	*transaction.KVTxn
	s *session
	// Set by the commit: the protocol that was used in the end, and the commit timestamp.
	outcome transaction.TxnInfo
}

func (s *session) begin(protocol string) *txn {
	t := &txn{KVTxn: must(s.client.Begin()), s: s}
	t.SetEnableAsyncCommit(protocol != twoPC)
	t.SetEnable1PC(protocol == onePC)
	t.SetCommitCallback(func(info string, _ error) { ok(json.Unmarshal([]byte(info), &t.outcome)) })
	return t
}

func (s *session) beginPessimistic(protocol string) *txn {
	t := s.begin(protocol)
	t.SetPessimistic(true)
	return t
}

// Sets names to values, given in turns. An empty value deletes.
func (t *txn) set(pairs ...string) *txn {
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			ok(t.Delete(t.s.key(pairs[i])))
		} else {
			ok(t.Set(t.s.key(pairs[i]), []byte(pairs[i+1])))
		}
	}
	return t
}

func (t *txn) commit() uint64 {
	ok(t.Commit(t.s.ctx))
	return t.outcome.CommitTS
}

// Locks as a SQL statement does: after a write conflict it tries again with a new timestamp.
func (t *txn) lock(waitMs int64, names ...string) (map[string]kv.ReturnedValue, error) {
	for {
		request := kv.NewLockCtx(t.s.now(), waitMs, time.Now())
		request.InitReturnValues(len(names))
		if err := t.LockKeys(t.s.ctx, request, t.s.keys(names...)...); !tikverr.IsErrWriteConflict(err) {
			return request.Values, err
		}
	}
}

// Commits the pairs and waits until the client has also committed the secondary keys.
func (s *session) put(pairs ...string) (commitTS uint64) {
	commitTS = s.begin(twoPC).set(pairs...).commit()
	s.awaitNoLocks()
	return commitTS
}

// The empty string stands for an absent key; this client cannot write empty values.
func valueOf(entry kv.ValueEntry, err error) string {
	if tikverr.IsErrNotFound(err) {
		return ""
	}
	return string(must(entry, err).Value)
}

func (s *session) expectAt(ts uint64, pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		got := valueOf(s.client.GetSnapshot(ts).Get(s.ctx, s.key(pairs[i])))
		that(got == pairs[i+1], "%s at %d is %.40q instead of %.40q", pairs[i], ts, got, pairs[i+1])
	}
}

func (s *session) expect(pairs ...string) { s.expectAt(s.now(), pairs...) }

// Scanning locks does not resolve them. The client's own scan has no end, which a user of a prefix is refused.
func (s *session) locks() (locks []*txnkv.Lock) {
	for from := s.key(""); len(from) > 0 && bytes.Compare(from, s.end()) < 0; {
		response, region := sendTo[kvrpcpb.ScanLockResponse](s, from, tikvrpc.CmdScanLock,
			&kvrpcpb.ScanLockRequest{MaxVersion: s.now(), StartKey: from, EndKey: s.end()})
		that(response.Error == nil, "scanning locks: %v", response.Error)
		for _, lock := range response.Locks {
			locks = append(locks, txnkv.NewLock(lock))
		}
		from = region.EndKey
	}
	return locks
}

func (s *session) awaitNoLocks() {
	s.await("no lock is left", func() bool { return len(s.locks()) == 0 })
}

// Sends one request to the region of `key`, through the client's own codec and retries.
func send[Response any](s *session, key []byte, command tikvrpc.CmdType, request any) *Response {
	response, _ := sendTo[Response](s, key, command, request)
	return response
}

// Also tells which region has answered.
func sendTo[Response any](s *session, key []byte, command tikvrpc.CmdType, request any) (*Response, *tikv.KeyLocation) {
	backoff := tikv.NewBackoffer(s.ctx, math.MaxInt32)
	for {
		region := must(s.client.GetRegionCache().LocateKey(backoff, key))
		response := must(s.client.SendReq(backoff, tikvrpc.NewRequest(command, request), region.Region, 30*time.Second))
		regionError := must(response.GetRegionError())
		if regionError == nil {
			return response.Resp.(*Response), region
		}
		ok(backoff.Backoff(tikv.BoRegionMiss(), errors.New(regionError.String())))
	}
}

// The address of the store that leads the region of `key`, according to PD.
func (s *session) leaderOf(key []byte) string {
	pd := s.client.GetPDClient()
	var store uint64
	s.await("PD knows the leader", func() bool {
		if region := must(pd.GetRegion(s.ctx, key)); region != nil {
			store = region.Leader.GetStoreId()
		}
		return store != 0
	})
	return must(pd.GetStore(s.ctx, store)).Address
}

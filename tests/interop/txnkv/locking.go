package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dgryski/go-farm"
	"github.com/pingcap/kvproto/pkg/deadlock"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	pdclient "github.com/tikv/pd/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

func checkLockingReads(s *session) {
	s.split("m")
	t := s.beginPessimistic(asyncCommit)
	s.put("a", "newer than the transaction", "y", "there")
	values := must(t.lock(kv.LockAlwaysWait, "a", "z"))
	a, z := values[string(s.key("a"))], values[string(s.key("z"))]
	that(a.Exists && string(a.Value) == "newer than the transaction" && !z.Exists, "locking read %v", values)
	request := kv.NewLockCtx(s.now(), kv.LockAlwaysWait, time.Now())
	request.InitReturnValues(2)
	request.LockOnlyIfExists = true
	ok(t.LockKeys(s.ctx, request, s.keys("x", "y")...))
	var locked [][]byte
	for _, lock := range s.locks() {
		locked = append(locked, lock.Key)
	}
	that(slices.EqualFunc(locked, s.keys("a", "y", "z"), bytes.Equal), "locked are %q", locked)
	s.expect("y", "there")
	ok(t.Rollback())
	s.awaitNoLocks()
}

// How many requests wait for the lock of `holder` on the store that leads the key's region.
func (s *session) waiters(name string, holder *txn) (count int) {
	store := must(grpc.NewClient(s.leaderOf(s.key(name)), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer store.Close()
	// Flotilla's own call. These two messages have the same wire format as its request and response.
	var response deadlock.WaitForEntriesResponse
	ok(store.Invoke(s.ctx, "/flotilla.txn.v1.Locks/ListWaiters", &deadlock.WaitForEntriesRequest{}, &response))
	for _, entry := range response.Entries {
		if entry.WaitForTxn == holder.StartTS() {
			count++
		}
	}
	return count
}

func checkLockWaits(s *session) {
	holder, waiter := s.beginPessimistic(onePC), s.beginPessimistic(onePC)
	must(holder.lock(kv.LockAlwaysWait, "k"))
	_, err := waiter.lock(kv.LockNoWait, "k")
	that(errors.Is(err, tikverr.ErrLockAcquireFailAndNoWaitSet), "without waiting: %v", err)
	_, err = waiter.lock(200, "k")
	that(errors.Is(err, tikverr.ErrLockWaitTimeout), "waiting for 200 ms: %v", err)
	wait := background(func() {
		value := must(waiter.lock(kv.LockAlwaysWait, "k"))[string(s.key("k"))].Value
		that(string(value) == "first", "the waiter read %q", value)
		waiter.set("k", "second").commit()
	})
	s.await("the waiter is queued", func() bool { return s.waiters("k", holder) == 1 })
	holder.set("k", "first").commit()
	wait()
	s.expect("k", "second")
}

// Locks one key with the wake-up mode ForceLock and returns its value.
func (t *txn) lockFairly(name string) (string, error) {
	t.StartAggressiveLocking()
	values, err := t.lock(kv.LockAlwaysWait, name)
	if err != nil {
		t.CancelAggressiveLocking(t.s.ctx)
		return "", err
	}
	t.DoneAggressiveLocking(t.s.ctx)
	return string(values[string(t.s.key(name))].Value), nil
}

// The waiters arrive in random order, and each appends its rank by start timestamp to the value.
func checkFairLocking(s *session) {
	const count = 100
	holder := s.beginPessimistic(onePC)
	must(holder.lock(kv.LockAlwaysWait, "k"))
	var queue [count]*txn
	for i := range queue {
		queue[i] = s.beginPessimistic(onePC)
	}
	var waits []func()
	for _, i := range rand.New(rand.NewSource(s.seed)).Perm(count) {
		waits = append(waits, background(func() {
			queue[i].set("k", must(queue[i].lockFairly("k"))+string(rune(i))).commit()
		}))
	}
	s.await("all waiters are queued", func() bool { return s.waiters("k", holder) == count })
	ok(holder.Rollback())
	for _, wait := range waits {
		wait()
	}
	served := []byte(valueOf(s.client.GetSnapshot(s.now()).Get(s.ctx, s.key("k"))))
	that(len(served) == count, "%d of %d updates are in the value: %v", len(served), count, served)
	that(slices.IsSorted(served), "served in the order %v", served)
}

// Returns names in two regions that different stores lead.
func (s *session) namesOnTwoStores() [2]string {
	s.split("m")
	s.await("two stores lead the regions", func() bool {
		if s.leaderOf(s.key("a")) != s.leaderOf(s.key("z")) {
			return true
		}
		s.offerLeadership(s.client.GetPDClient(), s.key("a"), s.leaderOf(s.key("z")))
		return false
	})
	return [2]string{"a", "z"}
}

// Asks for a leader of the key's region on none of the stores at `avoided`. A new region may not be ready
// for the transfer yet, so the caller checks the result and tries again.
func (s *session) offerLeadership(pd pdclient.Client, key []byte, avoided ...string) {
	region := must(pd.GetRegion(s.ctx, key))
	if region == nil {
		return
	}
	for _, peer := range region.Meta.Peers {
		if slices.Contains(avoided, must(pd.GetStore(s.ctx, peer.StoreId)).Address) {
			continue
		}
		err := exec.CommandContext(s.ctx, s.flotilla, "--pd", strings.Join(s.pd, ","), "region", "transfer-leader",
			fmt.Sprint(region.Meta.Id), fmt.Sprint(peer.StoreId)).Run()
		var exit *exec.ExitError
		that(err == nil || errors.As(err, &exit), "%v", err)
		return
	}
}

// Two transactions each hold one key and ask for the other. `meanwhile` runs when the first one waits.
// Returns the time from the second request to the report.
func (s *session) deadlock(names [2]string, meanwhile func()) time.Duration {
	both := [2]*txn{s.beginPessimistic(asyncCommit), s.beginPessimistic(asyncCommit)}
	var mutex sync.Mutex
	var reports []time.Time
	cross := func(i int) func() {
		t, other, wanted, held := both[i], both[1-i], s.key(names[1-i]), s.key(names[i])
		return background(func() {
			_, err := t.lock(kv.LockAlwaysWait, names[1-i])
			if err == nil {
				t.set(names[0], "survivor", names[1], "survivor").commit()
				return
			}
			mutex.Lock()
			reports = append(reports, time.Now())
			mutex.Unlock()
			ok(t.Rollback())
			d := errorAs[*tikverr.ErrDeadlock](err)
			that(d.LockTs == other.StartTS() && bytes.Equal(d.LockKey, wanted), "wrong lock: %v", d)
			that(d.DeadlockKeyHash == farm.Fingerprint64(held), "the hash is not that of %q: %v", held, d)
			var chain []string
			for _, edge := range d.WaitChain {
				chain = append(chain, fmt.Sprint(edge.Txn, edge.WaitForTxn, edge.Key))
			}
			that(slices.Equal(chain, []string{fmt.Sprint(other.StartTS(), t.StartTS(), held),
				fmt.Sprint(t.StartTS(), other.StartTS(), wanted)}), "wrong wait chain: %v", d)
		})
	}
	for i, t := range both {
		must(t.lock(kv.LockAlwaysWait, names[i]))
	}
	waitForFirst := cross(0)
	s.await("the first transaction waits", func() bool { return s.waiters(names[1], both[1]) == 1 })
	meanwhile()
	started := time.Now()
	cross(1)()
	waitForFirst()
	that(len(reports) == 1, "%d transactions were aborted instead of one", len(reports))
	s.expect(names[0], "survivor", names[1], "survivor")
	return reports[0].Sub(started)
}

func checkDeadlock(s *session) {
	s.note("reported after %d ms", s.deadlock(s.namesOnTwoStores(), func() {}).Milliseconds())
}

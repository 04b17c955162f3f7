package main

import (
	"errors"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
)

const (
	accounts       = 30
	openingBalance = 1000
)

// Each transfer also writes a receipt, next to the paying account so that 1PC remains possible.
type bank struct {
	*session
	mutex sync.Mutex
	// Whether each receipt must exist. Transfers with an unknown outcome are left out.
	receipts map[string]bool
	outcomes map[string]int
}

func account(number int) string { return fmt.Sprintf("account/%02d", number) }

func newBank(s *session) *bank {
	s.split(account(accounts/3), account(2*accounts/3))
	t := s.begin(twoPC)
	for number := range accounts {
		t.set(account(number), strconv.Itoa(openingBalance))
	}
	t.commit()
	return &bank{session: s, receipts: map[string]bool{}, outcomes: map[string]int{}}
}

// Reads optimistically (style 0), by a lock (1) or by a fair lock (2). Locks are taken in any order, so
// deadlocks occur.
func (b *bank) balance(t *txn, style int, name string) (string, error) {
	switch style {
	case 0:
		return valueOf(t.Get(b.ctx, b.key(name))), nil
	case 1:
		values, err := t.lock(kv.LockAlwaysWait, name)
		return string(values[string(b.key(name))].Value), err
	}
	return t.lockFairly(name)
}

func (b *bank) transfer(random *rand.Rand) {
	from, amount, style := random.Intn(accounts), 1+random.Intn(50), random.Intn(3)
	to := (from + 1 + random.Intn(accounts-1)) % accounts
	t := b.begin(protocols[random.Intn(3)])
	t.SetPessimistic(style > 0)
	receipt := fmt.Sprint(account(from), "/", t.StartTS())
	err := func() error {
		for _, change := range [][2]int{{from, -amount}, {to, amount}} {
			balance, err := b.balance(t, style, account(change[0]))
			if err != nil {
				ok(t.Rollback())
				return err
			}
			t.set(account(change[0]), strconv.Itoa(must(strconv.Atoi(balance))+change[1]))
		}
		return t.set(receipt, fmt.Sprint(from, to, amount)).Commit(b.ctx)
	}()

	b.mutex.Lock()
	defer b.mutex.Unlock()
	var deadlock *tikverr.ErrDeadlock
	switch {
	case err == nil:
		b.outcomes[t.outcome.TxnCommitMode]++
	case tikverr.IsErrorUndetermined(err):
		b.outcomes["undetermined"]++
		return
	case errors.As(err, &deadlock):
		b.outcomes["deadlock"]++
	case tikverr.IsErrWriteConflict(err):
		b.outcomes["conflict"]++
	default:
		// Another client may roll back a lock that expires during an election.
		that(strings.Contains(err.Error(), "LockNotFound"), "transfer: %v", err)
		b.outcomes["expired"]++
	}
	b.receipts[receipt] = err == nil
}

func (b *bank) auditSum(random *rand.Rand) {
	snapshot := b.client.GetSnapshot(b.now())
	snapshot.SetReplicaRead([]kv.ReplicaReadType{kv.ReplicaReadLeader, kv.ReplicaReadFollower}[random.Intn(2)])
	var keys [][]byte
	for number := range accounts {
		keys = append(keys, b.key(account(number)))
	}
	sum := 0
	for _, entry := range must(snapshot.BatchGet(b.ctx, keys)) {
		sum += must(strconv.Atoi(string(entry.Value)))
	}
	that(sum == accounts*openingBalance, "the balances add up to %d instead of %d", sum, accounts*openingBalance)
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.outcomes["audits"]++
}

// The receipts explain every balance, and they are those of the acknowledged transfers.
func (b *bank) verify() {
	stored := model{}
	var changes [accounts]int
	for _, r := range b.drain(b.client.GetSnapshot(b.now()).Iter(b.key("account/"), b.key("account0"))) {
		stored[r.name] = r.value
		if len(r.name) > len(account(0)) {
			var from, to, amount int
			must(fmt.Sscan(r.value, &from, &to, &amount))
			changes[from] -= amount
			changes[to] += amount
		}
	}
	for number, change := range changes {
		that(stored[account(number)] == strconv.Itoa(openingBalance+change), "%s holds %s, its receipts give %d",
			account(number), stored[account(number)], openingBalance+change)
	}
	for receipt, acknowledged := range b.receipts {
		that((stored[receipt] != "") == acknowledged, "receipt %s is %q; acknowledged: %t", receipt, stored[receipt], acknowledged)
	}
	for _, protocol := range protocols {
		that(b.outcomes[protocol] > 0, "no transfer used %s: %v", protocol, b.outcomes)
	}
	b.note("%s", strings.TrimPrefix(fmt.Sprint(b.outcomes), "map"))
}

// Prints "running" once every worker has done a round, so that the caller can begin to kill processes.
func endure(s *session) {
	that(s.until != "", "endure needs --until FILE")
	b, f := newBank(s), newFileSystem(s)
	const workers, roundsAfterwards = 8, 10
	var started atomic.Int32
	var waits []func()
	for worker := range workers {
		random := rand.New(rand.NewSource(s.seed*workers + int64(worker)))
		waits = append(waits, background(func() {
			for round, left := 0, roundsAfterwards; left > 0; round++ {
				switch worker {
				case 0:
					b.auditSum(random)
				case 1, 2:
					f.work(worker, round)
				default:
					b.transfer(random)
				}
				if round == 0 && started.Add(1) == workers {
					fmt.Println("running")
				}
				if _, err := os.Stat(s.until); err == nil {
					left--
				}
			}
		}))
	}
	for _, wait := range waits {
		wait()
	}
	// Before any read, which would resolve the locks that it meets.
	s.awaitNoLocks()
	b.verify()
	f.verify()
}

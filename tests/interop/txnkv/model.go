package main

import (
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strings"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv/txnsnapshot"
)

// Values by name, which is a key without the session's prefix.
type model map[string]string

type row struct{ name, value string }

// The rows in [from, to), ascending.
func (m model) rows(from, to string) (rows []row) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if from <= name && name < to && m[name] != "" {
			rows = append(rows, row{name, m[name]})
		}
	}
	return rows
}

// Greater than every name.
const lastName = "\xff\xff"

func (s *session) drain(it tikv.Iterator, err error) (rows []row) {
	ok(err)
	defer it.Close()
	for ; it.Valid(); ok(it.Next()) {
		rows = append(rows, row{strings.TrimPrefix(string(it.Key()), s.prefix), string(it.Value())})
	}
	return rows
}

func sameRows(what string, got, want []row) {
	for i := range min(len(got), len(want)) {
		that(got[i] == want[i], "%s: row %d is %.40q instead of %.40q", what, i, got[i], want[i])
	}
	that(len(got) == len(want), "%s: %d rows instead of %d", what, len(got), len(want))
}

// Reads [from, to) by scans in both directions and by a batch get.
func (s *session) compare(snapshot *txnsnapshot.KVSnapshot, m model, from, to string) {
	want := m.rows(from, to)
	sameRows("scan", s.drain(snapshot.Iter(s.key(from), s.key(to))), want)
	backwards := s.drain(snapshot.IterReverse(s.key(to), s.key(from)))
	slices.Reverse(backwards)
	sameRows("reverse scan", backwards, want)
	found := model{}
	for key, entry := range must(snapshot.BatchGet(s.ctx, s.keys(slices.Collect(maps.Keys(m))...))) {
		found[strings.TrimPrefix(key, s.prefix)] = string(entry.Value)
	}
	sameRows("batch get", found.rows(from, to), want)
}

func (s *session) expectAll(m model) { s.compare(s.client.GetSnapshot(s.now()), m, "", lastName) }

func checkAgainstModel(s *session) {
	random := rand.New(rand.NewSource(s.seed))
	// Some names are prefixes of others, and their lengths cross a group of the key encoding.
	name := func() string {
		return fmt.Sprint(random.Intn(10)) + strings.Repeat([]string{"\x00", "\xff", "k"}[random.Intn(3)], random.Intn(10))
	}
	current := model{}
	history := map[uint64]model{s.now(): {}}
	for round := range 60 {
		if round%15 == 5 {
			s.split(fmt.Sprint(2 + round/15*2))
		}
		t, next := s.begin(protocols[random.Intn(3)]), maps.Clone(current)
		t.SetPessimistic(random.Intn(2) == 0)
		for range 1 + random.Intn(8) {
			n := name()
			if t.IsPessimistic() {
				locked := must(t.lock(kv.LockAlwaysWait, n))[string(s.key(n))]
				that(locked.AlreadyLocked || string(locked.Value) == next[n], "locking %q read %.40q", n, locked.Value)
			}
			that(valueOf(t.Get(s.ctx, s.key(n))) == next[n], "round %d: wrong value of %q", round, n)
			next[n] = strings.Repeat(fmt.Sprint(round, "."), []int{0, 1, 5, 200}[random.Intn(4)])
			t.set(n, next[n])
		}
		if random.Intn(6) == 0 {
			ok(t.Rollback())
			continue
		}
		commitTS := t.commit()
		history[commitTS-1], history[commitTS], current = current, next, next
	}
	for _, ts := range slices.Sorted(maps.Keys(history)) {
		snapshot := s.client.GetSnapshot(ts)
		snapshot.SetScanBatchSize(2 + random.Intn(30))
		a, b := name(), name()
		s.compare(snapshot, history[ts], min(a, b), max(a, b)+"\x00")
	}
	s.expectAll(current)
	s.awaitNoLocks()
}

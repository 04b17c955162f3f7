// The metadata engine of a file system. It uses the client as JuiceFS does: optimistic transactions with
// 1PC and async commit, retried by the text of their error; point reads at the maximum timestamp; scans
// of 10,240 keys a request; DeleteRange to drop a volume.

package main

import (
	"fmt"
	"math"
	"math/rand"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv/txnutil"
)

const (
	scanLimit   = 10240
	volume      = "\xfd"
	entryPrefix = volume + "entry/" // File name to inode.
	inodePrefix = volume + "inode/" // Inode to file name.
	fileCount   = volume + "entry"  // Every create and unlink conflicts here.
)

type fileSystem struct {
	*session
	retries, undetermined atomic.Int64
	mutex                 sync.Mutex
	// The inode of each file name, or "" if it was removed. Names with an unknown outcome are left out.
	acknowledged model
}

func newFileSystem(s *session) *fileSystem {
	s.split(inodePrefix)
	return &fileSystem{session: s, acknowledged: model{}}
}

// Returns false if the outcome is unknown.
func (f *fileSystem) update(change func(t *txn)) bool {
	for try := 1; ; try++ {
		t := f.begin(onePC)
		change(t)
		err := t.Commit(f.ctx)
		if err == nil {
			return true
		}
		if tikverr.IsErrorUndetermined(err) {
			f.undetermined.Add(1)
			return false
		}
		text := err.Error()
		that(strings.Contains(text, "write conflict") || strings.Contains(text, "TxnLockNotFound"),
			"a file system would not retry: %v", err)
		f.retries.Add(1)
		time.Sleep(time.Duration(rand.Intn(min(try*try, 100))) * time.Millisecond)
	}
}

func (f *fileSystem) addToCount(t *txn, files int) {
	count, _ := strconv.Atoi(valueOf(t.Get(f.ctx, f.key(fileCount))))
	t.set(fileCount, strconv.Itoa(count+files))
}

// Records the outcome of an update, and looks the names up without a timestamp from PD.
func (f *fileSystem) settle(known bool, inodes model) bool {
	for name, inode := range inodes {
		if known {
			latest := must(f.client.Begin(tikv.WithStartTS(math.MaxUint64)))
			got := valueOf(latest.Get(f.ctx, f.key(entryPrefix+name)))
			that(got == inode, "lookup of %s found %q instead of %q", name, got, inode)
		}
		f.mutex.Lock()
		if delete(f.acknowledged, name); known {
			f.acknowledged[name] = inode
		}
		f.mutex.Unlock()
	}
	return known
}

// Creates a file and renames it; every other round it also unlinks it.
func (f *fileSystem) work(worker, round int) {
	inode := fmt.Sprint(worker, ".", round)
	draft, final := "draft"+inode, "final"+inode
	created := f.update(func(t *txn) {
		that(len(must(t.BatchGet(f.ctx, f.keys(entryPrefix+draft, inodePrefix+inode)))) == 0, "%s exists after a failed commit", draft)
		f.addToCount(t.set(entryPrefix+draft, inode, inodePrefix+inode, draft), 1)
	})
	if !f.settle(created, model{draft: inode}) {
		return
	}
	renamed := f.update(func(t *txn) { t.set(entryPrefix+draft, "", entryPrefix+final, inode, inodePrefix+inode, final) })
	if f.settle(renamed, model{draft: "", final: inode}) && round%2 == 0 {
		f.settle(f.update(func(t *txn) { f.addToCount(t.set(entryPrefix+final, "", inodePrefix+inode, ""), -1) }), model{final: ""})
	}
}

func (f *fileSystem) list(ts uint64, prefix string, keysOnly bool) model {
	snapshot := f.client.GetSnapshot(ts)
	snapshot.SetScanBatchSize(scanLimit)
	snapshot.SetNotFillCache(true)
	snapshot.SetPriority(txnutil.PriorityLow)
	snapshot.SetKeyOnly(keysOnly)
	found := model{}
	for _, r := range f.drain(snapshot.Iter(f.key(prefix), f.key(prefix+lastName))) {
		found[strings.TrimPrefix(r.name, prefix)] = r.value
	}
	return found
}

// Entries, inodes and the count agree in one snapshot, and with what was acknowledged.
func (f *fileSystem) verify() {
	ts := f.now()
	entries, inodes := f.list(ts, entryPrefix, false), f.list(ts, inodePrefix, false)
	f.expectAt(ts, fileCount, strconv.Itoa(len(entries)))
	that(len(inodes) == len(entries), "%d inodes for %d entries", len(inodes), len(entries))
	for name, inode := range entries {
		that(inodes[inode] == name, "inode %s belongs to %q, not to %s", inode, inodes[inode], name)
	}
	for name, inode := range f.acknowledged {
		that(entries[name] == inode, "%s has inode %q, but %q was acknowledged", name, entries[name], inode)
	}
	f.note("%d files, %d retries, %d undetermined", len(entries), f.retries.Load(), f.undetermined.Load())
}

func checkFileSystem(s *session) {
	f := newFileSystem(s)
	var waits []func()
	for worker := range 4 {
		waits = append(waits, background(func() {
			for round := range 10 {
				f.work(worker, round)
			}
		}))
	}
	for _, wait := range waits {
		wait()
	}
	f.verify()

	// A directory that needs a second request, in one region.
	const directory, files = volume + "large/", scanLimit + 60
	for first := 0; first < files; first += 103 {
		f.update(func(t *txn) {
			for i := first; i < first+103; i++ {
				t.set(fmt.Sprint(directory, i), "inode")
			}
		})
	}
	for keysOnly, want := range map[bool]string{false: "inode", true: ""} {
		listed := f.list(s.now(), directory, keysOnly)
		that(len(listed) == files && listed["0"] == want, "listed %d of %d files, the first as %q", len(listed), files, listed["0"])
	}

	s.put("neighbour", "v")
	must(s.client.DeleteRange(s.ctx, s.key(volume), s.key("\xfe"), 1))
	s.expectAll(model{"neighbour": "v", fileCount: ""})
}

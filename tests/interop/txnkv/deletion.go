package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

func checkRangeDeletion(s *session) {
	s.split("25", "65")
	m, t := model{}, s.begin(twoPC)
	for i := 10; i < 100; i++ {
		m[fmt.Sprint(i)] = strings.Repeat("v", 1+i%2*300)
		t.set(fmt.Sprint(i), m[fmt.Sprint(i)])
	}
	t.commit()
	s.awaitNoLocks()
	running := s.begin(twoPC).set("22", "locked", "62", "locked").committer(longTTL)
	ok(running.PrewriteAllMutations(s.ctx))
	impatient, cancel := context.WithTimeout(s.ctx, time.Second)
	defer cancel()
	_, err := s.client.DeleteRange(impatient, s.key("20"), s.key("30"), 2)
	that(err != nil, "the deletion has taken the lock of a running transaction")
	ok(s.commitPrimary(running))
	must(s.client.DeleteRange(s.ctx, s.key("20"), s.key("30"), 2))
	ok(s.client.UnsafeDestroyRange(s.ctx, s.key("60"), s.key("70")))
	for i := range 10 {
		m[fmt.Sprint(20+i)], m[fmt.Sprint(60+i)] = "", ""
	}
	that(len(s.locks()) == 0, "locks in the deleted ranges: %v", s.locks())
	s.expectAll(m)
}

// Raw keys and the transactional keys of both API versions share a cluster of API V2.
func checkOtherKeyForms(s *session) {
	for _, key := range []string{"reports/1", "x/1"} {
		t := s.begin(onePC)
		ok(t.Set([]byte(key), []byte("v")))
		err, reserved := t.Commit(s.ctx), s.besideRaw && s.version == 1
		that((err != nil) == reserved, "writing %q gave: %v", key, err)
		if !reserved {
			// The scans of go-ycsb have no end and would meet it.
			must(s.client.DeleteRange(s.ctx, []byte(key), []byte(key+"\x00"), 1))
		}
	}
	if !s.besideRaw {
		return
	}
	raw := must(rawkv.NewClientWithOpts(s.ctx, s.pd, rawkv.WithAPIVersion(kvrpcpb.APIVersion_V2)))
	defer raw.Close()
	other := *s
	other.client = must(connect(s.pd, 3-s.version))
	defer other.client.Close()
	ok(raw.Put(s.ctx, s.key("k"), []byte("raw")))
	other.put("k", "other version")
	s.put("k", "own")
	everything := func() []row { return s.drain(s.client.GetSnapshot(s.now()).Iter(s.key(""), nil)) }
	for _, r := range everything() {
		that(r.value != "raw" && r.value != "other version", "a scan without an end returned %q", r)
	}
	must(s.client.DeleteRange(s.ctx, nil, nil, 4))
	sameRows("after deleting everything", everything(), nil)
	other.expect("k", "other version")
	that(string(must(raw.Get(s.ctx, s.key("k")))) == "raw", "the raw key has changed")
}

func checkGarbageCollection(s *session) {
	s.split("m")
	long := strings.Repeat("long", 100)
	for version := range 3 {
		s.put("kept", fmt.Sprint(long, version), "deleted", long)
	}
	repeatCommits := s.commitForRepetition()
	oldTS := s.put("deleted", "")
	committed := s.begin(twoPC).set("a", "v", "z", "v").committer(longTTL)
	ok(committed.PrewriteAllMutations(s.ctx))
	ok(s.commitPrimary(committed))
	ok(s.begin(twoPC).set("b", "lost", "y", "lost").committer(longTTL).PrewriteAllMutations(s.ctx))
	tooOld := s.begin(twoPC)
	safePoint := s.now()
	s.begin(twoPC).set("kept", "newer").commit()

	reached := must(s.client.GC(s.ctx, safePoint))
	that(reached == safePoint, "the safe point is %d instead of %d", reached, safePoint)
	that(len(s.locks()) == 0, "locks below the safe point: %v", s.locks())
	versions := func(name string) int {
		return len(send[kvrpcpb.MvccGetByKeyResponse](s, s.key(name), tikvrpc.CmdMvccGetByKey,
			&kvrpcpb.MvccGetByKeyRequest{Key: s.key(name)}).GetInfo().GetWrites())
	}
	s.await("the store refuses older reads", func() bool {
		return send[kvrpcpb.GetResponse](s, s.key("kept"), tikvrpc.CmdGet,
			&kvrpcpb.GetRequest{Key: s.key("kept"), Version: oldTS}).GetError().GetAbort() != ""
	})
	// With API V2 this client encodes the key of MvccGetByKey as a region boundary, so it names another key.
	if s.version == 1 {
		s.await("old versions are collected", func() bool { return versions("kept") == 2 && versions("deleted") == 0 })
	}
	m := model{"kept": fmt.Sprint(long, 2), "deleted": "", "a": "v", "z": "v", "b": "", "y": "", "once": "v", "twice": "newer"}
	s.compare(s.client.GetSnapshot(safePoint), m, "", lastName)
	s.expect("kept", "newer")
	repeatCommits()
	that(tooOld.set("deleted", "again").Commit(s.ctx) != nil, "a transaction from before the safe point committed")
}

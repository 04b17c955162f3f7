package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/tikv/client-go/v2/metrics"
	"github.com/tikv/client-go/v2/rawkv"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	// The store's limits, as it is configured by default.
	maxKeyBytes   = 8 * kib
	maxEntryBytes = 8 * mib
)

// How many region errors of a kind the client has received so far.
func regionErrors(kind string) float64 {
	collected := make(chan prometheus.Metric, 1024)
	metrics.TiKVRegionErrorCounter.Collect(collected)
	close(collected)
	var sum float64
	for metric := range collected {
		var sample dto.Metric
		if metric.Write(&sample) != nil {
			continue
		}
		for _, label := range sample.GetLabel() {
			if label.GetName() == "type" && label.GetValue() == kind {
				sum += sample.GetCounter().GetValue()
			}
		}
	}
	return sum
}

// Puts `count` values of `size` bytes under the prefix.
func withLargeValues(ctx context.Context, client *rawkv.Client, prefix string, count, size int,
	use func(keys [][]byte, value []byte) error) error {
	var s steps
	s.ok("delete range before", client.DeleteRange(ctx, []byte(prefix), prefixEnd(prefix)))
	value := bytes.Repeat([]byte("0123456789abcdef"), size/16)
	keys := make([][]byte, count)
	for i := range keys {
		keys[i] = []byte(fmt.Sprintf("%s%06d", prefix, i))
	}
	s.ok("puts", inParallel(len(keys), 16, func(i int) error { return client.Put(ctx, keys[i], value) }))
	if s.err == nil {
		s.err = use(keys, value)
	}
	s.ok("delete range after", client.DeleteRange(ctx, []byte(prefix), prefixEnd(prefix)))
	return s.err
}

func inParallel(count, goroutines int, call func(i int) error) error {
	errs := make([]error, goroutines)
	var group sync.WaitGroup
	for g := range errs {
		group.Go(func() {
			for i := g; i < count && errs[g] == nil; i += goroutines {
				errs[g] = call(i)
			}
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

// More than 64 MiB in one answer: what the client asks for in one request must come, or it takes it
// for missing.
func checkLargeAnswers(ctx context.Context, _ options, client *rawkv.Client) error {
	const count, size = 512, 160 * kib
	return withLargeValues(ctx, client, "answer/", count, size, func(keys [][]byte, value []byte) error {
		var s steps
		found, values, err := client.Scan(ctx, []byte("answer/"), prefixEnd("answer/"), rawkv.MaxRawKVScanLimit)
		s.ok("scan", err)
		s.that(fmt.Sprintf("a scan found %d of %d keys", len(found), count), len(found) == count)
		for i := range found {
			s.that(fmt.Sprintf("key %q came with another value", found[i]), bytes.Equal(values[i], value))
		}
		values, err = client.BatchGet(ctx, keys)
		s.ok("batch get", err)
		for i := range values {
			s.that(fmt.Sprintf("a batch get lacks %q", keys[i]), bytes.Equal(values[i], value))
		}
		return s.err
	})
}

func checkLongKeys(ctx context.Context, opts options, client *rawkv.Client) error {
	var s steps
	most := maxKeyBytes
	if opts.version == 2 {
		most -= 4 // The keyspace takes part in the limit.
	}
	longest := append([]byte("long/"), bytes.Repeat([]byte("k"), most-len("long/"))...)
	beyond := append(append([]byte{}, longest...), 'k')
	s.ok("put of the longest key", client.Put(ctx, longest, []byte("v")))
	s.that("a longer key was stored", client.Put(ctx, beyond, []byte("v")) != nil)
	values, err := client.BatchGet(ctx, [][]byte{beyond, longest})
	s.ok("batch get", err)
	s.that("one key that cannot exist hides the others", len(values) == 2 && values[0] == nil && string(values[1]) == "v")
	// The next page begins behind the last key of this one.
	next := append(append([]byte{}, longest...), 0)
	s.ok("put", client.Put(ctx, []byte("long/l"), []byte("v")))
	keys, _, err := client.Scan(ctx, next, prefixEnd("long/"), 10)
	s.ok("scan", err)
	s.that(fmt.Sprintf("a scan from behind the longest key found %d keys", len(keys)), len(keys) == 1)
	s.ok("delete range", client.DeleteRange(ctx, []byte("long/"), next))
	keys, _, err = client.Scan(ctx, []byte("long/"), prefixEnd("long/"), 10)
	s.ok("scan", err)
	s.that(fmt.Sprintf("%d keys remain of a range that ends behind the longest key", len(keys)), len(keys) == 1)
	s.ok("delete", client.Delete(ctx, []byte("long/l")))
	return s.err
}

// Refused at once, and by name: an answer that the client would retry costs a minute.
func checkOversizedValues(ctx context.Context, _ options, client *rawkv.Client) error {
	var s steps
	key := []byte("oversized/key")
	for _, size := range []int{maxEntryBytes, 65 * mib, 200 * mib} {
		before := regionErrors("raft_entry_too_large")
		err := client.Put(ctx, key, make([]byte, size))
		s.that(fmt.Sprintf("a value of %d MiB: error %v", size/mib, err), err != nil && strings.Contains(err.Error(), "raft_entry_too_large"))
		s.that("refused more than once", regionErrors("raft_entry_too_large") == before+1)
	}
	got, err := client.Get(ctx, key)
	s.value("get", got, err, nil)
	return s.err
}

// A client packs whatever waits into one message, here of up to 96 MiB.
func checkLargeMessages(ctx context.Context, _ options, client *rawkv.Client) error {
	var s steps
	busy := regionErrors("server_is_busy")
	value := bytes.Repeat([]byte("0123456789abcdef"), mib/16)
	key := func(i int) []byte { return []byte(fmt.Sprintf("message/%03d", i)) }
	const count = 96
	s.ok("puts", inParallel(count, count, func(i int) error { return client.Put(ctx, key(i), value) }))
	for i := range count {
		got, err := client.Get(ctx, key(i))
		s.ok("get", err)
		s.that(fmt.Sprintf("put %d was confirmed and is not there", i), bytes.Equal(got, value))
	}
	// On a slow machine they take longer than the store lets writes wait.
	fmt.Printf("        %.0f of %d puts were refused with server_is_busy first\n", regionErrors("server_is_busy")-busy, count)
	s.ok("delete range", client.DeleteRange(ctx, []byte("message/"), prefixEnd("message/")))
	return s.err
}

// Large puts one after the other, while small ones go on. A refusal as busy would cost the client 2 to
// 10 s each time.
func checkLargeAmongSmall(ctx context.Context, _ options, client *rawkv.Client) error {
	var s steps
	busy := regionErrors("server_is_busy")
	small, stop := context.WithCancel(ctx)
	var group sync.WaitGroup
	for g := range 8 {
		group.Go(func() {
			for i := 0; small.Err() == nil; i++ {
				_ = client.Put(small, []byte(fmt.Sprintf("among/small/%d/%d", g, i%100)), []byte("v"))
			}
		})
	}
	value := bytes.Repeat([]byte("0123456789abcdef"), 4*mib/16)
	var longest time.Duration
	for i := range 45 {
		started := time.Now()
		s.ok("put", client.Put(ctx, []byte(fmt.Sprintf("among/large/%d", i%4)), value))
		longest = max(longest, time.Since(started))
	}
	stop()
	group.Wait()
	fmt.Printf("        the longest of 45 puts of 4 MiB took %d ms\n", longest.Milliseconds())
	s.that("puts were refused with server_is_busy", regionErrors("server_is_busy") == busy)
	s.ok("delete range", client.DeleteRange(ctx, []byte("among/"), prefixEnd("among/")))
	return s.err
}

// The client sends a batch put as one request for every 16 KiB, all at once.
func checkLargeBatchPut(ctx context.Context, _ options, client *rawkv.Client) error {
	var s steps
	busy := regionErrors("server_is_busy")
	const count = 20000
	keys, values := make([][]byte, count), make([][]byte, count)
	for i := range keys {
		keys[i], values[i] = []byte(fmt.Sprintf("burst/%06d", i)), bytes.Repeat([]byte{byte(i)}, kib)
	}
	s.ok("batch put", client.BatchPut(ctx, keys, values))
	s.that("it was refused with server_is_busy", regionErrors("server_is_busy") == busy)
	for at := 0; at < count && s.err == nil; at += 10000 {
		found, _, err := client.Scan(ctx, keys[at], prefixEnd("burst/"), 10000)
		s.ok("scan", err)
		s.that(fmt.Sprintf("%d keys instead of 10000", len(found)), len(found) == 10000)
	}
	s.ok("delete range", client.DeleteRange(ctx, []byte("burst/"), prefixEnd("burst/")))
	return s.err
}

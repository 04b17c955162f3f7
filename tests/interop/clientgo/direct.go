package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// Requests that the raw API does not make, sent as client-go's other parts send them.
type direct struct {
	rpc     tikv.Client
	region  *metapb.Region
	leader  *metapb.Peer
	address string
	prefix  string // Of keys on the wire.
	version kvrpcpb.APIVersion

	mutex     sync.Mutex
	feedbacks []*kvrpcpb.HealthFeedback
}

func (d *direct) OnHealthFeedback(feedback *kvrpcpb.HealthFeedback) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.feedbacks = append(d.feedbacks, feedback)
}

func (d *direct) seen() []*kvrpcpb.HealthFeedback {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	return append([]*kvrpcpb.HealthFeedback{}, d.feedbacks...)
}

// To the leader of the region that holds `key`.
func connectDirectly(ctx context.Context, opts options, client *rawkv.Client, key string) (*direct, error) {
	region, err := client.GetPDClient().GetRegion(ctx, []byte(key))
	if err != nil {
		return nil, fmt.Errorf("region of %q: %w", key, err)
	}
	store, err := client.GetPDClient().GetStore(ctx, region.Leader.StoreId)
	if err != nil {
		return nil, fmt.Errorf("store %d: %w", region.Leader.StoreId, err)
	}
	d := &direct{rpc: tikv.NewRPCClient(tikv.WithSecurity(opts.security)), region: region.Meta, leader: region.Leader,
		address: store.Address, version: opts.apiVersion}
	if opts.version == 2 {
		d.prefix = "r\x00\x00\x00"
	}
	d.rpc.SetEventListener(d)
	return d, nil
}

func (d *direct) send(ctx context.Context, command tikvrpc.CmdType, request any) (*tikvrpc.Response, error) {
	r := tikvrpc.NewRequest(command, request, kvrpcpb.Context{ApiVersion: d.version})
	if err := tikvrpc.SetContextNoAttach(r, d.region, d.leader); err != nil {
		return nil, err
	}
	return d.rpc.SendRequest(ctx, d.address, r, 30*time.Second)
}

// The client learns of slow stores by nothing but the feedback beside a batch's answers.
func checkHealthFeedback(ctx context.Context, opts options, client *rawkv.Client) error {
	d, err := connectDirectly(ctx, opts, client, "health/key")
	if err != nil {
		return err
	}
	defer d.rpc.Close()
	var s steps
	get := &kvrpcpb.RawGetRequest{Key: []byte(d.prefix + "health/key")}
	_, err = d.send(ctx, tikvrpc.CmdRawGet, get)
	s.ok("get", err)
	s.that("no feedback came with the first answer", len(d.seen()) > 0)
	before := len(d.seen())
	// As the client asks for it: without a context.
	answer, err := d.rpc.SendRequest(ctx, d.address,
		tikvrpc.NewRequest(tikvrpc.CmdGetHealthFeedback, &kvrpcpb.GetHealthFeedbackRequest{}), 2*time.Second)
	s.ok("GetHealthFeedback", err)
	if s.err != nil {
		return s.err
	}
	own := answer.Resp.(*kvrpcpb.GetHealthFeedbackResponse).GetHealthFeedback()
	s.that(fmt.Sprintf("the answer is %v", own), own.GetStoreId() == d.leader.StoreId && own.GetSlowScore() >= 1)
	feedbacks := d.seen()
	s.that("no feedback came beside the answer", len(feedbacks) > before)
	for i, feedback := range feedbacks {
		s.that(fmt.Sprintf("feedback %v is of another store", feedback), feedback.GetStoreId() == d.leader.StoreId)
		s.that("the sequence numbers do not grow", i == 0 || feedback.GetFeedbackSeqNo() > feedbacks[i-1].GetFeedbackSeqNo())
	}
	_, err = d.send(ctx, tikvrpc.CmdRawGet, get)
	s.ok("get on the same stream", err)
	return s.err
}

// As its SplitRegions does: up to 2,048 keys, in the caller's order.
func checkSplit(ctx context.Context, opts options, client *rawkv.Client) error {
	// Nobody has split there before.
	prefix := fmt.Sprintf("split/%d/", time.Now().UnixNano())
	d, err := connectDirectly(ctx, opts, client, prefix)
	if err != nil {
		return err
	}
	defer d.rpc.Close()
	var s steps
	split := func(keys ...string) *kvrpcpb.SplitRegionResponse {
		request := &kvrpcpb.SplitRegionRequest{}
		for _, key := range keys {
			request.SplitKeys = append(request.SplitKeys, []byte(d.prefix+prefix+key))
		}
		for {
			answer, err := d.send(ctx, tikvrpc.CmdSplitRegion, request)
			s.ok("split", err)
			if s.err != nil {
				return &kvrpcpb.SplitRegionResponse{}
			}
			response := answer.Resp.(*kvrpcpb.SplitRegionResponse)
			// A store may serve the region a moment later than it answers the split.
			if response.GetRegionError().GetEpochNotMatch() == nil {
				return response
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	done := split("7", "3", "7", "5")
	s.that(fmt.Sprintf("unsorted keys with one twice: %v", done), done.GetRegionError() == nil && len(done.GetRegions()) == 4)
	if s.err != nil {
		return s.err
	}
	// The region itself is the last piece.
	d.region = done.Regions[3]
	refused := split("6")
	s.that(fmt.Sprintf("a key outside the region: %v", refused), refused.GetRegionError().GetKeyNotInRegion() != nil)
	refused = split("7")
	s.that(fmt.Sprintf("a key that bounds the region: %v", refused), refused.GetRegionError().GetRaftEntryTooLarge() != nil)
	return s.err
}

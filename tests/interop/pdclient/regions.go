package main

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
	pd "github.com/tikv/pd/client"
	"github.com/tikv/pd/client/clients/router"
	"github.com/tikv/pd/client/opt"
)

// All regions, by a call that does not use QueryRegion. The test is of no use with one region.
func allRegions(ctx context.Context, client pd.Client) ([]*router.Region, error) {
	regions, err := client.BatchScanRegions(ctx, []router.KeyRange{{}}, 0)
	if err == nil && len(regions) < 4 {
		err = fmt.Errorf("only %d regions: split some first", len(regions))
	}
	return regions, err
}

func same(what string, got *router.Region, err error, want *router.Region) error {
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", what, err)
	case want == nil && got == nil:
		return nil
	case want == nil || got == nil:
		return fmt.Errorf("%s: %v instead of %v", what, got, want)
	case got.Meta.GetId() != want.Meta.GetId() || !bytes.Equal(got.Meta.GetStartKey(), want.Meta.GetStartKey()):
		return fmt.Errorf("%s: region %v instead of %v", what, got.Meta, want.Meta)
	case got.Leader.GetId() == 0:
		return fmt.Errorf("%s: region %d without a leader", what, got.Meta.GetId())
	}
	return nil
}

func checkQueryRegion(ctx context.Context, _ options, client pd.Client) error {
	regions, err := allRegions(ctx, client)
	if err != nil {
		return err
	}
	var before *router.Region
	for _, region := range regions {
		start := region.Meta.GetStartKey()
		for _, key := range [][]byte{start, append(bytes.Clone(start), 0)} {
			found, err := client.GetRegion(ctx, key)
			if err := same(fmt.Sprintf("GetRegion(%q)", key), found, err, region); err != nil {
				return err
			}
			found, err = client.GetPrevRegion(ctx, key)
			if err := same(fmt.Sprintf("GetPrevRegion(%q)", key), found, err, before); err != nil {
				return err
			}
		}
		found, err := client.GetRegionByID(ctx, region.Meta.GetId())
		if err := same("GetRegionByID", found, err, region); err != nil {
			return err
		}
		before = region
	}
	found, err := client.GetRegionByID(ctx, 1<<60)
	return same("GetRegionByID of an unknown id", found, err, nil)
}

// The client sends what waits as one message: keys, previous keys and ids mixed.
func checkManyLookups(ctx context.Context, _ options, client pd.Client) error {
	regions, err := allRegions(ctx, client)
	if err != nil {
		return err
	}
	const workers, lookups = 64, 100
	failures := make(chan error, workers)
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			for i := range lookups {
				at := 1 + (worker+i)%(len(regions)-1)
				region, key := regions[at], regions[at].Meta.GetStartKey()
				var err error
				switch i % 3 {
				case 0:
					found, failure := client.GetRegion(ctx, key)
					err = same("GetRegion", found, failure, region)
				case 1:
					found, failure := client.GetPrevRegion(ctx, key)
					err = same("GetPrevRegion", found, failure, regions[at-1])
				case 2:
					found, failure := client.GetRegionByID(ctx, region.Meta.GetId())
					err = same("GetRegionByID", found, failure, region)
				}
				if err != nil {
					failures <- err
					return
				}
			}
		})
	}
	group.Wait()
	close(failures)
	return <-failures
}

func checkBatchScan(ctx context.Context, _ options, client pd.Client) error {
	regions, err := allRegions(ctx, client)
	if err != nil {
		return err
	}
	// Each region is asked for by two ranges that touch in its middle.
	var ranges []router.KeyRange
	for _, region := range regions {
		middle := append(bytes.Clone(region.Meta.GetStartKey()), 0)
		ranges = append(ranges, router.KeyRange{StartKey: region.Meta.GetStartKey(), EndKey: middle},
			router.KeyRange{StartKey: middle, EndKey: region.Meta.GetEndKey()})
	}
	for limit := 1; limit <= len(regions)+1; limit++ {
		found, err := client.BatchScanRegions(ctx, ranges, limit, opt.WithOutputMustContainAllKeyRange())
		if err != nil {
			return err
		}
		if want := min(limit, len(regions)); len(found) != want {
			return fmt.Errorf("%d regions with a limit of %d, of %d", len(found), limit, len(regions))
		}
		for i, region := range found {
			if err := same(fmt.Sprintf("limit %d, region %d", limit, i), region, nil, regions[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkRawClient(ctx context.Context, opts options, _ pd.Client) error {
	version := kvrpcpb.APIVersion_V1
	if opts.version == 2 {
		version = kvrpcpb.APIVersion_V2
	}
	client, err := rawkv.NewClientWithOpts(ctx, opts.pd, rawkv.WithAPIVersion(version),
		rawkv.WithSecurity(config.NewSecurity(opts.security.CAPath, opts.security.CertPath, opts.security.KeyPath, nil)),
		rawkv.WithPDOptions(opt.WithEnableRouterClient(true)))
	if err != nil {
		return err
	}
	defer client.Close()
	// Across the boundaries at which the caller has split.
	const count = 200
	for i := range count {
		key := fmt.Appendf(nil, "scan/%08d", i*500_000)
		if err := client.Put(ctx, key, key); err != nil {
			return fmt.Errorf("put %q: %w", key, err)
		}
	}
	keys, values, err := client.Scan(ctx, []byte("scan/"), []byte("scan0"), count+1)
	if err != nil {
		return err
	}
	if len(keys) != count || !bytes.Equal(keys[count-1], values[count-1]) {
		return fmt.Errorf("scanned %d keys of %d", len(keys), count)
	}
	return client.DeleteRange(ctx, []byte("scan/"), []byte("scan0"))
}

package etcd

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Returns the next events of a watch, such as "PUT k=v".
func (c *cluster) events(watch clientv3.WatchChan, count int) (texts []string) {
	c.Helper()
	for len(texts) < count {
		response, open := <-watch
		if !open || response.Err() != nil {
			c.Fatalf("the watch ended after %v: %v", texts, response.Err())
		}
		for _, event := range response.Events {
			texts = append(texts, fmt.Sprintf("%s %s=%s", event.Type, event.Kv.Key, event.Kv.Value))
		}
	}
	return texts
}

func errorOf[T any](_ T, err error) error { return err }

func TestEveryMemberServesAllCalls(t *testing.T) {
	c := startCluster(t)
	for i, address := range c.addresses {
		client, key := c.connect(address), fmt.Sprint("k", i)
		lease := must(client.Grant(c.ctx, 60)).ID
		watch := client.Watch(c.ctx, key, clientv3.WithPrefix())
		first := must(client.Txn(c.ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
			Then(clientv3.OpPut(key, "1", clientv3.WithLease(lease)), clientv3.OpGet(key)).Commit())
		revision := first.Header.Revision
		c.expect("create revision", first.Responses[1].GetResponseRange().Kvs[0].CreateRevision, revision)
		second := must(client.Put(c.ctx, key, "2", clientv3.WithIgnoreLease(), clientv3.WithPrevKV()))
		c.expect("previous value", string(second.PrevKv.Value), "1")
		c.expect("old value", string(must(client.Get(c.ctx, key, clientv3.WithRev(revision))).Kvs[0].Value), "1")
		c.expect("renewed TTL", must(client.KeepAliveOnce(c.ctx, lease)).TTL, 60)
		c.expect("keys of the lease", must(client.TimeToLive(c.ctx, lease, clientv3.WithAttachedKeys())).Keys, [][]byte{[]byte(key)})
		c.expect("leases", must(client.Leases(c.ctx)).Leases, []clientv3.LeaseStatus{{ID: lease}})
		last := must(client.Revoke(c.ctx, lease)).Header.Revision
		c.expect("events", c.events(watch, 3), []string{"PUT " + key + "=1", "PUT " + key + "=2", "DELETE " + key + "="})
		c.expect("request for progress", client.RequestProgress(c.ctx), nil)
		c.expect("progress", (<-watch).Header.Revision, last)
		c.expect("deleted", must(client.Delete(c.ctx, key)).Deleted, 0)

		// The client recognizes these by their exact texts.
		must(client.Compact(c.ctx, last))
		for want, err := range map[error]error{
			rpctypes.ErrLeaseNotFound: errorOf(client.Put(c.ctx, key, "", clientv3.WithLease(lease))),
			rpctypes.ErrCompacted:     errorOf(client.Get(c.ctx, key, clientv3.WithRev(revision))),
			rpctypes.ErrFutureRev:     errorOf(client.Get(c.ctx, key, clientv3.WithRev(last+1))),
			rpctypes.ErrKeyNotFound:   errorOf(client.Put(c.ctx, key, "", clientv3.WithIgnoreValue())),
			rpctypes.ErrEmptyKey:      errorOf(client.Put(c.ctx, "", "")),
			rpctypes.ErrDuplicateKey:  errorOf(client.Txn(c.ctx).Then(clientv3.OpPut(key, ""), clientv3.OpDelete(key)).Commit()),
		} {
			if err != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		c.expect("keep-alive", errorOf(client.KeepAliveOnce(c.ctx, lease)), rpctypes.ErrLeaseNotFound)
		c.expect("compact revision", (<-client.Watch(c.ctx, key, clientv3.WithRev(revision))).CompactRevision, last)

		if *certs != "" {
			reader := c.connectAs("client", address)
			must(reader.Get(c.ctx, key))
			c.expect("a client's write", status.Code(errorOf(reader.Put(c.ctx, key, ""))), codes.PermissionDenied)
		}
	}
}

func TestAnElectionAndAWatchOutliveEachLeader(t *testing.T) {
	c := startCluster(t)
	client := c.connect(c.addresses...)
	owner := must(concurrency.NewSession(client, concurrency.WithTTL(15)))
	c.expect("campaign", concurrency.NewElection(owner, "/owner").Campaign(c.ctx, "first"), nil)
	rival := concurrency.NewElection(must(concurrency.NewSession(c.connect(c.addresses...), concurrency.WithTTL(15))), "/owner")
	elected := make(chan error, 1)
	go func() { elected <- rival.Campaign(c.ctx, "second") }()
	c.await("the rival campaigns", func() bool { return must(client.Get(c.ctx, "/owner/", clientv3.WithPrefix())).Count == 2 })

	for round := range 3 {
		leader := c.leader()
		// This watcher knows only the member that is killed, so it resumes after the restart.
		watch := c.connect(c.addresses[leader]).Watch(c.ctx, "/round/", clientv3.WithPrefix())
		follower := c.connect(c.addresses[(leader+1)%members])
		must(follower.Put(c.ctx, "/round/before", ""))
		c.events(watch, 1)
		c.kill(leader)
		killed := time.Now()
		// The client does not repeat a Put: the follower must hold it until there is a leader.
		must(follower.Put(c.ctx, "/round/after", strconv.Itoa(round)))
		t.Logf("a write succeeded %v after the kill", time.Since(killed).Round(time.Millisecond))
		c.start(leader)
		c.expect("resumed watch", c.events(watch, 1), []string{fmt.Sprint("PUT /round/after=", round)})
		c.expect("owner", string(must(rival.Leader(c.ctx)).Kvs[0].Value), "first")
	}
	select {
	case <-owner.Done():
		t.Fatal("the owner has lost its session")
	case err := <-elected:
		t.Fatal("the rival's campaign has ended: ", err)
	default:
	}
	// Without keep-alives the owner's lease expires.
	owner.Orphan()
	c.expect("the rival's campaign", <-elected, nil)
	c.expect("the owner's lease", must(client.TimeToLive(c.ctx, owner.Lease())).TTL, -1)
}

func TestLocksExcludeEachOtherWhileLeadersAreKilled(t *testing.T) {
	c := startCluster(t)
	var holders, turns, overlaps atomic.Int64
	var done atomic.Bool
	var workers sync.WaitGroup
	for range 4 {
		client := c.connect(c.addresses...)
		session := must(concurrency.NewSession(client, concurrency.WithTTL(30)))
		workers.Go(func() {
			for !done.Load() && c.ctx.Err() == nil {
				// A call that was in flight at the kill fails. The next Lock finds its key.
				mutex := concurrency.NewMutex(session, "/lock")
				if mutex.Lock(c.ctx) != nil {
					continue
				}
				holders.Add(1)
				_, _ = client.Get(c.ctx, "/lock")
				overlaps.Add(holders.Add(-1))
				turns.Add(1)
				for mutex.Unlock(c.ctx) != nil && c.ctx.Err() == nil {
				}
			}
			_ = session.Close()
		})
	}
	advance := func() {
		goal := turns.Load() + 50
		c.await("the lock changes hands", func() bool { return turns.Load() >= goal })
	}
	for range 3 {
		advance()
		leader := c.leader()
		c.kill(leader)
		advance()
		c.start(leader)
	}
	done.Store(true)
	workers.Wait()
	c.expect("turns with two holders", overlaps.Load(), 0)
}

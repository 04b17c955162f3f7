// Transfers as `flotilla bench --workload bank` makes them: read two accounts, write both, and retry
// after a conflict.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const openingBalance = 1000

// Padded to the size of a value.
func (l *load) balanceText(balance int) string {
	return fmt.Sprintf("%-*d", len(l.value), balance)
}

func balanceOf(value []byte) (int, error) { return strconv.Atoi(strings.TrimSpace(string(value))) }

func (l *load) oneTransfer(client *clientv3.Client, worker int, random *rand.Rand) {
	from := random.Intn(l.keys)
	to := (from + 1 + random.Intn(l.keys-1)) % l.keys
	started := time.Now()
	if err := l.transfer(client, [2]string{keyOf(from), keyOf(to)}, 1+random.Intn(100)); err != nil {
		l.errors.Add(1)
		return
	}
	l.latencies[worker] = append(l.latencies[worker], time.Since(started))
}

// Two requests, and one more for each conflict: a failed comparison returns the current values.
func (l *load) transfer(client *clientv3.Client, keys [2]string, amount int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	reads := []clientv3.Op{clientv3.OpGet(keys[0]), clientv3.OpGet(keys[1])}
	response, err := client.Txn(ctx).Then(reads...).Commit()
	for err == nil {
		var unchanged []clientv3.Cmp
		var writes []clientv3.Op
		for i, change := range [2]int{-amount, amount} {
			found := response.Responses[i].GetResponseRange().Kvs
			if len(found) != 1 {
				return fmt.Errorf("%s is missing", keys[i])
			}
			balance, err := balanceOf(found[0].Value)
			if err != nil {
				return err
			}
			unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(keys[i]), "=", found[0].ModRevision))
			writes = append(writes, clientv3.OpPut(keys[i], l.balanceText(balance+change)))
		}
		response, err = client.Txn(ctx).If(unchanged...).Then(writes...).Else(reads...).Commit()
		if err != nil || response.Succeeded {
			break
		}
		l.conflicts.Add(1)
	}
	return err
}

func (l *load) audit() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	response, err := l.clients[0].Get(ctx, keyOf(0), clientv3.WithRange(keyOf(l.keys)))
	if err != nil {
		return err
	}
	sum := 0
	for _, account := range response.Kvs {
		balance, err := balanceOf(account.Value)
		if err != nil {
			return err
		}
		sum += balance
	}
	if sum != l.keys*openingBalance {
		return fmt.Errorf("the sum of all balances is %d instead of %d", sum, l.keys*openingBalance)
	}
	return nil
}

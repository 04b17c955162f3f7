// The network and the clients of failures.py.
//
//	rig network HOSTS
//	rig sdk|client-go|etcd ADDRESSES VALUE_BYTES KINDS
//	rig etcd-leader ADDRESSES NAME
//
// KINDS is get,put,txn or a part of that. A client starts three operations a second in each of twelve ranges, whether or not earlier ones have ended.
// It prints "SERIES START" before an operation, and "SERIES START END" if that succeeds.
package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/pd/client/opt"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const ranges = 12

// Only a transaction uses the other key.
type client func(ctx context.Context, kind, key, other, value string) error

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func viaWebServer(addresses []string) client {
	return func(ctx context.Context, kind, key, other, value string) error {
		method, path, body := "GET", "/raw/"+key, ""
		switch kind {
		case "put":
			method, body = "PUT", value
		case "txn":
			const put = `{"op": "put", "key": %q, "value": %q}`
			method, path, body = "POST", "/txn", fmt.Sprintf(`{"operations": [`+put+","+put+"]}", key, value, other, value)
		}
		response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, method, "http://"+addresses[0]+path, strings.NewReader(body))))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if response.StatusCode >= 300 && (kind != "get" || response.StatusCode != http.StatusNotFound) {
			return errors.New(string(text))
		}
		return err
	}
}

func viaClientGo(addresses []string) client {
	log.SetLevel(zap.FatalLevel)
	security := config.NewSecurity(os.Getenv("FLOTILLA_CA"), os.Getenv("FLOTILLA_CERT"), os.Getenv("FLOTILLA_KEY"), nil)
	config.UpdateGlobal(func(c *config.Config) { c.EnableForwarding, c.Security = true, security })
	raw := must(rawkv.NewClientWithOpts(context.Background(), addresses, rawkv.WithAPIVersion(kvrpcpb.APIVersion_V2),
		rawkv.WithSecurity(security), rawkv.WithPDOptions(opt.WithForwardingOption(true))))
	txns := must(txnkv.NewClient(addresses, txnkv.WithAPIVersion(kvrpcpb.APIVersion_V2)))
	return func(ctx context.Context, kind, key, other, value string) error {
		switch kind {
		case "get":
			return errorOf(raw.Get(ctx, []byte(key)))
		case "put":
			return raw.Put(ctx, []byte(key), []byte(value))
		}
		txn, err := txns.Begin()
		if err != nil {
			return err
		}
		return errors.Join(txn.Set([]byte(key), []byte(value)), txn.Set([]byte(other), []byte(value)), txn.Commit(ctx))
	}
}

func connectToEtcd(addresses ...string) *etcd.Client {
	return must(etcd.New(etcd.Config{Endpoints: addresses, Logger: zap.NewNop()}))
}

func viaEtcd(addresses []string) client {
	c := connectToEtcd(addresses...)
	return func(ctx context.Context, kind, key, other, value string) error {
		switch kind {
		case "get":
			return errorOf(c.Get(ctx, key))
		case "put":
			return errorOf(c.Put(ctx, key, value))
		}
		return errorOf(c.Txn(ctx).Then(etcd.OpPut(key, value), etcd.OpPut(other, value)).Commit())
	}
}

// Only the present leader accepts the request.
func moveEtcdLeader(addresses []string, name string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, member := range must(connectToEtcd(addresses...).MemberList(ctx)).Members {
		for _, address := range addresses {
			if member.Name == name && errorOf(connectToEtcd(address).MoveLeader(ctx, member.ID)) == nil {
				return
			}
		}
	}
	os.Exit(1)
}

func runLoad(name string, c client, value string, kinds []string) {
	const perSecond, seconds = 3 * ranges, 600
	ticks := time.Tick(time.Second / perSecond)
	for n := range perSecond * seconds {
		<-ticks
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			kind, where := kinds[n%len(kinds)], n/3%ranges
			key := func(where int) string { return fmt.Sprintf("k%02d-%s-%d", where%ranges, name, n) }
			head := fmt.Sprintf("%s%d %d", kind, where, time.Now().UnixMicro())
			fmt.Println(head)
			if err := c(ctx, kind, key(where), key(where+1), value); err != nil {
				fmt.Fprintln(os.Stderr, head, err)
				return
			}
			fmt.Println(head, time.Now().UnixMicro())
		}()
	}
}

func main() {
	switch command, addresses := os.Args[1], strings.Split(os.Args[2], ","); command {
	case "network":
		runNetwork(must(strconv.Atoi(os.Args[2])))
	case "etcd-leader":
		moveEtcdLeader(addresses, os.Args[3])
	default:
		connect := map[string]func([]string) client{"sdk": viaWebServer, "client-go": viaClientGo, "etcd": viaEtcd}[command]
		// Compression between zones must not turn large packets into small ones.
		value := make([]byte, must(strconv.Atoi(os.Args[3]))*3/4)
		rand.Read(value)
		runLoad(command, connect(addresses), base64.StdEncoding.EncodeToString(value), strings.Split(os.Args[4], ","))
	}
}

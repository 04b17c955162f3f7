package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/magiconair/properties"
	"github.com/pingcap/go-ycsb/pkg/client"
	"github.com/pingcap/go-ycsb/pkg/measurement"
	"github.com/pingcap/go-ycsb/pkg/prop"
	"github.com/pingcap/go-ycsb/pkg/ycsb"

	_ "github.com/pingcap/go-ycsb/db/etcd"
)

// A workload that keeps the latency of each operation, and lets those in flight finish when the time is up.
type timedWorkload struct {
	ycsb.Workload
	mutex     sync.Mutex
	latencies []time.Duration
}

func (w *timedWorkload) DoInsert(ctx context.Context, db ycsb.DB) error {
	defer w.record(time.Now())
	return w.Workload.DoInsert(ctx, db)
}

func (w *timedWorkload) DoTransaction(ctx context.Context, db ycsb.DB) error {
	defer w.record(time.Now())
	return w.Workload.DoTransaction(context.WithoutCancel(ctx), db)
}

func (w *timedWorkload) record(started time.Time) {
	took := time.Since(started)
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.latencies = append(w.latencies, took)
}

// The driver for etcd compares a scan's limit with the number of all keys in its range, and so calls nearly every
// answer an error. It does that before it decodes the rows, which favours etcd.
type etcdDriver struct{ ycsb.DB }

func (d etcdDriver) Scan(ctx context.Context, table, start string, count int, fields []string) ([]map[string][]byte, error) {
	rows, err := d.DB.Scan(ctx, table, start, count, fields)
	if err != nil && strings.HasPrefix(err.Error(), "unexpected number of result") {
		return nil, nil
	}
	return rows, err
}

// Loads the records if `duration` is 0, and otherwise runs the workload for so long. Prints one line of JSON.
func bench(p *properties.Properties, driver string, records int, duration time.Duration) error {
	ctx, command, operations := context.Background(), "load", records+1
	if duration > 0 {
		command, operations = "run", records
	}
	// The core workload draws keys from 0 to the number of records, both included.
	p.MustSet(prop.RecordCount, strconv.Itoa(operations))
	p.MustSet(prop.OperationCount, "1000000000")
	p.MustSet(prop.Command, command)
	p.MustSet(prop.DoTransactions, strconv.FormatBool(duration > 0))
	measurement.InitMeasure(p)
	db, err := ycsb.GetDBCreator(driver).Create(p)
	if err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	defer db.Close()
	if driver == "etcd" {
		db = etcdDriver{db}
	}
	core, err := ycsb.GetWorkloadCreator("core").Create(p)
	if err != nil {
		return err
	}
	defer core.Close()
	if duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, duration)
		defer cancel()
	}
	workload, checked := &timedWorkload{Workload: core}, &checkedDB{db: db}
	started := time.Now()
	client.NewClient(p, workload, client.DbWrapper{DB: checked}).Run(ctx)
	seconds := time.Since(started).Seconds()
	done, failed, first := checked.counts()
	if failed > 0 {
		return fmt.Errorf("%s: %d of %d operations failed, the first one: %w", command, failed, done, first)
	}
	slices.Sort(workload.latencies)
	p99 := workload.latencies[len(workload.latencies)*99/100]
	return json.NewEncoder(os.Stdout).Encode(
		map[string]any{"operations": done, "errors": failed, "seconds": seconds, "p99_us": p99.Microseconds()})
}

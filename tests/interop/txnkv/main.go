// The transactional API of github.com/tikv/client-go/v2 (txnkv, 2026), unmodified, against a running
// Flotilla cluster.
//
//	txnkv --pd ADDRESSES --api-version 1|2 checks           each feature once; ends with garbage collection
//	txnkv --pd ADDRESSES --until FILE endure                a bank and a file system, until FILE exists
//	txnkv --pd ADDRESSES --cluster DIR/cluster.json kill    kills a store, then the PD leader
//	txnkv --pd ADDRESSES --certs DIR users                  as users that have only the keys of --prefix
//
// The checks delete all transactional keys of their keyspace: use a cluster made for the test.
// Prints a line for each check and exits with 1 if one failed.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap"
)

type options struct {
	pd        []string
	version   int
	besideRaw bool
	prefix    string
	until     string
	cluster   string
	certs     string
	flotilla  string
	only      string
	seed      int64
	patience  time.Duration
}

type check struct {
	name string
	run  func(s *session)
}

// S and a number name a transaction scenario.
var commands = map[string][]check{
	"checks": {
		{"S33 2PC, async commit and 1PC, optimistic and pessimistic", checkCommitModes},
		{"S71 random transactions, gets and scans against a model", checkAgainstModel},
		{"S11 S37 write conflicts", checkConflicts},
		{"S9 inserts", checkInserts},
		{"assertions", checkAssertions},
		{"S12 large values", checkLargeValues},
		{"large transaction", checkLargeTransaction},
		{"S13 S52 abandoned after the primary's commit", checkAbandonedAfterCommit},
		{"S14 abandoned before the commit", checkAbandonedBeforeCommit},
		{"S15 a reader passes a live lock", checkReaderPassesLock},
		{"S24 S25 abandoned async commits", checkAbandonedAsyncCommit},
		{"abandoned pessimistic lock", checkAbandonedPessimisticLock},
		{"locking reads", checkLockingReads},
		{"lock waits and their timeouts", checkLockWaits},
		{"a waiter gets a conflict after a rollback", checkWakeUpAfterRollback},
		{"S49 fair locking", checkFairLocking},
		{"S47 deadlock across two stores", checkDeadlock},
		{"S69 keys in every kind of error", checkErrorKeys},
		{"follower reads", checkFollowerReads},
		{"stale reads", checkStaleReads},
		{"S71 metadata of a file system", checkFileSystem},
		{"refusals of unsupported commands", checkUnsupportedCommands},
		{"refusals of transactions", checkRefusedTransactions},
		{"refusals of raw requests", checkRefusedRawRequests},
		{"DeleteRange and UnsafeDestroyRange", checkRangeDeletion},
		{"keys of other forms", checkOtherKeyForms},
		{"S57 S58 garbage collection", checkGarbageCollection},
	},
	"users": {
		{"commits", checkCommitModes},
		{"random transactions against a model", checkAgainstModel},
		{"large transaction", checkLargeTransaction},
		{"abandoned after the primary's commit", checkAbandonedAfterCommit},
		{"abandoned before the commit", checkAbandonedBeforeCommit},
		{"abandoned async commits", checkAbandonedAsyncCommit},
		{"abandoned pessimistic lock", checkAbandonedPessimisticLock},
		{"locking reads", checkLockingReads},
		{"follower reads", checkFollowerReads},
		{"stale reads", checkStaleReads},
		{"metadata of a file system", checkFileSystem},
		{"keys of others", checkForeignKeys},
		{"a user that may only read meets locks", checkReader},
		{"the certificate is renewed, and the old one revoked", checkRotation},
	},
	"endure": {{"S70 bank transfers and a file system", endure}},
	"kill": {
		{"S48 deadlock while the detector's store is killed", checkDeadlockWithoutDetector},
		{"commits after the PD leader is killed", checkWithoutPDLeader},
	},
}

func main() {
	var opts options
	pd := flag.String("pd", "127.0.0.1:2379", "addresses of PD members, separated by commas")
	flag.IntVar(&opts.version, "api-version", 2, "API version of the client: 1 or 2")
	flag.BoolVar(&opts.besideRaw, "beside-raw", false, "the cluster has API V2, so it also holds raw keys")
	flag.StringVar(&opts.prefix, "prefix", "check", "first bytes of the keys")
	flag.StringVar(&opts.until, "until", "", "endure ends once this file exists")
	flag.StringVar(&opts.cluster, "cluster", "", "for kill: the cluster.json that `flotilla up` wrote")
	flag.StringVar(&opts.certs, "certs", "", "for users: the directory with ca.pem and the certificates of shop and ada")
	flag.StringVar(&opts.flotilla, "flotilla", "flotilla", "the command-line tool, which transfers leaders")
	flag.StringVar(&opts.only, "only", "", "run the checks whose name contains this")
	flag.Int64Var(&opts.seed, "seed", 1, "seed of the random choices")
	flag.DurationVar(&opts.patience, "patience", 120*time.Second, "longest time that one check may take")
	flag.Parse()
	opts.pd = strings.Split(*pd, ",")
	checks, known := commands[flag.Arg(0)]
	if !known || opts.version < 1 || opts.version > 2 {
		fmt.Fprintln(os.Stderr, "txnkv: use --api-version 1 or 2, and the command checks, users, endure or kill")
		os.Exit(2)
	}
	log.SetLevel(zap.ErrorLevel)
	if opts.certs != "" {
		actAs(opts.certs, "shop")
	}
	if err := run(opts, checks); err != nil {
		fmt.Fprintf(os.Stderr, "txnkv: %v\n", err)
		os.Exit(1)
	}
}

func connect(pd []string, version int) (*txnkv.Client, error) {
	if version == 2 {
		return txnkv.NewClient(pd, txnkv.WithAPIVersion(kvrpcpb.APIVersion_V2))
	}
	return txnkv.NewClient(pd)
}

func run(opts options, checks []check) error {
	client, err := connect(opts.pd, opts.version)
	if err != nil {
		return fmt.Errorf("connecting to %s: %w", strings.Join(opts.pd, ","), err)
	}
	defer client.Close()
	// The client judges the expiry of locks by this timestamp, which it refreshes every 2 s by default.
	if err := client.GetOracle().SetLowResolutionTimestampUpdateInterval(100 * time.Millisecond); err != nil {
		return err
	}
	passed, failed := 0, 0
	for _, c := range checks {
		if !strings.Contains(c.name, opts.only) {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), opts.patience)
		started := time.Now()
		s := &session{options: opts, ctx: ctx, client: client}
		s.prefix = fmt.Sprintf("%s/%x/", opts.prefix, s.now())
		err := attempt(func() { c.run(s) })
		cancel()
		if err != nil {
			failed++
			fmt.Printf("FAILED  %s: %v\n", c.name, err)
			continue
		}
		passed++
		fmt.Printf("ok      %s (%s%d ms)\n", c.name, s.notes, time.Since(started).Milliseconds())
	}
	fmt.Printf("%d passed, %d failed (API V%d, seed %d)\n", passed, failed, opts.version, opts.seed)
	if failed > 0 || passed == 0 {
		return fmt.Errorf("%d of %d checks failed", failed, passed+failed)
	}
	return nil
}

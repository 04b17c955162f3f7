// Fills the empty tables of TPC-H at a scale factor of at most 1, which go-tpc's own command cannot do. It takes the first
// rows of each table from go-tpc's generator, and folds the foreign keys into what remains. The generator takes many
// seconds to start, so one run fills the databases of all servers whose ports are its arguments.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log"

	_ "github.com/go-sql-driver/mysql"
	"github.com/pingcap/go-tpc/tpch"
	"github.com/pingcap/go-tpc/tpch/dbgen"
)

// A loader that changes each row before its targets get it, and stops the generator after `left` rows.
type firstRows struct {
	left    int64
	change  func(row any)
	targets []dbgen.Loader
	failure error
}

func (f *firstRows) Load(row any) error {
	if f.left == 0 {
		return errors.New("enough rows")
	}
	f.left--
	f.change(row)
	for _, target := range f.targets {
		if f.failure = target.Load(row); f.failure != nil {
			return f.failure
		}
	}
	return nil
}

func (f *firstRows) Flush() error {
	for _, target := range f.targets {
		f.failure = errors.Join(f.failure, target.Flush())
	}
	return f.failure
}

func load(table dbgen.Table, rows int64, change func(row any), targets []dbgen.Loader) {
	loader := &firstRows{left: rows, change: change, targets: targets}
	// The generator's own error only says that the loader has stopped it.
	_ = dbgen.DbGen(map[dbgen.Table]dbgen.Loader{table: loader}, []dbgen.Table{table})
	if loader.failure != nil || loader.left != 0 {
		log.Fatalf("%d rows are missing: %v", loader.left, loader.failure)
	}
}

func fold[Key ~int64](key *Key, count int64) { *key = (*key-1)%Key(count) + 1 }

// Sets `key` to one of the four suppliers of a part.
func supply[Key ~int64](key *Key, part Key, number int, suppliers int64) {
	*key = (part+Key(number)*Key(suppliers/4))%Key(suppliers) + 1
}

func loaders[Loader dbgen.Loader](databases []*sql.DB, create func(context.Context, *sql.DB) Loader) (all []dbgen.Loader) {
	for _, db := range databases {
		all = append(all, create(context.Background(), db))
	}
	return all
}

func main() {
	database := flag.String("database", "test", "the name of the database")
	scale := flag.Float64("scale", 0.01, "from 0.001 to 1")
	flag.Parse()
	if *scale < 0.001 || *scale > 1 {
		log.Fatal("the scale must be from 0.001 to 1")
	}
	var dbs []*sql.DB
	for _, port := range flag.Args() {
		db, err := sql.Open("mysql", fmt.Sprintf("root@tcp(127.0.0.1:%s)/%s", port, *database))
		if err != nil {
			log.Fatal(err)
		}
		dbs = append(dbs, db)
	}

	suppliers := int64(*scale*10000 + 0.5)
	customers, parts := 15*suppliers, 20*suppliers
	unchanged := func(any) {}
	dbgen.InitDbGen(1)
	load(dbgen.TRegion, 5, unchanged, loaders(dbs, tpch.NewRegionLoader))
	load(dbgen.TNation, 25, unchanged, loaders(dbs, tpch.NewNationLoader))
	load(dbgen.TSupp, suppliers, unchanged, loaders(dbs, tpch.NewSuppLoader))
	load(dbgen.TCust, customers, unchanged, loaders(dbs, tpch.NewCustLoader))
	load(dbgen.TPartPsupp, parts, func(row any) {
		part := row.(*dbgen.Part)
		for i := range part.S {
			supply(&part.S[i].SuppKey, part.PartKey, i, suppliers)
		}
	}, append(loaders(dbs, tpch.NewPartLoader), loaders(dbs, tpch.NewPartSuppLoader)...))
	load(dbgen.TOrderLine, 10*customers, func(row any) {
		order := row.(*dbgen.Order)
		fold(&order.CustKey, customers)
		for i := range order.Lines {
			line := &order.Lines[i]
			fold(&line.PartKey, parts)
			supply(&line.SuppKey, line.PartKey, int(line.SuppKey/2500%4), suppliers)
		}
	}, append(loaders(dbs, tpch.NewOrderLoader), loaders(dbs, tpch.NewLineItemLoader)...))
}

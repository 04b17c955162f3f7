// It only pins the version of the load generator for TPC-C and TPC-H.
module flotilla/tests/interop/tidb/tpc

go 1.27.0

require (
	github.com/go-sql-driver/mysql v1.11.0
	github.com/pingcap/go-tpc v1.0.7
)

require (
	filippo.io/edwards25519 v1.2.0 // indirect
	github.com/HdrHistogram/hdrhistogram-go v1.0.0 // indirect
	github.com/asaskevich/govalidator v0.0.0-20200907205600-7a23bdc65eef // indirect
	github.com/go-openapi/errors v0.19.8 // indirect
	github.com/go-openapi/strfmt v0.19.11 // indirect
	github.com/go-stack/stack v1.8.0 // indirect
	github.com/jedib0t/go-pretty v4.3.0+incompatible // indirect
	github.com/mattn/go-runewidth v0.0.7 // indirect
	github.com/mitchellh/mapstructure v1.3.3 // indirect
	go.mongodb.org/mongo-driver v1.4.3 // indirect
	golang.org/x/sys v0.0.0-20200602225109-6fdc65e7d980 // indirect
)

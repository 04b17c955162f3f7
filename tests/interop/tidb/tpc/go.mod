// It only pins the version of the load generator for TPC-C and TPC-H.
module flotilla/tests/interop/tidb/tpc

go 1.21

require github.com/pingcap/go-tpc v1.0.7

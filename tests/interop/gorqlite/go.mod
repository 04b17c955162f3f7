// It only pins the version whose own tests tests/interop/run runs.
module flotilla/interop/gorqlite

go 1.27.0

require github.com/rqlite/gorqlite v0.0.0-20261020015727-7224ce2bd419

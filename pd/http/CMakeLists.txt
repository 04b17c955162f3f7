flotilla_library(pd_http DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics flotilla::http flotilla::json flotilla::rpc flotilla::proto
  flotilla::pdclient flotilla::pd_api flotilla::pd_gc flotilla::pd_keyspace flotilla::pd_meta flotilla::pd_schedule)

file(GLOB api_sources CONFIGURE_DEPENDS *.cc ../etcd/*.cc)
flotilla_library(pd_api SOURCES ${api_sources} DEPS flotilla::base flotilla::env flotilla::errors flotilla::metrics flotilla::rpc flotilla::jwt flotilla::proto
  flotilla::pd_cluster flotilla::pd_gc flotilla::pd_keyspace flotilla::pd_meta flotilla::pd_schedule re2::re2)

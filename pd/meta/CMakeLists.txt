file(GLOB meta_sources CONFIGURE_DEPENDS *.cc ../leader/*.cc ../member/*.cc)
flotilla_library(pd_meta SOURCES ${meta_sources} DEPS flotilla::base flotilla::env flotilla::errors flotilla::engine flotilla::multiraft flotilla::raftlog flotilla::net flotilla::metrics flotilla::proto
  flotilla::pd_cluster flotilla::pd_gc flotilla::pd_id flotilla::pd_keyspace flotilla::pd_schedule
  flotilla::pd_tso flotilla::auth)

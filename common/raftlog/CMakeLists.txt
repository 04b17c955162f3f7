flotilla_library(raftlog DEPS flotilla::base flotilla::env flotilla::metrics flotilla::raft flotilla::engine
  flotilla::net)
target_link_libraries(flotilla_raftlog PRIVATE flotilla::rocksdb)

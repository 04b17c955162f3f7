flotilla_library(upgrade DEPS flotilla::base flotilla::env flotilla::engine flotilla::raftlog flotilla::rpc
  flotilla::pdclient flotilla::proto)
target_link_libraries(flotilla_upgrade PRIVATE flotilla::rocksdb)

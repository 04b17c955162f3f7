flotilla_library(raftlog DEPS flotilla::base flotilla::env flotilla::metrics flotilla::raft flotilla::engine
  flotilla::net)

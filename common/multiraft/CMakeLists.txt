flotilla_library(multiraft DEPS flotilla::base flotilla::env flotilla::metrics flotilla::raft flotilla::net
  flotilla::engine flotilla::raftlog flotilla::errors flotilla::disk)

# Shared by tests: the world of the simulator, a faulty network, clusters of hosts.
flotilla_library(support DEPS flotilla::memory flotilla::multiraft flotilla::engine flotilla::raftlog flotilla::net
  flotilla::env flotilla::metrics flotilla::raft flotilla::errors)

flotilla_library(transport DEPS flotilla::raft flotilla::net flotilla::rpc)

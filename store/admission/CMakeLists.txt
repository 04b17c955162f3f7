flotilla_library(store_admission DEPS flotilla::base flotilla::env flotilla::metrics flotilla::errors flotilla::raft)

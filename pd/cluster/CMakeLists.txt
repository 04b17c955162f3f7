flotilla_library(pd_cluster DEPS flotilla::base flotilla::env flotilla::proto flotilla::pd_keyspace)

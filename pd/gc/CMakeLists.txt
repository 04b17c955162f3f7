flotilla_library(pd_gc DEPS flotilla::base flotilla::env flotilla::proto flotilla::pd_tso)

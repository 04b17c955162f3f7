flotilla_library(pd_founding DEPS flotilla::base flotilla::env flotilla::rpc flotilla::proto flotilla::pd_meta)

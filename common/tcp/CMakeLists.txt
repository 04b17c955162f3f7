flotilla_library(tcp DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics flotilla::tls)

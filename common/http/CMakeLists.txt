flotilla_library(http DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics flotilla::tls flotilla::tcp
    flotilla::auth ZLIB::ZLIB)

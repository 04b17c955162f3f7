pkg_check_modules(curl REQUIRED IMPORTED_TARGET libcurl)
flotilla_library(curl DEPS flotilla::base flotilla::env flotilla::config flotilla::tls)
target_link_libraries(flotilla_curl PRIVATE PkgConfig::curl)

flotilla_library(jwt DEPS flotilla::base flotilla::auth PkgConfig::jose)

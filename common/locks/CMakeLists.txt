flotilla_library(locks DEPS flotilla::proto)

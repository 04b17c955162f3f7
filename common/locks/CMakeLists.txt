flotilla_library(locks DEPS flotilla::errors flotilla::proto)

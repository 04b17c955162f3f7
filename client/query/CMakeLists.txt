flotilla_library(query DEPS flotilla::client flotilla::sqlite)

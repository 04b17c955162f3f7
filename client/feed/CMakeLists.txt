flotilla_library(feed DEPS flotilla::client)

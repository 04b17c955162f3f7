flotilla_library(web_cluster DEPS flotilla::web flotilla::toolkit)

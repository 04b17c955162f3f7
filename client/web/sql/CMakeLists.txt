flotilla_library(web_sql DEPS flotilla::web flotilla::sql flotilla::toolkit absl::time absl::cleanup)

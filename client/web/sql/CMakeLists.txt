flotilla_library(web_sql DEPS flotilla::web flotilla::web_data flotilla::query flotilla::sql flotilla::toolkit absl::time absl::cleanup)

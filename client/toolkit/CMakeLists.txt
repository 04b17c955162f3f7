# What the commands of `flotilla` and its web server share. The namespace is that of the program: flotilla::cli.
flotilla_library(toolkit DEPS flotilla::client nlohmann_json::nlohmann_json)

# What the commands of `flotilla` and its web server share.
flotilla_library(toolkit DEPS flotilla::client flotilla::backup_format flotilla::sqlite flotilla::json absl::time)

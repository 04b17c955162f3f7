flotilla_library(diagnostics DEPS flotilla::base flotilla::env flotilla::config flotilla::disk flotilla::rpc flotilla::http flotilla::raftlog flotilla::proto re2::re2
  absl::symbolize)

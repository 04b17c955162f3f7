flotilla_library(auth DEPS flotilla::base flotilla::env flotilla::metrics flotilla::errors flotilla::tls flotilla::proto
  absl::flat_hash_map absl::flat_hash_set)

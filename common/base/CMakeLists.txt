flotilla_library(base DEPS absl::status absl::statusor absl::strings absl::str_format absl::btree
  absl::inlined_vector absl::flat_hash_map absl::any_invocable spdlog::spdlog xxHash::xxhash Threads::Threads)

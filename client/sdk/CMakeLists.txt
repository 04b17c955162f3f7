file(GLOB client_sources CONFIGURE_DEPENDS *.cc range/*.cc txn/*.cc)
flotilla_library(client SOURCES ${client_sources}
  DEPS flotilla::base flotilla::config flotilla::env flotilla::metrics flotilla::errors flotilla::locks flotilla::proto
  flotilla::rpc flotilla::tls flotilla::pdclient absl::btree absl::flat_hash_map absl::flat_hash_set absl::any_invocable)
flotilla_uses_coroutines(flotilla_client)
target_include_directories(flotilla_client PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include)

flotilla_library(encryption DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics flotilla::crypt flotilla::tls
  flotilla::engine flotilla::raftlog flotilla::rpc flotilla::proto)
target_link_libraries(flotilla_encryption PRIVATE flotilla::curl nlohmann_json::nlohmann_json)

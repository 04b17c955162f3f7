flotilla_library(rpc DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics
    flotilla::errors flotilla::tls flotilla::proto gRPC::grpc++
  SERVER_DEPS flotilla::tcp flotilla::http
  SDK_SOURCES backoff.cc batch_client.cc channel.cc detours.cc grpc_client.cc grpc_event_loop.cc grpc_status.cc handshakes.cc
    protocol_probe.cc reconnecting_stream.cc stall_watch.cc)
if(gRPC_VERSION VERSION_GREATER_EQUAL 1.65 AND NOT FLOTILLA_SDK_ONLY)
  target_compile_definitions(flotilla_rpc PRIVATE FLOTILLA_GRPC_LOGS_WITH_ABSEIL)
  target_link_libraries(flotilla_rpc PRIVATE absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()

file(GLOB rpc_sources CONFIGURE_DEPENDS *.cc)
list(FILTER rpc_sources EXCLUDE REGEX "/window_credit\\.cc$")
flotilla_library(rpc SOURCES ${rpc_sources} DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics
    flotilla::errors flotilla::tls flotilla::proto gRPC::grpc++
  SERVER_DEPS flotilla::tcp flotilla::http
  SDK_SOURCES backoff.cc batch_client.cc batch_command.cc channel.cc detours.cc grpc_client.cc grpc_event_loop.cc grpc_status.cc
    handshakes.cc library_shutdown.cc protocol_probe.cc reconnecting_stream.cc stall_watch.cc)
if(gRPC_VERSION VERSION_GREATER_EQUAL 1.65 AND NOT FLOTILLA_SDK_ONLY)
  target_compile_definitions(flotilla_rpc PRIVATE FLOTILLA_GRPC_LOGS_WITH_ABSEIL)
  target_link_libraries(flotilla_rpc PRIVATE absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()

# Each server compiles this itself. It depends on a private function, so it is only for the release whose source it follows.
add_library(flotilla_window_credit INTERFACE)
if(gRPC_VERSION VERSION_EQUAL 1.51.1)
  target_sources(flotilla_window_credit INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/window_credit.cc)
  target_link_options(flotilla_window_credit INTERFACE
    LINKER:--export-dynamic-symbol=_ZNK9grpc_core6chttp217StreamFlowControl19DesiredAnnounceSizeEv)
endif()

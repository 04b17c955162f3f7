# The way of a snapshot knows neither gRPC nor what a region's state means; the adapter to gRPC is a
# library of its own.
file(GLOB snapshot_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(FILTER snapshot_sources EXCLUDE REGEX "/grpc_snapshot\\.cc$")
flotilla_library(store_snapshot SOURCES ${snapshot_sources} DEPS flotilla::base flotilla::env flotilla::metrics
  flotilla::engine flotilla::disk flotilla::raft flotilla::net flotilla::store_admission)
flotilla_library(store_snapshot_grpc SOURCES grpc_snapshot.cc DEPS flotilla::store_snapshot flotilla::transport flotilla::proto)

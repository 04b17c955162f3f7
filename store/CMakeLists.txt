# One library of everything but main: the folders of a store are one floor. admission/, snapshot/, tidb/
# and txn/ have their own.
add_subdirectory(admission)
add_subdirectory(snapshot)
add_subdirectory(tidb)
add_subdirectory(txn)
set(store_sources)
foreach(folder . format request scheduler kv range region operation peer split consistency expiry heartbeat quorum_loss service
    concurrency gc resolve query backup feed tenant config directory)
  file(GLOB folder_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.cc)
  list(FILTER folder_sources EXCLUDE REGEX "/main\\.cc$")
  list(APPEND store_sources ${folder_sources})
endforeach()
flotilla_library(store_core SOURCES ${store_sources} DEPS flotilla::base flotilla::env flotilla::metrics
  flotilla::raft flotilla::net flotilla::engine flotilla::disk flotilla::errors flotilla::tls flotilla::multiraft flotilla::proto
  flotilla::raftlog flotilla::upgrade flotilla::config flotilla::tcp flotilla::http flotilla::transport flotilla::pdclient flotilla::store_snapshot
  flotilla::store_snapshot_grpc flotilla::store_txn flotilla::sqlite flotilla::backup_format ${FLOTILLA_FARMHASH}
  flotilla::tidb_plan flotilla::jwt flotilla::encryption flotilla::diagnostics flotilla::json)
# These include other headers than the rest, so they are compiled in batches of their own.
foreach(folder coprocessor import)
  file(GLOB folder_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.cc)
  flotilla_unity(compiled flotilla_store_${folder} SOURCES ${folder_sources})
  target_sources(flotilla_store_core PRIVATE ${compiled})
endforeach()

add_executable(flotilla-store main.cc)
target_link_libraries(flotilla-store PRIVATE flotilla::store_core flotilla_warnings flotilla_allocator flotilla_heap_samples
  flotilla_window_credit)
install(TARGETS flotilla-store RUNTIME COMPONENT programs)

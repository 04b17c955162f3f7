file(GLOB_RECURSE txn_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
flotilla_library(store_txn SOURCES ${txn_sources} DEPS flotilla::base flotilla::engine flotilla::errors flotilla::locks flotilla::proto)

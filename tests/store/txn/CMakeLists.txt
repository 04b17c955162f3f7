file(GLOB txn_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
flotilla_test(store_txn_test SOURCES ${txn_test_sources} DEPS flotilla::store_txn flotilla::memory)

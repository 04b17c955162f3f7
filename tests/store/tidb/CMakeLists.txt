file(GLOB tidb_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
flotilla_test(store_tidb_test SOURCES ${tidb_test_sources} APART ${tidb_test_sources} DEPS flotilla::tidb_plan LABELS asan)

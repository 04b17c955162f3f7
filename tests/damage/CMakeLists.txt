file(GLOB damage_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
flotilla_test(damage_test OPTIMIZED SOURCES ${damage_test_sources} DEPS flotilla::store_core flotilla::pd_meta flotilla::rocksdb
  LABELS slow asan)
if(FLOTILLA_SANITIZE)
  set_tests_properties(damage_test PROPERTIES ENVIRONMENT FLOTILLA_DAMAGE_STRIDE=11)
endif()

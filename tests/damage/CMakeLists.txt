file(GLOB damage_test_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
flotilla_test(damage_test OPTIMIZED SOURCES ${damage_test_sources} DEPS flotilla::store_core flotilla::pd_meta flotilla::rocksdb
  flotilla::memory LABELS slow asan)
flotilla_test_part(damage_test encrypted CASES *Encrypted*)
if(FLOTILLA_SANITIZE)
  set_property(TEST damage_test damage_test.encrypted APPEND PROPERTY ENVIRONMENT FLOTILLA_DAMAGE_STRIDE=11)
endif()

add_library(common_engine_under_test STATIC engine_under_test.cc failing_env.cc held_merges.cc)
target_link_libraries(common_engine_under_test PUBLIC flotilla::engine flotilla::rocksdb flotilla::memory GTest::gtest
  PRIVATE flotilla_warnings)
flotilla_compile_quickly(common_engine_under_test)
flotilla_test(common_engine_test DEPS common_engine_under_test LABELS asan)

if(FLOTILLA_ROCKSDB_COPYRIGHT)
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  add_test(NAME rocksdb_build_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/rocksdb_build_test.py)
  set_tests_properties(rocksdb_build_test PROPERTIES TIMEOUT 300)
endif()

# How tests are compiled and registered.

# Clang parses the headers that most tests include only once; GCC gains too little from that. CMake's own precompiled
# headers contain absolute paths, so that no checkout could use what another one compiled.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND FLOTILLA_PRECOMPILE)
  set(header ${PROJECT_SOURCE_DIR}/tests/support/precompiled.h)
  set_source_files_properties(${header} PROPERTIES LANGUAGE CXX)
  add_library(flotilla_precompiled OBJECT ${header})
  target_link_libraries(flotilla_precompiled PRIVATE flotilla::base flotilla::proto GTest::gmock)
  # An upgraded package dates its headers before this build, so ninja sees no change; clang must not see one either.
  target_compile_options(flotilla_precompiled PRIVATE -pthread -xc++-header -fpch-instantiate-templates
    "SHELL:-Xclang -fno-pch-timestamp")
  set_target_properties(flotilla_precompiled PROPERTIES FLOTILLA_UNOPTIMIZED ON CXX_COMPILER_LAUNCHER "")
  # Ccache hashes the file .sum in place of the precompiled header. It can be empty, because ccache also hashes the
  # flags and every header that clang names as a dependency, which includes the precompiled ones.
  set(FLOTILLA_PCH ${CMAKE_CURRENT_BINARY_DIR}/precompiled.pch)
  file(CONFIGURE OUTPUT ${FLOTILLA_PCH}.sum CONTENT "")
  add_custom_command(OUTPUT ${FLOTILLA_PCH}
    COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_OBJECTS:flotilla_precompiled> ${FLOTILLA_PCH}
    DEPENDS flotilla_precompiled $<TARGET_OBJECTS:flotilla_precompiled> VERBATIM)
  add_custom_target(flotilla_pch DEPENDS ${FLOTILLA_PCH})
endif()

# Compiles the files of `target` without optimization, and with the precompiled header if there is one.
function(flotilla_compile_quickly target)
  set_target_properties(${target} PROPERTIES FLOTILLA_UNOPTIMIZED ON)
  if(NOT FLOTILLA_PCH)
    return()
  endif()
  add_dependencies(${target} flotilla_pch)
  target_link_libraries(${target} PRIVATE flotilla::base flotilla::proto GTest::gmock)
  # Clang rejects the header unless the flags for position-independent code and for threads are the same.
  set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(${target} PRIVATE -fPIC -pthread -include-pch ${FLOTILLA_PCH})
  get_target_property(sources ${target} SOURCES)
  set_source_files_properties(${sources} PROPERTIES OBJECT_DEPENDS ${FLOTILLA_PCH})
endfunction()

# flotilla_test(NAME [OPTIMIZED] [DEPS target...] [LABELS label...]) builds every *_test.cc of the current folder
# into one GoogleTest binary and registers it with ctest. Simulations are OPTIMIZED: the linker prefers a test's copy of
# a template to the library's, so unoptimized test files would slow the libraries down as well.
function(flotilla_test name)
  cmake_parse_arguments(ARG "OPTIMIZED" "TIMEOUT" "DEPS;LABELS;SOURCES;APART" ${ARGN})
  if(ARG_SOURCES)
    set(sources ${ARG_SOURCES})
  else()
    file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cc)
  endif()
  if(NOT sources)
    return()
  endif()
  flotilla_unity(compiled ${name} SOURCES ${sources} APART ${ARG_APART})
  add_executable(${name} ${compiled})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} GTest::gmock GTest::gtest_main flotilla_warnings)
  if(NOT ARG_OPTIMIZED)
    flotilla_compile_quickly(${name})
  endif()
  add_test(NAME ${name} COMMAND ${name} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  if(FLOTILLA_SANITIZE)
    # Such code takes up to twenty times as long.
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 6")
  endif()
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT})
  # The label of the folder is for `tests/run --folder`.
  cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY ${PROJECT_SOURCE_DIR}/tests OUTPUT_VARIABLE folder)
  set_property(TEST ${name} PROPERTY LABELS ${ARG_LABELS} in:${folder})
endfunction()

# flotilla_test_part(PROGRAM PART CASES pattern... [ALONE] [LABELS label...]) makes the cases that match a test of their
# own, PROGRAM.PART, which can run beside the rest. The test PROGRAM keeps all cases that no part names, so none is lost.
# No other test runs beside a part that is ALONE.
function(flotilla_test_part program part)
  cmake_parse_arguments(ARG "ALONE" "" "CASES;LABELS" ${ARGN})
  set(name ${program}.${part})
  list(JOIN ARG_CASES ":" filter)
  add_test(NAME ${name} COMMAND ${program} --gtest_filter=${filter} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  add_custom_target(${name} DEPENDS ${program})
  get_test_property(${program} TIMEOUT timeout)
  get_test_property(${program} LABELS labels)
  list(APPEND labels ${ARG_LABELS})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} LABELS "${labels}" RUN_SERIAL ${ARG_ALONE}
    FAIL_REGULAR_EXPRESSION "Running 0 tests")
  set_property(TARGET ${program} APPEND_STRING PROPERTY FLOTILLA_PARTS ${filter}:)
  get_target_property(parts ${program} FLOTILLA_PARTS)
  set_tests_properties(${program} PROPERTIES ENVIRONMENT GTEST_FILTER=-${parts})
endfunction()

find_package(Python3 REQUIRED COMPONENTS Interpreter)
# A build with a sanitizer leaves out the allocator, so it cannot tell which sources no target compiles.
if(NOT FLOTILLA_SANITIZE)
  set(whole_build --build-dir ${PROJECT_BINARY_DIR})
endif()
add_test(NAME tidy
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py --root ${PROJECT_SOURCE_DIR} ${whole_build})
add_test(NAME lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint)
add_test(NAME tidy_self_test
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py)
add_test(NAME count_cases_test
  COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/tests/count_cases_test.py)
set_tests_properties(tidy lint tidy_self_test count_cases_test PROPERTIES TIMEOUT 300 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")

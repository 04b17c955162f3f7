find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_custom_target(harness_test DEPENDS flotilla flotilla-pd flotilla-store)
add_test(NAME harness_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/harness_test.py)
set_tests_properties(harness_test PROPERTIES TIMEOUT 600
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

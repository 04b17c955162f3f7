# deploy/monitoring by itself, and against a cluster that runs.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME monitoring_files_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/files_test.py)
add_test(NAME monitoring_test
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/cluster_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(monitoring_files_test monitoring_test PROPERTIES TIMEOUT 60 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
set_tests_properties(monitoring_test PROPERTIES TIMEOUT 900 LABELS "slow;processes")
# The programs that it runs, for whoever builds what a test needs.
add_custom_target(monitoring_test DEPENDS flotilla flotilla-pd flotilla-store)

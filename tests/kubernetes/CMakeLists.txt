# tests/kubernetes/run builds it.
add_executable(flotilla-history-load EXCLUDE_FROM_ALL load.cc)
target_link_libraries(flotilla-history-load PRIVATE flotilla::check flotilla::client nlohmann_json::nlohmann_json flotilla_warnings)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME helm_hooks_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/hooks_test.py)
set_tests_properties(helm_hooks_test PROPERTIES TIMEOUT 300 LABELS "slow;processes"
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_custom_target(helm_hooks_test DEPENDS flotilla flotilla-pd flotilla-store)

add_test(NAME helm_secrets_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/secrets_test.py)
set_tests_properties(helm_secrets_test PROPERTIES TIMEOUT 300 LABELS "slow;processes"
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_custom_target(helm_secrets_test DEPENDS flotilla flotilla-pd flotilla-store)

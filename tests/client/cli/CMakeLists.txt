add_library(flotilla_cli_harness STATIC cli_harness.cc)
target_link_libraries(flotilla_cli_harness PUBLIC flotilla::cli flotilla_client_fakes GTest::gtest PRIVATE flotilla_warnings)
flotilla_compile_quickly(flotilla_cli_harness)

flotilla_test(client_cli_test DEPS flotilla_cli_harness flotilla_client_txn_fakes)
flotilla_uses_coroutines(client_cli_test)
# The shell is tested as a program at a terminal.
target_compile_definitions(client_cli_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(client_cli_test flotilla)
# These count what a benchmark does within a tenth of a second of real time.
flotilla_test_part(client_cli_test timing ALONE
  CASES BenchCommandTest.TellsHowItGoesByInterval BenchCommandTest.AnInterruptedRun*)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_custom_target(client_cli_watch_test DEPENDS flotilla flotilla-pd flotilla-store)
add_test(NAME client_cli_watch_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/watch_test.py)
set_tests_properties(client_cli_watch_test PROPERTIES TIMEOUT 600 LABELS "slow;processes"
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

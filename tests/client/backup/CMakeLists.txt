flotilla_test(client_backup_test DEPS flotilla::backup flotilla::memory LABELS asan tsan)
flotilla_uses_coroutines(client_backup_test)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(part cluster encrypted history jobs mirror recovery s3 watchers)
  set(name client_backup_${part}_test)
  add_custom_target(${name} DEPENDS flotilla flotilla-pd flotilla-store)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${part}_test.py)
  set_tests_properties(${name} PROPERTIES TIMEOUT 900 LABELS "slow;processes"
    ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
endforeach()
set_property(TEST client_backup_mirror_test client_backup_recovery_test PROPERTY LABELS slow full processes)

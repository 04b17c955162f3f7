flotilla_test(client_backup_test DEPS flotilla::backup LABELS asan)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_custom_target(client_backup_cluster_test DEPENDS flotilla flotilla-pd flotilla-store)
add_test(NAME client_backup_cluster_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/cluster_test.py)
set_tests_properties(client_backup_cluster_test PROPERTIES TIMEOUT 900 LABELS slow RESOURCE_LOCK console_ports
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

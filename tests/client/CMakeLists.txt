add_library(flotilla_client_fakes STATIC fake/fake_cluster.cc fake/fake_cluster_pd.cc fake/fake_rpc.cc
  fake/fake_membership.cc fake/fake_steering.cc)
target_link_libraries(flotilla_client_fakes PUBLIC flotilla::client PRIVATE flotilla_warnings)
flotilla_compile_quickly(flotilla_client_fakes)

add_subdirectory(application)
add_subdirectory(backup)
add_subdirectory(cli)
add_subdirectory(feed)
add_subdirectory(query)
add_subdirectory(sdk)
add_subdirectory(sql)
add_subdirectory(web)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_custom_target(client_package_test DEPENDS flotilla_sdk flotilla flotilla-pd flotilla-store)
string(JOIN " " sanitize_flags ${FLOTILLA_SANITIZE_FLAGS})
add_test(NAME client_package_test
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/package/package_test.py ${CMAKE_BINARY_DIR}
    ${CMAKE_CURRENT_BINARY_DIR}/package ${sanitize_flags})
# It compiles several projects, each within a limit of time, and needs all processors for that.
set_tests_properties(client_package_test PROPERTIES LABELS "slow;alone" RUN_SERIAL ON TIMEOUT 1800
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_CXX=${CMAKE_CXX_COMPILER}")

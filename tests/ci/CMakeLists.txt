find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(test cases_test ci_test install_packages_test releases_test)
  add_test(NAME ${test} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${test}.py)
  set_tests_properties(${test} PROPERTIES TIMEOUT 300 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
endforeach()

# Clang rejects a precompiled header after an upgrade of a package, which ninja must therefore notice.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND FLOTILLA_PRECOMPILE AND CMAKE_GENERATOR STREQUAL "Ninja" AND EXISTS /var/lib/dpkg/status)
  add_test(NAME precompiled_inputs_test COMMAND ${CMAKE_MAKE_PROGRAM} -C ${PROJECT_BINARY_DIR} -t inputs flotilla_pch.pch)
  set_tests_properties(precompiled_inputs_test PROPERTIES PASS_REGULAR_EXPRESSION /var/lib/dpkg/status)
endif()

# Sanitized programs find their RocksDB by its path, and unoptimized ones keep assertions that name lambdas by theirs.
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT FLOTILLA_SANITIZE AND NOT FLOTILLA_FUZZ)
  add_test(NAME build_paths_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/build_paths_test.py ${PROJECT_BINARY_DIR})
  add_custom_target(build_paths_test DEPENDS flotilla flotilla-pd flotilla-store flotilla_sdk)
endif()

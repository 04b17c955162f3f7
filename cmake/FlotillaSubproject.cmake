# Provides Flotilla::client with hidden dependencies to another project, by add_subdirectory or FetchContent.
#
# The client is built in a build folder of its own, by a CMake of its own. So the project's options, flags, targets
# and dependencies, which may be other versions of ours, do not reach it, and ours do not reach the project.
#
# FLOTILLA_SDK_BUILD_DIR: another place for that folder, such as one that several build folders share.
set(build_dir ${CMAKE_CURRENT_BINARY_DIR}/sdk)
if(FLOTILLA_SDK_BUILD_DIR)
  set(build_dir ${FLOTILLA_SDK_BUILD_DIR})
endif()

# One configuration, whatever the project has: optimized code with line numbers.
set(settings -DCMAKE_BUILD_TYPE=Release -DFLOTILLA_SDK_ONLY=ON -DFLOTILLA_BUILD_TESTS=OFF)
foreach(variable CMAKE_CXX_COMPILER CMAKE_TOOLCHAIN_FILE)
  if(${variable})
    list(APPEND settings -D${variable}=${${variable}})
  endif()
endforeach()
# An installation of other versions that the environment points to is meant for the project.
set(isolated ${CMAKE_COMMAND} -E env)
foreach(variable CMAKE_PREFIX_PATH PKG_CONFIG_PATH CFLAGS CXXFLAGS LDFLAGS CPATH CPLUS_INCLUDE_PATH LIBRARY_PATH)
  list(APPEND isolated --unset=${variable})
endforeach()

message(STATUS "Flotilla: configuring the client library in ${build_dir}")
execute_process(COMMAND ${isolated} ${CMAKE_COMMAND} -S ${CMAKE_CURRENT_SOURCE_DIR} -B ${build_dir} -G Ninja ${settings}
  RESULT_VARIABLE result OUTPUT_VARIABLE output ERROR_VARIABLE output)
if(NOT result EQUAL 0)
  message(FATAL_ERROR "Flotilla: the client library cannot be configured. On Debian 12 or 13, run "
    "`${CMAKE_CURRENT_SOURCE_DIR}/deploy/install-packages sdk`. To build it with your own gRPC and other dependencies "
    "instead, set FLOTILLA_HIDE_DEPENDENCIES to OFF.\n${output}")
endif()

include(${build_dir}/sdk/FlotillaBuilt.cmake)
add_custom_target(flotilla_client_build
  COMMAND ${isolated} ${CMAKE_COMMAND} --build ${build_dir} --target flotilla_sdk
  BYPRODUCTS ${Flotilla_LIBRARY_DIR}/libflotilla_client.a ${Flotilla_LIBRARY_DIR}/libflotilla_client.so.${Flotilla_ABI}
  COMMENT "Building the Flotilla client library"
  USES_TERMINAL VERBATIM)

if(NOT TARGET absl::status)
  find_package(absl CONFIG REQUIRED)
endif()
set(Flotilla_SCOPE GLOBAL)
include(${CMAKE_CURRENT_LIST_DIR}/FlotillaTargets.cmake)
add_dependencies(Flotilla::client_static flotilla_client_build)
add_dependencies(Flotilla::client_shared flotilla_client_build)

cmake_minimum_required(VERSION 3.25)
if(NOT CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  # Before project(), which would leave our version to a project that has none.
  include(cmake/FlotillaSubproject.cmake)
  return()
endif()
# Clang, 14 in Debian 12 and 19 in Debian 13, is the default because it builds faster. CXX=g++ or
# -DCMAKE_CXX_COMPILER=g++ selects GCC.
if(NOT DEFINED CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX} AND NOT DEFINED CMAKE_TOOLCHAIN_FILE)
  find_program(FLOTILLA_CLANG NAMES clang++-14 clang++-19)
  if(FLOTILLA_CLANG)
    set(CMAKE_CXX_COMPILER ${FLOTILLA_CLANG} CACHE FILEPATH "C++ compiler")
  endif()
endif()
project(Flotilla VERSION 0.5.0 LANGUAGES C CXX)

# The folders are added from the lowest floor up (ARCHITECTURE.md, "Floors"). tests/tidy checks the floors against the
# #include lines.
list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
include(FlotillaBuild)
include(FlotillaDependencies)
enable_testing()

add_subdirectory(proto)
foreach(folder
    common/base common/allocator
    common/env common/config common/metrics common/raft common/backup
    common/net common/crypt common/errors common/disk common/tls
    common/engine common/sqlite common/tcp common/locks common/auth
    common/raftlog common/http common/jwt
    common/rpc
    common/diagnostics common/encryption common/multiraft common/pdclient common/transport
    store pd client)
  if(FLOTILLA_SDK_ONLY AND folder MATCHES "^(store|pd|common/(allocator|diagnostics|encryption|engine|disk|raft|net|raftlog|jwt|multiraft|transport))$")
    continue()
  endif()
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()

if(FLOTILLA_BUILD_TESTS)
  add_subdirectory(tests)
endif()
include(FlotillaPrecompiled)
if(NOT FLOTILLA_SDK_ONLY)
  include(FlotillaPackage)
endif()

cmake_minimum_required(VERSION 3.22...3.25)
set(FLOTILLA_VERSION 0.6.0)
# The client library hides Debian's gRPC, Protobuf and abseil, or else uses the application's (docs/using/client.md).
if(NOT DEFINED FLOTILLA_HIDE_DEPENDENCIES)
  set(FLOTILLA_HIDE_DEPENDENCIES ON)
  if(CMAKE_TOOLCHAIN_FILE MATCHES "(vcpkg|conan_toolchain)\\.cmake$")
    set(FLOTILLA_HIDE_DEPENDENCIES OFF)
  endif()
endif()
if(FLOTILLA_HIDE_DEPENDENCIES AND NOT CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  include(cmake/FlotillaSubproject.cmake)
  return()
endif()
# Clang, 14 in Debian 12 and 19 in Debian 13, is the default because it builds faster. CXX=g++ or
# -DCMAKE_CXX_COMPILER=g++ selects GCC.
if(FLOTILLA_HIDE_DEPENDENCIES AND NOT DEFINED CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX} AND NOT DEFINED CMAKE_TOOLCHAIN_FILE)
  find_program(FLOTILLA_CLANG NAMES clang++-14 clang++-19)
  if(FLOTILLA_CLANG)
    set(CMAKE_CXX_COMPILER ${FLOTILLA_CLANG} CACHE FILEPATH "C++ compiler")
  endif()
endif()
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  project(Flotilla VERSION ${FLOTILLA_VERSION} LANGUAGES C CXX)
  enable_testing()
else()
  # With VERSION, a project that has none would get ours.
  project(Flotilla LANGUAGES C CXX)
  set(PROJECT_VERSION ${FLOTILLA_VERSION})
endif()

# The folders are added from the lowest floor up (ARCHITECTURE.md, "Floors"). tests/tidy checks the floors against the
# #include lines.
list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
include(FlotillaBuild)
include(FlotillaDependencies)

add_subdirectory(proto)
foreach(folder
    common/base common/allocator
    common/env common/config common/metrics common/raft common/backup common/json
    common/net common/crypt common/errors common/disk common/tls
    common/engine common/sqlite common/tcp common/locks common/auth common/curl
    common/raftlog common/http common/jwt
    common/rpc
    common/diagnostics common/encryption common/multiraft common/pdclient common/transport
    common/upgrade
    store pd client)
  if(NOT FLOTILLA_SDK_ONLY OR folder MATCHES "^(client|common/(base|env|config|metrics|crypt|errors|tls|sqlite|locks|rpc|pdclient))$")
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

# Finds what the client library needs, as Debian, vcpkg and Conan provide it. Targets that the application has
# already are used as they are. The installed package of a build that does not hide them includes this file too.
macro(flotilla_find target)
  if(TARGET ${target})
  elseif(Flotilla_IS_INSTALLED)
    find_dependency(${ARGN})
  else()
    find_package(${ARGN} REQUIRED)
  endif()
endmacro()

flotilla_find(Threads::Threads Threads)
flotilla_find(absl::any_invocable absl CONFIG)
# CMake's own module does not know that Protobuf needs abseil since release 22. Debian 12 has only that module.
if(NOT TARGET protobuf::libprotobuf)
  find_package(Protobuf CONFIG QUIET)
endif()
flotilla_find(protobuf::libprotobuf Protobuf)
flotilla_find(OpenSSL::SSL OpenSSL 3)
if(NOT TARGET grpc++)
  flotilla_find(gRPC::grpc++ gRPC CONFIG)
elseif(NOT TARGET gRPC::grpc++)
  # As a sub-directory, gRPC defines its targets without the namespace.
  add_library(gRPC::grpc++ ALIAS grpc++)
endif()
flotilla_find(re2::re2 re2 CONFIG)
flotilla_find(spdlog::spdlog spdlog CONFIG)
flotilla_find(prometheus-cpp::core prometheus-cpp CONFIG COMPONENTS core)
flotilla_find(SQLite3::SQLite3 SQLite3)
if(NOT TARGET SQLite3::SQLite3)
  # This is the target's name before CMake 4.3.
  add_library(SQLite3::SQLite3 INTERFACE IMPORTED)
  set_target_properties(SQLite3::SQLite3 PROPERTIES INTERFACE_LINK_LIBRARIES SQLite::SQLite3)
endif()

if(NOT TARGET xxHash::xxhash)
  find_package(xxHash CONFIG QUIET)
endif()
if(NOT TARGET xxHash::xxhash)
  # Distributions build it without CMake, so it has no package there.
  find_path(xxHash_INCLUDE_DIR xxhash.h REQUIRED)
  find_library(xxHash_LIBRARY xxhash REQUIRED)
  add_library(xxHash::xxhash UNKNOWN IMPORTED)
  set_target_properties(xxHash::xxhash PROPERTIES IMPORTED_LOCATION ${xxHash_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${xxHash_INCLUDE_DIR})
endif()

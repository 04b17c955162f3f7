# With clang, the headers that most files include are parsed only once; GCC gains too little from that. CMake's own
# precompiled headers contain absolute paths, so that no checkout could use what another one compiled.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR NOT FLOTILLA_PRECOMPILE OR NOT FLOTILLA_HIDE_DEPENDENCIES)
  return()
endif()

# Only headers that rarely change belong here, because a change recompiles everything. They must not define variables.
set(precompiled_headers
  algorithm array atomic charconv chrono cmath condition_variable cstdint deque filesystem fstream functional future map
  memory mutex optional set span sstream string string_view thread utility variant vector
  absl/container/btree_map.h absl/container/btree_set.h absl/container/flat_hash_map.h absl/container/flat_hash_set.h
  absl/container/inlined_vector.h absl/functional/any_invocable.h absl/functional/function_ref.h absl/status/statusor.h
  absl/strings/ascii.h absl/strings/escaping.h absl/strings/match.h absl/strings/numbers.h absl/strings/str_cat.h
  absl/strings/str_format.h absl/strings/str_join.h absl/strings/str_split.h absl/time/time.h
  spdlog/fmt/fmt.h spdlog/spdlog.h
  etcd/etcdserverpb.pb.h tikv/errorpb.pb.h tikv/kvrpcpb.pb.h tikv/kvrpcpb_txn.pb.h tikv/metapb.pb.h tikv/pdpb.pb.h)

# Adds the target `name`, which makes `name`.pch of the headers above and of further ones.
function(flotilla_add_precompiled name)
  cmake_parse_arguments(ARG "UNOPTIMIZED" "" "HEADERS;DEPS" ${ARGN})
  set(lines ${precompiled_headers} ${ARG_HEADERS})
  list(TRANSFORM lines REPLACE "(.+)" "#include <\\1>\n")
  flotilla_unity_file(header ${name} headers "${lines}")
  add_library(${name}_object OBJECT EXCLUDE_FROM_ALL ${header})
  target_link_libraries(${name}_object PRIVATE spdlog::spdlog ${ARG_DEPS})
  # Linking the library of messages would make every file wait until that is compiled.
  target_include_directories(${name}_object SYSTEM PRIVATE $<TARGET_PROPERTY:flotilla_proto,INTERFACE_INCLUDE_DIRECTORIES>)
  add_dependencies(${name}_object flotilla_proto_generated)
  target_compile_options(${name}_object PRIVATE -pthread -xc++-header -fpch-instantiate-templates
    "SHELL:-Xclang -fno-pch-timestamp")
  # An upgraded package dates its headers before this build, so ninja sees no change, but clang rejects the stale result.
  # It is therefore made again after each installation. Without timestamps it differs only if a header does.
  if(EXISTS /var/lib/dpkg/status)
    set_property(SOURCE ${header} APPEND PROPERTY OBJECT_DEPENDS /var/lib/dpkg/status)
  endif()
  set_target_properties(${name}_object PROPERTIES FLOTILLA_UNOPTIMIZED ${ARG_UNOPTIMIZED} CXX_COMPILER_LAUNCHER "")
  # Ccache hashes the file .sum in place of the precompiled header. It can be empty, because ccache also hashes the
  # flags and every header that clang names as a dependency, which includes the precompiled ones.
  set(file ${PROJECT_BINARY_DIR}/${name}.pch)
  file(CONFIGURE OUTPUT ${file}.sum CONTENT "")
  add_custom_command(OUTPUT ${file} COMMAND ${CMAKE_COMMAND} -E copy_if_different $<TARGET_OBJECTS:${name}_object> ${file}
    DEPENDS ${name}_object $<TARGET_OBJECTS:${name}_object> VERBATIM)
  add_custom_target(${name} DEPENDS ${file})
endfunction()

# Gives a precompiled header to each target in or below `folder` that is compiled with our warnings, unless it has the
# property DISABLE_PRECOMPILE_HEADERS.
function(flotilla_use_precompiled folder)
  get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(libraries ${target} LINK_LIBRARIES)
    get_target_property(is_disabled ${target} DISABLE_PRECOMPILE_HEADERS)
    if(is_disabled OR NOT flotilla_warnings IN_LIST libraries)
      continue()
    endif()
    # Clang rejects the header unless the flags for optimization, position-independent code and threads are the same.
    get_target_property(is_unoptimized ${target} FLOTILLA_UNOPTIMIZED)
    set(name flotilla_pch)
    if(is_unoptimized)
      set(name flotilla_test_pch)
    endif()
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC -pthread -include-pch ${PROJECT_BINARY_DIR}/${name}.pch)
    add_dependencies(${target} ${name})
    get_target_property(sources ${target} SOURCES)
    list(FILTER sources INCLUDE REGEX "\\.cc$")
    list(TRANSFORM sources PREPEND ${folder}/ REGEX "^[^/]")
    set_property(SOURCE ${sources} TARGET_DIRECTORY ${target} APPEND PROPERTY OBJECT_DEPENDS ${PROJECT_BINARY_DIR}/${name}.pch)
  endforeach()
  get_directory_property(subfolders DIRECTORY ${folder} SUBDIRECTORIES)
  foreach(subfolder IN LISTS subfolders)
    flotilla_use_precompiled(${subfolder})
  endforeach()
endfunction()

flotilla_add_precompiled(flotilla_pch)
if(FLOTILLA_BUILD_TESTS)
  flotilla_add_precompiled(flotilla_test_pch UNOPTIMIZED HEADERS gmock/gmock.h nlohmann/json.hpp DEPS GTest::gmock)
endif()
flotilla_use_precompiled(${PROJECT_SOURCE_DIR})

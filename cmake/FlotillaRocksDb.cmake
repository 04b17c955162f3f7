# Defines flotilla::rocksdb: our own patched build of RocksDB, or the system's (docs/internals/storage_engine.md). Only targets
# that include RocksDB's headers link it.
option(FLOTILLA_SYSTEM_ROCKSDB "Link the installed RocksDB (9.10 or later) instead of building one" OFF)
option(FLOTILLA_UNSAFE_ROCKSDB "Link the installed RocksDB even if it is too old; only to see tests fail" OFF)
mark_as_advanced(FLOTILLA_UNSAFE_ROCKSDB)

add_library(flotilla_rocksdb INTERFACE)
add_library(flotilla::rocksdb ALIAS flotilla_rocksdb)

function(flotilla_use_system_rocksdb)
  find_package(RocksDB CONFIG REQUIRED)
  if(NOT RocksDB_VERSION VERSION_GREATER_EQUAL 9.10)
    set(problem "The installed RocksDB ${RocksDB_VERSION} can lose writes and return wrong results; 9.10 or later is needed.")
    if(NOT FLOTILLA_UNSAFE_ROCKSDB)
      message(FATAL_ERROR "${problem} With -DFLOTILLA_SYSTEM_ROCKSDB=OFF, Flotilla builds a patched RocksDB itself.")
    endif()
    message(WARNING "${problem} Do not store data with this build.")
  endif()
  if(TARGET RocksDB::rocksdb-shared)
    target_link_libraries(flotilla_rocksdb INTERFACE RocksDB::rocksdb-shared)
  else()
    target_link_libraries(flotilla_rocksdb INTERFACE RocksDB::rocksdb)
  endif()
endfunction()

# Unpacks the headers into `folder`, and collects the licences in its file `copyright`.
function(flotilla_unpack_rocksdb archive folder)
  file(REMOVE_RECURSE ${folder})
  file(MAKE_DIRECTORY ${folder})
  execute_process(COMMAND tar -xzf ${archive} --strip-components=1 --no-same-owner --wildcards --no-wildcards-match-slash
    */include */LICENSE.Apache */LICENSE.leveldb */util/xxhash.h WORKING_DIRECTORY ${folder} COMMAND_ERROR_IS_FATAL ANY)
  file(READ ${folder}/LICENSE.Apache apache)
  file(READ ${folder}/LICENSE.leveldb leveldb)
  file(READ ${folder}/util/xxhash.h xxhash LIMIT 4096)
  string(REGEX MATCH " \\* xxHash - .*SUCH DAMAGE\\." xxhash "${xxhash}")
  file(CONFIGURE OUTPUT ${folder}/copyright @ONLY CONTENT [[
flotilla-store and flotilla-pd contain RocksDB, Copyright (c) 2011-present, Facebook, Inc., under the Apache License 2.0.
It was modified with the patches in cmake/rocksdb/patches of Flotilla's source.
@apache@

RocksDB contains code of LevelDB:

@leveldb@

RocksDB contains xxHash:

@xxhash@
]])
endfunction()

function(flotilla_use_own_rocksdb)
  set(recipe ${PROJECT_SOURCE_DIR}/cmake/rocksdb)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${recipe}/fetch)
  execute_process(COMMAND ${recipe}/fetch OUTPUT_VARIABLE archive OUTPUT_STRIP_TRAILING_WHITESPACE RESULT_VARIABLE result)
  if(NOT result EQUAL 0)
    message(FATAL_ERROR "The source of RocksDB is not available; the reason is printed above.")
  endif()
  # The headers are inside the build folder, so that checkouts share objects in the compiler cache, and a new patch
  # recompiles none of our code.
  cmake_path(GET archive FILENAME release)
  string(REPLACE ".orig.tar.gz" "" release ${release})
  set(folder ${PROJECT_BINARY_DIR}/${release})
  if(NOT EXISTS ${folder}/copyright)
    flotilla_unpack_rocksdb(${archive} ${folder})
  endif()
  target_include_directories(flotilla_rocksdb SYSTEM INTERFACE ${folder}/include)
  set(FLOTILLA_ROCKSDB_COPYRIGHT ${folder}/copyright PARENT_SCOPE)

  set(compression)
  foreach(name snappy z bz2 lz4 zstd)
    find_library(FLOTILLA_LIB_${name} ${name})
    if(NOT FLOTILLA_LIB_${name})
      message(FATAL_ERROR "RocksDB needs lib${name}. `deploy/install-packages build` installs it.")
    endif()
    list(APPEND compression ${FLOTILLA_LIB_${name}})
  endforeach()

  file(GLOB patches CONFIGURE_DEPENDS ${recipe}/patches/*.patch)
  add_custom_command(OUTPUT ${folder}/librocksdb.a ${folder}/libflotilla_rocksdb.so
    COMMAND ${CMAKE_COMMAND} -E env FLOTILLA_TARGET=${CMAKE_CXX_COMPILER_TARGET} FLOTILLA_PROFILE=${FLOTILLA_PROFILE}
      ${recipe}/build ${folder} ${patches}
    DEPENDS ${recipe}/build ${patches} COMMENT "Providing RocksDB" USES_TERMINAL VERBATIM)
  add_custom_target(flotilla_rocksdb_build DEPENDS ${folder}/librocksdb.a)
  add_dependencies(flotilla_rocksdb flotilla_rocksdb_build)
  # RocksDB is not instrumented, and ThreadSanitizer can only ignore such code in a shared library.
  if(FLOTILLA_SANITIZE OR FLOTILLA_FUZZ)
    target_link_libraries(flotilla_rocksdb INTERFACE ${folder}/libflotilla_rocksdb.so)
  else()
    target_link_libraries(flotilla_rocksdb INTERFACE ${folder}/librocksdb.a ${compression} Threads::Threads)
  endif()
endfunction()

if(FLOTILLA_SYSTEM_ROCKSDB OR FLOTILLA_UNSAFE_ROCKSDB)
  flotilla_use_system_rocksdb()
else()
  flotilla_use_own_rocksdb()
endif()

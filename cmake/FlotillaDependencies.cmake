# Every library comes from Debian by package; deploy/packages lists the package names. RocksDB is built from
# its source package.

# Sets `result` to the words that pkg-config prints for the further arguments. This is for packages that require abseil.
# On Debian 13, pkg-config takes a second to walk abseil's dependencies, and pkg_check_modules calls it about 20 times.
function(flotilla_pkg_config result)
  execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} ${ARGN} OUTPUT_VARIABLE output COMMAND_ERROR_IS_FATAL ANY)
  separate_arguments(output UNIX_COMMAND "${output}")
  set(${result} ${output} PARENT_SCOPE)
endfunction()

if(FLOTILLA_HIDE_DEPENDENCIES)
  find_package(PkgConfig REQUIRED)
  # gRPC's package would call pkg_check_modules for RE2, unless this target exists. TiDB's expressions use it too.
  flotilla_pkg_config(re2_compile_flags --cflags re2)
  flotilla_pkg_config(re2_link_flags --libs re2)
  list(FILTER re2_compile_flags EXCLUDE REGEX "^-std=")
  add_library(re2::re2 INTERFACE IMPORTED)
  set_target_properties(re2::re2 PROPERTIES INTERFACE_COMPILE_OPTIONS "${re2_compile_flags}"
    INTERFACE_LINK_LIBRARIES "${re2_link_flags}")
  set(re2_FOUND TRUE)
endif()

include(FlotillaSdkDependencies)
if(NOT FLOTILLA_SDK_ONLY)
  find_package(ZLIB REQUIRED)
  find_package(CLI11 CONFIG REQUIRED)
  find_package(nlohmann_json CONFIG REQUIRED)
  pkg_check_modules(tomlplusplus REQUIRED IMPORTED_TARGET tomlplusplus)
  include(FlotillaRocksDb)
  find_package(mimalloc CONFIG REQUIRED)
  # The public protocol reports deadlocks with this hash of a key.
  find_library(FLOTILLA_FARMHASH libfarmhash.a REQUIRED)
  # For TiDB's expressions: its statistics and wide decimals.
  find_library(FLOTILLA_MURMURHASH libmurmurhash.a REQUIRED)
  pkg_check_modules(gmp REQUIRED IMPORTED_TARGET gmp)
  pkg_check_modules(jose REQUIRED IMPORTED_TARGET jose libcrypto)
endif()
if(FLOTILLA_BUILD_TESTS)
  find_package(GTest CONFIG REQUIRED)
  find_package(benchmark CONFIG REQUIRED)
  pkg_check_modules(cpphttplib REQUIRED IMPORTED_TARGET cpp-httplib)
endif()

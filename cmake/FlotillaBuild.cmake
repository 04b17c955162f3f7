# Compiler settings, and the function with which a folder's CMakeLists.txt builds its library.

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release, Debug" FORCE)
endif()
option(FLOTILLA_BUILD_TESTS "Build the tests, benchmarks and test tools" ON)
set(FLOTILLA_SANITIZE "" CACHE STRING "address (with undefined behaviour) or thread")
option(FLOTILLA_UNITY "Compile the files of a target several at a time: a whole build takes half the time" ON)
option(FLOTILLA_PRECOMPILE "With clang, precompile the headers that most files include" ON)
option(FLOTILLA_FUZZ "Build for flotilla-fuzz, with libFuzzer (needs clang; tests/fuzz/run)" OFF)

option(FLOTILLA_SDK_ONLY "Build the client library for applications and nothing else" OFF)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(CMAKE_CXX_FLAGS_RELEASE -g1)
set(CMAKE_CXX_FLAGS_DEBUG -g1)

# Sanitized code compiles slowly at -O2, and simulations take a hundred times as long at -O0.
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(optimization -O0)
elseif(FLOTILLA_SANITIZE OR FLOTILLA_FUZZ)
  set(optimization -O1)
else()
  set(optimization -O2)
endif()
# Most tests take longer to optimize than to run.
add_compile_options($<IF:$<BOOL:$<TARGET_PROPERTY:FLOTILLA_UNOPTIMIZED>>,-O0,${optimization}>)

# Messages and debug information name files relative to the checkout, so that programs are the same wherever they are built.
add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}=. -ffile-prefix-map=${PROJECT_BINARY_DIR}=./build)

# Paths are told relative to the checkout, so that all checkouts of a machine share what one has compiled.
# In the depend mode, ccache takes the included files from the compiler instead of preprocessing a second time.
# Huge pages for malloc spare the compiler a tenth of its time.
find_program(FLOTILLA_CCACHE ccache)
if(FLOTILLA_CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1
    CCACHE_DEPEND=1 CCACHE_PCH_EXTSUM=1 CCACHE_SLOPPINESS=pch_defines,time_macros,locale
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ${FLOTILLA_CCACHE})
endif()
find_program(FLOTILLA_MOLD mold)
if(FLOTILLA_MOLD)
  add_link_options(-fuse-ld=mold)
endif()

# Installed servers keep the names of their functions, which stacks and profiles need.
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/strip-debug @ONLY CONTENT [[#!/bin/sh
case $1 in */flotilla-pd | */flotilla-store) set -- --strip-debug "$@" ;; esac
exec '@CMAKE_STRIP@' "$@"
]])
file(CHMOD ${PROJECT_BINARY_DIR}/strip-debug PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
set(CMAKE_STRIP ${PROJECT_BINARY_DIR}/strip-debug)

# Since version 18, clang mangles some templates differently from the GCC that built the system's abseil.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 18)
  add_compile_options(-fclang-abi-compat=17)
endif()

if(FLOTILLA_SANITIZE STREQUAL "address")
  set(FLOTILLA_SANITIZE_FLAGS -fsanitize=address,undefined -fno-sanitize-recover=undefined)
elseif(FLOTILLA_SANITIZE STREQUAL "thread")
  set(FLOTILLA_SANITIZE_FLAGS -fsanitize=thread)
elseif(FLOTILLA_SANITIZE)
  message(FATAL_ERROR "FLOTILLA_SANITIZE=${FLOTILLA_SANITIZE}: use address or thread")
endif()
if(FLOTILLA_SANITIZE_FLAGS)
  add_compile_options(${FLOTILLA_SANITIZE_FLAGS} -fno-omit-frame-pointer)
  add_link_options(${FLOTILLA_SANITIZE_FLAGS})
endif()

if(FLOTILLA_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "FLOTILLA_FUZZ needs clang, for libFuzzer: CXX must not name another compiler; this is "
      "${CMAKE_CXX_COMPILER_ID}. Without it fuzz_corpus_test runs the same targets over what was kept")
  endif()
  if(FLOTILLA_SANITIZE OR NOT FLOTILLA_BUILD_TESTS)
    message(FATAL_ERROR "FLOTILLA_FUZZ brings its own sanitizers, and needs FLOTILLA_BUILD_TESTS")
  endif()
  # vptr needs the type information of libraries that come without it.
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize=vptr
    -fno-sanitize-recover=undefined -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address,undefined)
endif()

# Warnings are errors in our own code; generated code does not link this. Later compilers, which applications may
# use for the client, warn about more.
add_library(flotilla_warnings INTERFACE)
set(FLOTILLA_WERROR -Werror)
if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13) OR
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 15))
  set(FLOTILLA_WERROR)
endif()
target_compile_options(flotilla_warnings INTERFACE -Wall -Wextra ${FLOTILLA_WERROR} -Wnon-virtual-dtor
  -Woverloaded-virtual)
if(FLOTILLA_UNITY AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # It takes every file that another one includes for a header.
  target_compile_options(flotilla_warnings INTERFACE -Wno-subobject-linkage)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  target_compile_options(flotilla_warnings INTERFACE -Wthread-safety
    # CHECK(false) is an endless loop with an unlikely body to it.
    -Wno-ignored-attributes)
endif()

# Sets `result` to what is compiled of the files `SOURCES`. With FLOTILLA_UNITY they are taken in batches of equal
# size, which spares reading the same headers and instantiating the same templates again: that takes four times as
# long as the rest of a usual file. Those that share a name with another one stay APART. (CMake's own
# unity builds name files by absolute paths, so that no checkout could use what another one compiled.)
function(flotilla_unity result target)
  cmake_parse_arguments(ARG "" "" "SOURCES;APART" ${ARGN})
  set(compiled)
  set(batch)
  set(number 0)
  # Tests are longer, and their names clash more often.
  set(size 6)
  cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE folder)
  if(NOT folder MATCHES "^tests")
    list(LENGTH ARG_SOURCES count)
    math(EXPR batches "(${count} + 19) / 20")
    math(EXPR size "(${count} + ${batches} - 1) / ${batches}")
  endif()
  list(TRANSFORM ARG_APART PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ REGEX "^[^/]")
  foreach(source IN LISTS ARG_SOURCES)
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    if(NOT FLOTILLA_UNITY OR source IN_LIST ARG_APART)
      list(APPEND compiled ${source})
      continue()
    endif()
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    list(APPEND batch "#include \"${source}\"\n")
    list(LENGTH batch length)
    if(length EQUAL size)
      flotilla_unity_file(compiled ${target} ${number} "${batch}")
      math(EXPR number "${number} + 1")
      set(batch)
    endif()
  endforeach()
  if(batch)
    flotilla_unity_file(compiled ${target} ${number} "${batch}")
  endif()
  set(${result} ${compiled} PARENT_SCOPE)
endfunction()

# Appends to `list` a file of those lines.
function(flotilla_unity_file list target number lines)
  set(file ${CMAKE_CURRENT_BINARY_DIR}/Unity/${target}_${number}.cc)
  list(JOIN lines "" content)
  file(CONFIGURE OUTPUT ${file} CONTENT "${content}" @ONLY)
  set(${list} ${${list}} ${file} PARENT_SCOPE)
endfunction()

# The libraries of which the client is made. Applications link only those functions of them that it calls.
# FLOTILLA_SDK_ABI is raised when programs that link its shared library must be linked again.
set(FLOTILLA_SDK_ABI 1)
set(FLOTILLA_SDK_LIBRARIES base env config metrics errors tls auth tcp http rpc pdclient crypt sqlite_vfs sqlite client query feed)

# flotilla_library(NAME [DEPS target...]) builds every .cc of the current folder (not main.cc, not its
# sub-folders) as the static library flotilla_NAME, alias flotilla::NAME. Files that share a name with
# another one of the library are told APART (flotilla_unity).
function(flotilla_library name)
  cmake_parse_arguments(ARG "" "" "DEPS;SOURCES;APART" ${ARGN})
  if(ARG_SOURCES)
    set(sources ${ARG_SOURCES})
  else()
    file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
    list(FILTER sources EXCLUDE REGEX "/main\\.cc$")
  endif()
  if(sources)
    flotilla_unity(compiled flotilla_${name} SOURCES ${sources} APART ${ARG_APART})
    add_library(flotilla_${name} STATIC ${compiled})
    target_include_directories(flotilla_${name} PUBLIC ${PROJECT_SOURCE_DIR})
    target_link_libraries(flotilla_${name} PUBLIC ${ARG_DEPS} PRIVATE flotilla_warnings)
    if(name IN_LIST FLOTILLA_SDK_LIBRARIES)
      target_compile_options(flotilla_${name} PRIVATE -ffunction-sections -fdata-sections)
    endif()
  else()
    add_library(flotilla_${name} INTERFACE)
    target_include_directories(flotilla_${name} INTERFACE ${PROJECT_SOURCE_DIR})
    target_link_libraries(flotilla_${name} INTERFACE ${ARG_DEPS})
  endif()
  add_library(flotilla::${name} ALIAS flotilla_${name})
endfunction()

# Clang 14 cannot compile unoptimized coroutines with UBSan's check of function types.
function(flotilla_uses_coroutines target)
  if((FLOTILLA_SANITIZE STREQUAL "address" OR FLOTILLA_FUZZ) AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    target_compile_options(${target} PRIVATE -fno-sanitize=function)
  endif()
endfunction()

# The compiler's settings, unless an application or a package manager chooses them.

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release, Debug" FORCE)
endif()
option(FLOTILLA_BUILD_TESTS "Build the tests, benchmarks and test tools" ON)
set(FLOTILLA_SANITIZE "" CACHE STRING "address (with undefined behaviour) or thread")
option(FLOTILLA_PRECOMPILE "With clang, precompile the headers that most files include" ON)
option(FLOTILLA_FUZZ "Build for flotilla-fuzz, with libFuzzer (needs clang; tests/fuzz/run)" OFF)
set(FLOTILLA_PROFILE "" CACHE STRING "generate, or the full path of a profile to optimize with (deploy/make-release)")

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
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
  # It drops the assertions in the headers of Protobuf and abseil, which sanitized builds keep. Our CHECKs always run.
  add_compile_options(-DNDEBUG)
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

if(FLOTILLA_PROFILE AND NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "FLOTILLA_PROFILE needs clang, but the compiler is ${CMAKE_CXX_COMPILER_ID}. Unset CXX.")
endif()
if(FLOTILLA_PROFILE STREQUAL "generate")
  add_compile_options(-fprofile-generate)
  add_link_options(-fprofile-generate)
elseif(FLOTILLA_PROFILE)
  # An inline function may differ between two files. It is then compiled without its counts, which needs no warning.
  add_compile_options(-fprofile-use=${FLOTILLA_PROFILE} -Wno-backend-plugin -flto=thin)
  add_link_options(-flto=thin -fuse-ld=lld)
  set(FLOTILLA_LTO ON)
endif()
find_program(FLOTILLA_MOLD mold)
if(FLOTILLA_MOLD AND NOT FLOTILLA_LTO)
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

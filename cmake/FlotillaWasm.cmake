# Compiles C++ to WebAssembly with Debian's clang and WASI libraries, whatever compiles the rest. The flags do not depend
# on the build type, so that all build folders of a checkout share the objects in the compiler cache.
# Sets FLOTILLA_WASM_FOUND.
option(FLOTILLA_WASM "Compile the Raft playground to WebAssembly if the toolchain is installed" ON)
find_program(FLOTILLA_WASM_CXX NAMES clang++-14 clang++-19)
set(FLOTILLA_WASM_TARGET --target=wasm32-wasi -fno-exceptions)

# Repeated until it succeeds, so that packages that are installed later are found.
if(FLOTILLA_WASM AND FLOTILLA_WASM_CXX AND NOT FLOTILLA_WASM_LINKS)
  set(probe ${PROJECT_BINARY_DIR}/wasm/probe)
  file(WRITE ${probe}.cc "#include <new>\nint main() { delete new int; }\n")
  execute_process(COMMAND ${FLOTILLA_WASM_CXX} ${FLOTILLA_WASM_TARGET} ${probe}.cc -o ${probe}.wasm
    RESULT_VARIABLE result OUTPUT_QUIET ERROR_QUIET)
  if(result EQUAL 0)
    set(FLOTILLA_WASM_LINKS ON CACHE INTERNAL "")
  endif()
endif()
if(FLOTILLA_WASM AND FLOTILLA_WASM_LINKS)
  set(FLOTILLA_WASM_FOUND ON)
else()
  set(FLOTILLA_WASM_FOUND OFF)
  return()
endif()

# Header-only libraries, by links: /usr/include also has the native C library's headers.
set(FLOTILLA_WASM_INCLUDE ${PROJECT_BINARY_DIR}/wasm/include)
file(MAKE_DIRECTORY ${FLOTILLA_WASM_INCLUDE})
foreach(header absl/base/config.h fmt/format.h spdlog/spdlog.h)
  string(REGEX MATCH "^[a-z]+" library ${header})
  find_path(FLOTILLA_WASM_${library} ${header} REQUIRED)
  file(CREATE_LINK ${FLOTILLA_WASM_${library}}/${library} ${FLOTILLA_WASM_INCLUDE}/${library} SYMBOLIC)
endforeach()

# flotilla_wasm_object(NAME source...) compiles the sources, given from the project's root and possibly as patterns, as
# one translation unit to NAME.o in the current build folder.
function(flotilla_wasm_object name)
  list(TRANSFORM ARGN PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE patterns)
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${patterns})
  list(TRANSFORM sources REPLACE "(.+)" "#include \"\\1\"\n")
  flotilla_unity_file(unit ${name} wasm "${sources}")
  set(object ${CMAKE_CURRENT_BINARY_DIR}/${name}.o)
  add_custom_command(OUTPUT ${object}
    COMMAND ${CMAKE_CXX_COMPILER_LAUNCHER} ${FLOTILLA_WASM_CXX} ${FLOTILLA_WASM_TARGET} -std=c++20 -Os -DNDEBUG
      -DSPDLOG_FMT_EXTERNAL -Wall -Wextra -Werror -Wno-ignored-attributes -ffile-prefix-map=${PROJECT_SOURCE_DIR}=.
      -I${PROJECT_SOURCE_DIR} -I${PROJECT_SOURCE_DIR}/client/web/playground/wasi -isystem ${FLOTILLA_WASM_INCLUDE}
      -MD -MF ${name}.d -c ${unit} -o ${name}.o
    DEPENDS ${unit} DEPFILE ${CMAKE_CURRENT_BINARY_DIR}/${name}.d
    COMMENT "Compiling ${name} to WebAssembly" VERBATIM)
endfunction()

# flotilla_wasm_module(FILE OBJECTS file... EXPORTS function...) links a library for JavaScript, which also exports
# malloc and free.
function(flotilla_wasm_module file)
  cmake_parse_arguments(ARG "" "" "OBJECTS;EXPORTS" ${ARGN})
  list(APPEND ARG_EXPORTS malloc free)
  list(TRANSFORM ARG_EXPORTS PREPEND -Wl,--export=)
  # With the stack first, its overflow traps instead of overwriting data.
  add_custom_command(OUTPUT ${file}
    COMMAND ${FLOTILLA_WASM_CXX} ${FLOTILLA_WASM_TARGET} -mexec-model=reactor ${ARG_OBJECTS} ${ARG_EXPORTS}
      -Wl,--strip-all,--stack-first,-z,stack-size=262144,--max-memory=67108864 -o ${file}
    DEPENDS ${ARG_OBJECTS} VERBATIM)
endfunction()

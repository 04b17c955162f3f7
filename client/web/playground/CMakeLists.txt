# The simulation behind the Raft playground (docs/internals/playground.md). The page runs it as WebAssembly; the native
# library is for the tests.
if(FLOTILLA_BUILD_TESTS)
  file(GLOB sources CONFIGURE_DEPENDS *.cc)
  flotilla_library(playground SOURCES ${sources} DEPS flotilla::base flotilla::env flotilla::raft)
  # Never linked: it lets the warnings and clang-tidy see the file.
  add_library(flotilla_playground_exports OBJECT wasi/exports.cc)
  target_link_libraries(flotilla_playground_exports PRIVATE flotilla::playground flotilla_warnings)
endif()

include(FlotillaWasm)
if(NOT FLOTILLA_WASM_FOUND)
  message(NOTICE "Flotilla: building without the Raft playground. It needs FLOTILLA_WASM=ON, clang, lld and the "
    "wasm32 libraries, which `deploy/install-packages build` installs.")
  return()
endif()

flotilla_wasm_object(raft common/raft/*.cc common/base/bytes.cc common/base/coding.cc)
flotilla_wasm_object(playground client/web/playground/*.cc client/web/playground/wasi/exports.cc
  common/base/json_writer.cc common/env/random.cc)
set(objects ${CMAKE_CURRENT_BINARY_DIR}/raft.o ${CMAKE_CURRENT_BINARY_DIR}/playground.o)
set(module ${CMAKE_CURRENT_BINARY_DIR}/core.wasm)
flotilla_wasm_module(${module} OBJECTS ${objects} EXPORTS session_create session_execute)

cmake_path(SET assets NORMALIZE ${CMAKE_CURRENT_SOURCE_DIR}/../assets)
file(GLOB page_files CONFIGURE_DEPENDS ${assets}/playground/* ${assets}/theme.css)
set(single_file ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/raft-playground.html)
add_custom_command(OUTPUT ${single_file}
  COMMAND ${CMAKE_COMMAND} -DPAGE=${assets}/playground/index.html -DMODULE=${module} -DOUTPUT=${single_file}
    -P ${PROJECT_SOURCE_DIR}/cmake/InlinePage.cmake
  DEPENDS ${module} ${page_files} ${PROJECT_SOURCE_DIR}/cmake/InlinePage.cmake VERBATIM)
add_custom_target(raft-playground DEPENDS ${single_file})
# The tests link the same objects with the runner of scenario scripts.
set_target_properties(raft-playground PROPERTIES WASM_OBJECTS "${objects}")

flotilla_web_asset(playground/core.wasm ${module} TARGET raft-playground)
flotilla_web_asset(playground/raft-playground.html ${single_file} TARGET raft-playground)

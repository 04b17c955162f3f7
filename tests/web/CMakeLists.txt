# The pages of `flotilla web` in headless Chromium (browser.py).
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# flotilla_browser_test(NAME SCRIPT [CASES class...] [DEPENDS target...] [LABELS label...]) registers a program of this folder.
# It finds the programs that it depends on in $FLOTILLA_BIN. NAME begins with web_, so that tests/run installs Chromium.
function(flotilla_browser_test name script)
  cmake_parse_arguments(ARG "" "" "CASES;DEPENDS;LABELS" ${ARGN})
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARG_CASES})
  set_tests_properties(${name} PROPERTIES TIMEOUT 600 LABELS "processes;${ARG_LABELS}"
    ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
  add_custom_target(${name} DEPENDS ${ARG_DEPENDS})
endfunction()

flotilla_browser_test(web_browser_test browser_test.py LABELS slow)
flotilla_browser_test(web_console_test console_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_console_size_test console_size_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_console_outage_test console_outage_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_console_backups_test console_backups_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_console_usage_test console_usage_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_console_users_test console_users_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_tutorial_test tutorial_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_query_test query_test.py CASES QueryTest DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_query_time_test query_test.py CASES QueryTimeTest DEPENDS flotilla flotilla-pd flotilla-store
  LABELS slow alone)
flotilla_browser_test(web_http_api_test http_api_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_watch_test watch_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
flotilla_browser_test(web_sql_csv_test sql_csv_test.py DEPENDS flotilla flotilla-pd flotilla-store LABELS slow)
# The label keeps it from sanitized builds, whose extension the system's programs cannot load.
flotilla_browser_test(web_sql_test sql_test.py DEPENDS flotilla flotilla-pd flotilla-store flotilla-sqlite LABELS slow measures)

# The playground. Without the WebAssembly toolchain its tests fail, unless FLOTILLA_WASM is off.
add_executable(playground-session playground_session.cc)
target_link_libraries(playground-session PRIVATE flotilla::playground flotilla_warnings)
# Never linked: it lets the warnings and clang-tidy see the file.
add_library(flotilla_scenario_exports OBJECT scenario_exports.cc)
target_link_libraries(flotilla_scenario_exports PRIVATE flotilla::raft_scenario flotilla_warnings)
include(FlotillaWasm)
add_custom_target(playground_modules ALL)
if(FLOTILLA_WASM_FOUND)
  get_target_property(objects raft-playground WASM_OBJECTS)
  set(module ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/raft-scenario.wasm)
  flotilla_wasm_object(scenario tests/raft/scenario/*.cc tests/web/scenario_exports.cc)
  flotilla_wasm_module(${module} OBJECTS ${objects} ${CMAKE_CURRENT_BINARY_DIR}/scenario.o EXPORTS scenario_run)
  add_custom_target(raft-scenario-wasm DEPENDS ${module})
  add_dependencies(raft-scenario-wasm raft-playground)
  add_dependencies(playground_modules raft-scenario-wasm)
endif()
if(FLOTILLA_WASM)
  flotilla_browser_test(web_playground_core_test playground_core_test.py
    DEPENDS playground_modules playground-session raft-scenario LABELS slow)
  flotilla_browser_test(web_playground_test playground_test.py DEPENDS playground_modules flotilla LABELS slow)
endif()

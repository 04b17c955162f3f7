# The pages of `flotilla web` in headless Chromium (browser.py).
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# flotilla_browser_test(NAME SCRIPT [DEPENDS target...] [LABELS label...]) registers a program of this folder. It
# finds the programs that it depends on in $FLOTILLA_BIN.
function(flotilla_browser_test name script)
  cmake_parse_arguments(ARG "" "" "DEPENDS;LABELS" ${ARGN})
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script})
  set_tests_properties(${name} PROPERTIES TIMEOUT 600 LABELS "${ARG_LABELS}"
    ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;FLOTILLA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
  add_custom_target(${name} DEPENDS ${ARG_DEPENDS})
endfunction()

flotilla_browser_test(web_browser_test browser_test.py)

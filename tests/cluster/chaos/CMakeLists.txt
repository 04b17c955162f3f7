# Real processes under faults: networks, disks and clocks of their own.
file(GLOB chaos_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(FILTER chaos_sources EXCLUDE REGEX "(/main|/clock_shim|_test)\\.cc$")
flotilla_library(chaos SOURCES ${chaos_sources} DEPS flotilla::cluster_support flotilla::workload flotilla::cli)
add_executable(flotilla-chaos main.cc)
target_link_libraries(flotilla-chaos PRIVATE flotilla::chaos CLI11::CLI11 flotilla_warnings flotilla_allocator)

# Loaded into servers, which are linked against everything else.
add_library(flotilla-clock-shim SHARED clock_shim.cc)
target_link_libraries(flotilla-clock-shim PRIVATE flotilla_warnings dl)
target_include_directories(flotilla-clock-shim PRIVATE ${PROJECT_SOURCE_DIR})
set_target_properties(flotilla-clock-shim PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
  DISABLE_PRECOMPILE_HEADERS ON)
add_dependencies(flotilla-chaos flotilla-clock-shim flotilla-powerloss-fs flotilla flotilla-pd flotilla-store)
flotilla_test(chaos_parts_test DEPS flotilla::chaos)
target_compile_definitions(chaos_parts_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(chaos_parts_test flotilla-clock-shim)
# The pacer must stop a process on time, and a change of the clocks must be published within 5 ms.
flotilla_test_part(chaos_parts_test timing ALONE CASES PacerTest.AStarvedProcess*
  ClockFileTest.TheMonotonicClockNeverGoesBack ClockFileTest.WhoWaitsUntil*)

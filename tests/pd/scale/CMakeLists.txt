# PD's own code against any number of simulated stores.
flotilla_library(pd_scale DEPS flotilla::memory flotilla::pd_api flotilla::pd_http
  SOURCES fleet.cc plan.cc report.cc simulation.cc placement_check.cc uneven_plan.cc uneven_run.cc
  ${PROJECT_SOURCE_DIR}/tests/cluster/process_usage.cc)

add_executable(flotilla-pd-sim main.cc)
target_link_libraries(flotilla-pd-sim PRIVATE flotilla::pd_scale CLI11::CLI11 flotilla_warnings flotilla_allocator)

flotilla_test(pd_scale_test OPTIMIZED DEPS flotilla::pd_scale LABELS slow asan)
# Under a sanitizer it takes longest, so it starts first.
set_tests_properties(pd_scale_test PROPERTIES COST 1000)

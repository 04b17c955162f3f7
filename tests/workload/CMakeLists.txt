# What clients do, and what they remember of it; for simulated clusters and real ones.
file(GLOB workload_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(FILTER workload_sources EXCLUDE REGEX "_test\\.cc$")
flotilla_library(workload SOURCES ${workload_sources}
  DEPS flotilla::check flotilla::query flotilla::pdclient)
flotilla_test(workload_test DEPS flotilla::workload)

# Whether what clients were told can be true.
flotilla_library(check SOURCES append_history.cc dependency_graph.cc linearizer.cc register_history.cc
  snapshot_history.cc DEPS flotilla::support)
flotilla_test(check_test DEPS flotilla::check)

# The placement driver, from the pure parts up; pd_meta includes leader/ and member/, and pd_api etcd/.
foreach(folder id tso cluster schedule keyspace gc meta founding recovery api service http)
  add_subdirectory(${folder})
endforeach()
flotilla_library(pd_core DEPS flotilla::base flotilla::env flotilla::config flotilla::curl flotilla::metrics flotilla::disk flotilla::engine
  flotilla::diagnostics flotilla::encryption flotilla::raftlog flotilla::upgrade flotilla::tls flotilla::tcp flotilla::http flotilla::transport flotilla::multiraft flotilla::pd_meta flotilla::pd_founding flotilla::pd_recovery flotilla::pd_service flotilla::pd_http)

add_executable(flotilla-pd main.cc)
target_link_libraries(flotilla-pd PRIVATE flotilla::pd_core flotilla_warnings flotilla_heap_samples
  flotilla_window_credit)
install(TARGETS flotilla-pd RUNTIME COMPONENT programs)

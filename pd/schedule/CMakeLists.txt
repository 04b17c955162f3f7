file(GLOB schedule_sources CONFIGURE_DEPENDS *.cc checker/*.cc placement/*.cc scheduler/*.cc)
flotilla_library(pd_schedule SOURCES ${schedule_sources} DEPS flotilla::backup_format flotilla::base flotilla::env flotilla::config flotilla::proto
  flotilla::pd_cluster flotilla::pd_keyspace flotilla::pdclient)

flotilla_library(engine DEPS flotilla::base flotilla::env flotilla::metrics)
target_link_libraries(flotilla_engine PRIVATE flotilla::rocksdb)

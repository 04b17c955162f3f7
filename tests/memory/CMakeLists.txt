# The file system and both engines in memory, with crashes that lose what was not durable.
flotilla_library(memory DEPS flotilla::env flotilla::engine flotilla::raftlog)

# The extension must use the SQLite of its host program, so this part links none.
flotilla_library(sqlite_vfs SOURCES temporary_file.cc vfs.cc DEPS flotilla::base flotilla::crypt)
target_include_directories(flotilla_sqlite_vfs SYSTEM PUBLIC $<TARGET_PROPERTY:SQLite3::SQLite3,INTERFACE_INCLUDE_DIRECTORIES>)
flotilla_library(sqlite SOURCES builtins.cc select_connection.cc statement.cc text_functions.cc
  DEPS flotilla::base flotilla::sqlite_vfs SQLite3::SQLite3 re2::re2)

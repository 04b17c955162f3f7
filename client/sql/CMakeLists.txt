# The extension must use the SQLite of its host program, so this part links none.
flotilla_library(sql_vfs SOURCES catalog.cc database.cc database_file.cc draft.cc file_layout.cc format.cc page_cache.cc sole_writer.cc writer.cc
  DEPS flotilla::client flotilla::sqlite_vfs)
flotilla_library(sql SOURCES connection.cc dump.cc literal.cc local_copy.cc restore.cc script_scanner.cc
  DEPS flotilla::sql_vfs flotilla::sqlite)

include(GNUInstallDirs)
add_library(flotilla-sqlite MODULE extension.cc)
target_link_libraries(flotilla-sqlite PRIVATE flotilla::sql_vfs flotilla_warnings)
target_link_options(flotilla-sqlite PRIVATE -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/extension.map
  -Wl,--gc-sections -Wl,--as-needed)
set_target_properties(flotilla-sqlite PROPERTIES LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/extension.map
  LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
install(TARGETS flotilla-sqlite LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT programs)

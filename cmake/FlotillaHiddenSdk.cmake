# The client library that hides its dependencies. It is the same client as an archive, for programs, and as a shared
# library, for shared libraries. Both show only the functions of flotilla/client/internal/*boundary.h. In the archive,
# gRPC, Protobuf and abseil are hidden as well. Debian's archives of these cannot be linked into a shared library, which
# therefore needs the shared ones.

set(sdk_lib_dir ${CMAKE_BINARY_DIR}/lib)
set(sdk_archive ${sdk_lib_dir}/libflotilla_client.a)

add_library(flotilla_sdk SHARED $<TARGET_OBJECTS:flotilla_client> $<TARGET_OBJECTS:flotilla_query>
  $<TARGET_OBJECTS:flotilla_feed>)
target_link_libraries(flotilla_sdk PRIVATE flotilla::base flotilla::env flotilla::metrics flotilla::errors
  flotilla::proto flotilla::tls flotilla::rpc flotilla::pdclient flotilla::sqlite)
set_target_properties(flotilla_sdk PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${sdk_lib_dir})

set(sdk_libraries)
foreach(part IN LISTS sdk_parts)
  get_target_property(type ${part} TYPE)
  if(type STREQUAL "STATIC_LIBRARY")
    list(APPEND sdk_libraries $<TARGET_FILE:${part}>)
    # IsolateArchive.cmake needs machine code.
    if(FLOTILLA_LTO)
      target_compile_options(${part} PRIVATE -fno-lto)
    endif()
  endif()
endforeach()
# The archives of gRPC, Protobuf and abseil, and of what else has one.
flotilla_pkg_config(sdk_hidden_names --static --libs-only-l grpc++ protobuf libxxhash)
list(TRANSFORM sdk_hidden_names REPLACE "^-l" "")
list(REMOVE_DUPLICATES sdk_hidden_names)
list(FILTER sdk_hidden_names EXCLUDE REGEX "^(ssl|crypto|dl|rt|m|atomic|pthread|absl_.*)$")
pkg_get_variable(sdk_hidden_dir protobuf libdir)
foreach(name IN LISTS sdk_hidden_names)
  list(APPEND sdk_libraries ${sdk_hidden_dir}/lib${name}.a)
endforeach()
file(GLOB sdk_absl ${sdk_hidden_dir}/libabsl_*.a)
list(APPEND sdk_libraries ${sdk_absl})

set(sdk_exports)
foreach(header boundary.h connection_boundary.h txn_boundary.h query_boundary.h watch_boundary.h)
  file(STRINGS ${sdk_include_dir}/flotilla/client/internal/${header} declared REGEX "flotilla_client_v[0-9]+_[a-z_]+\\(")
  list(TRANSFORM declared REPLACE ".*(flotilla_client_v[0-9]+_[a-z_]+)\\(.*" "\\1")
  list(APPEND sdk_exports ${declared})
endforeach()
# The linker that can take groups apart; it comes with the compiler.
find_program(FLOTILLA_LD_BFD ld.bfd REQUIRED)
add_custom_command(OUTPUT ${sdk_archive}
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=${sdk_archive} "-DEXPORTS=${sdk_exports}" "-DLIBRARIES=${sdk_libraries}"
    "-DPRIVATE=absl|grpc|google8protobuf|flotilla|re2" -DLINKER=${FLOTILLA_LD_BFD} -DNM=${CMAKE_NM}
    -DOBJCOPY=${CMAKE_OBJCOPY} -DAR=${CMAKE_AR} -P ${PROJECT_SOURCE_DIR}/cmake/IsolateArchive.cmake
  DEPENDS ${sdk_parts} ${PROJECT_SOURCE_DIR}/cmake/IsolateArchive.cmake
  COMMENT "Linking libflotilla_client.a"
  VERBATIM)
add_custom_target(flotilla_sdk_archive ALL DEPENDS ${sdk_archive})
add_dependencies(flotilla_sdk flotilla_sdk_archive)

# What the archive needs beside the C++ runtime. They are told as linker flags, so that a target of the
# application by the same name is not taken for them.
set(FLOTILLA_SDK_LINK_FLAGS -lprometheus-cpp-core -lspdlog -lfmt -lssl -lcrypto -lsqlite3)

configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/FlotillaConfig.cmake.in ${sdk_built_dir}/FlotillaConfig.cmake
  INSTALL_DESTINATION ${sdk_package_dir} PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_LIBDIR)
file(RELATIVE_PATH sdk_up /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
string(REGEX REPLACE "/$" "" sdk_up ${sdk_up})
list(JOIN FLOTILLA_SDK_LINK_FLAGS " " sdk_link_flags)
configure_file(${PROJECT_SOURCE_DIR}/cmake/flotilla.pc.in ${sdk_built_dir}/flotilla.pc @ONLY)

# `sdk` is the whole; the Debian packages have it in two parts (FlotillaPackage.cmake).
foreach(component sdk sdk_dev)
  set(options COMPONENT ${component})
  if(component STREQUAL "sdk_dev")
    list(APPEND options EXCLUDE_FROM_ALL)
  endif()
  install(FILES ${sdk_archive} DESTINATION ${CMAKE_INSTALL_LIBDIR} ${options})
  flotilla_install_sdk_files(${PROJECT_SOURCE_DIR}/cmake/FlotillaTargets.cmake ${options})
  install(FILES ${sdk_built_dir}/flotilla.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig ${options})
endforeach()
install(TARGETS flotilla_sdk LIBRARY COMPONENT sdk NAMELINK_COMPONENT sdk)
install(TARGETS flotilla_sdk LIBRARY COMPONENT sdk_runtime NAMELINK_COMPONENT sdk_dev EXCLUDE_FROM_ALL)

# For FlotillaSubproject.cmake, which links what lies here.
file(CONFIGURE OUTPUT ${sdk_built_dir}/FlotillaBuilt.cmake CONTENT [[
set(Flotilla_INCLUDE_DIR @sdk_include_dir@)
set(Flotilla_LIBRARY_DIR @sdk_lib_dir@)
set(Flotilla_LINK_FLAGS @FLOTILLA_SDK_LINK_FLAGS@)
set(Flotilla_ABI @FLOTILLA_SDK_ABI@)
]] @ONLY)

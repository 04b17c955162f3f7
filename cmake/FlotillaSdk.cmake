# What applications link, and the package that brings it (docs/using/client.md, "Installation"). It has two forms: one
# hides its dependencies, and the other is a usual library, which shares the application's.
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)

set(sdk_include_dir ${PROJECT_SOURCE_DIR}/client/sdk/include)
set(sdk_package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/Flotilla)
set(sdk_built_dir ${PROJECT_BINARY_DIR}/sdk)
write_basic_package_version_file(${sdk_built_dir}/FlotillaConfigVersion.cmake COMPATIBILITY SameMajorVersion)

# Appends to `result` our libraries that `target` links, itself included.
function(flotilla_linked result target)
  get_target_property(name ${target} ALIASED_TARGET)
  if(NOT name)
    set(name ${target})
  endif()
  if(NOT name MATCHES "^flotilla_" OR name IN_LIST ${result})
    return()
  endif()
  list(APPEND ${result} ${name})
  get_target_property(libraries ${name} INTERFACE_LINK_LIBRARIES)
  foreach(library IN LISTS libraries)
    if(TARGET ${library})
      flotilla_linked(${result} ${library})
    endif()
  endforeach()
  set(${result} ${${result}} PARENT_SCOPE)
endfunction()

set(sdk_parts)
flotilla_linked(sdk_parts flotilla_query)
flotilla_linked(sdk_parts flotilla_feed)

# Installs what both forms have, and a further file of the package. The other arguments are options of install().
function(flotilla_install_sdk_files further)
  install(DIRECTORY ${sdk_include_dir}/flotilla DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} ${ARGN})
  install(FILES ${sdk_built_dir}/FlotillaConfig.cmake ${sdk_built_dir}/FlotillaConfigVersion.cmake ${further}
    DESTINATION ${sdk_package_dir} ${ARGN})
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/client/example/ DESTINATION share/doc/libflotilla-dev/examples ${ARGN})
endfunction()

if(FLOTILLA_HIDE_DEPENDENCIES)
  include(FlotillaHiddenSdk)
else()
  include(FlotillaPlainSdk)
endif()

set_target_properties(flotilla_sdk PROPERTIES OUTPUT_NAME flotilla_client VERSION ${FLOTILLA_SDK_ABI}.${PROJECT_VERSION}
  SOVERSION ${FLOTILLA_SDK_ABI} LINK_DEPENDS ${PROJECT_SOURCE_DIR}/client/sdk/client.map)
get_target_property(type flotilla_sdk TYPE)
if(type STREQUAL "SHARED_LIBRARY")
  target_link_options(flotilla_sdk PRIVATE -Wl,--version-script=${PROJECT_SOURCE_DIR}/client/sdk/client.map
    -Wl,--gc-sections -Wl,--as-needed
    # Its handler for the exit, and threads of gRPC, would outlive a dlclose.
    -Wl,-z,nodelete)
endif()

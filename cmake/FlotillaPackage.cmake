# The Debian packages: `flotilla` has the programs, their systemd units, their configuration and the manual
# (docs/operating/deployment.md), `libflotilla-dev` and `libflotilla1` the client library (docs/using/client.md).
# In the build folder, once everything is built: cpack
install(FILES deploy/systemd/flotilla-pd.service deploy/systemd/flotilla-store.service
  deploy/systemd/flotilla-web.service
  DESTINATION lib/systemd/system COMPONENT service EXCLUDE_FROM_ALL)
install(FILES deploy/systemd/pd.toml deploy/systemd/store.toml deploy/systemd/web.env
  DESTINATION share/flotilla/systemd COMPONENT service EXCLUDE_FROM_ALL)
install(PROGRAMS deploy/systemd/set-up DESTINATION share/flotilla/systemd COMPONENT service EXCLUDE_FROM_ALL)
install(FILES LICENSE DESTINATION share/doc/flotilla RENAME copyright COMPONENT service EXCLUDE_FROM_ALL)
if(FLOTILLA_ROCKSDB_COPYRIGHT)
  install(FILES ${FLOTILLA_ROCKSDB_COPYRIGHT} DESTINATION share/doc/flotilla/rocksdb COMPONENT programs)
endif()

# The image of deploy/compose leaves this component out.
install(FILES README.md ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md
  DESTINATION share/doc/flotilla COMPONENT manual EXCLUDE_FROM_ALL)
install(DIRECTORY docs DESTINATION share/doc/flotilla COMPONENT manual EXCLUDE_FROM_ALL)
install(FILES deploy/monitoring/prometheus.yml deploy/monitoring/prometheus-tls.yml
  DESTINATION share/doc/flotilla/examples COMPONENT manual EXCLUDE_FROM_ALL)
# Prometheus and Grafana read these, so they are not in share/doc, which a system may delete.
install(FILES deploy/monitoring/rules.yml DESTINATION share/flotilla/monitoring COMPONENT manual EXCLUDE_FROM_ALL)
install(DIRECTORY deploy/monitoring/consoles DESTINATION share/flotilla/monitoring COMPONENT manual EXCLUDE_FROM_ALL)
install(DIRECTORY deploy/monitoring/grafana/dashboards
  DESTINATION share/flotilla/monitoring/grafana COMPONENT manual EXCLUDE_FROM_ALL)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND \"${PROJECT_SOURCE_DIR}/deploy/debian/make-manuals\"
  \"$<TARGET_FILE_DIR:flotilla>\" \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share\")" COMPONENT manual EXCLUDE_FROM_ALL)
install(CODE "set(ENV{OUTPUT} \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/doc/libflotilla-dev\")
  set(ENV{VERSION} ${PROJECT_VERSION})
  file(MAKE_DIRECTORY \"\$ENV{OUTPUT}\")
  execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND doxygen WORKING_DIRECTORY \"${PROJECT_SOURCE_DIR}/client/sdk\")"
  COMPONENT sdk_dev EXCLUDE_FROM_ALL)

# For deploy/make-archive. The C++ runtime needs this library, which therefore must not need the runtime.
add_library(flotilla_older_glibc SHARED EXCLUDE_FROM_ALL deploy/archive/older_glibc.cc)
target_compile_options(flotilla_older_glibc PRIVATE -fno-exceptions)
target_link_options(flotilla_older_glibc PRIVATE -Wl,--as-needed)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME flotilla)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "The Flotilla authors <flotilla@localhost>")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_COMPONENTS_ALL programs service manual sdk_dev sdk_runtime)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_STRIP_FILES ON)
# The packages of all libraries that the programs link.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_SERVERS_PACKAGE_NAME flotilla)
set(CPACK_DEBIAN_SERVERS_PACKAGE_SECTION database)
set(CPACK_COMPONENT_SERVERS_DESCRIPTION "distributed key-value store that speaks the TiKV protocol")
set(CPACK_DEBIAN_SERVERS_PACKAGE_CONTROL_EXTRA
  ${PROJECT_SOURCE_DIR}/deploy/debian/postinst
  ${PROJECT_SOURCE_DIR}/deploy/debian/postrm
  ${PROJECT_SOURCE_DIR}/deploy/debian/prerm)

set(CPACK_DEBIAN_SDK_RUNTIME_PACKAGE_NAME libflotilla${FLOTILLA_SDK_ABI})
set(CPACK_DEBIAN_SDK_RUNTIME_PACKAGE_SECTION libs)
set(CPACK_COMPONENT_SDK_RUNTIME_DESCRIPTION "client library of the Flotilla key-value store")
set(CPACK_DEBIAN_SDK_RUNTIME_PACKAGE_CONTROL_EXTRA ${PROJECT_SOURCE_DIR}/deploy/debian/triggers)

set(CPACK_DEBIAN_SDK_DEV_PACKAGE_NAME libflotilla-dev)
set(CPACK_DEBIAN_SDK_DEV_PACKAGE_SECTION libdevel)
set(CPACK_COMPONENT_SDK_DEV_DESCRIPTION "client library of the Flotilla key-value store: development files")
# What FLOTILLA_SDK_LINK_FLAGS names, and an abseil for applications that have none.
set(CPACK_DEBIAN_SDK_DEV_PACKAGE_DEPENDS "libflotilla${FLOTILLA_SDK_ABI} (= ${PROJECT_VERSION}), libabsl-dev, libssl-dev, \
libspdlog-dev, libsqlite3-dev, prometheus-cpp-dev")
include(CPack)
cpack_add_component_group(servers)
cpack_add_component(programs GROUP servers)
cpack_add_component(service GROUP servers)
cpack_add_component(manual GROUP servers)
cpack_add_component(sdk_dev)
cpack_add_component(sdk_runtime)

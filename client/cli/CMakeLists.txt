pkg_check_modules(readline REQUIRED IMPORTED_TARGET readline)
# Its flags set _XOPEN_SOURCE, which C++ does not need and which conflicts with the precompiled header.
set_target_properties(PkgConfig::readline PROPERTIES INTERFACE_COMPILE_OPTIONS "")

file(GLOB_RECURSE cli_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(FILTER cli_sources EXCLUDE REGEX "/main\\.cc$")
flotilla_library(cli SOURCES ${cli_sources} DEPS flotilla::client flotilla::toolkit flotilla::web flotilla::web_cluster flotilla::tls flotilla::jwt CLI11::CLI11
    flotilla::backup flotilla::query flotilla::web_data flotilla::web_sql nlohmann_json::nlohmann_json PkgConfig::readline re2::re2)
flotilla_uses_coroutines(flotilla_cli)
target_compile_definitions(flotilla_cli PRIVATE FLOTILLA_VERSION="${PROJECT_VERSION}")

add_executable(flotilla main.cc)
target_link_libraries(flotilla PRIVATE flotilla::cli flotilla_warnings flotilla_allocator)
install(TARGETS flotilla RUNTIME COMPONENT programs)

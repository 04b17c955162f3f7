add_library(flotilla_web_test_server STATIC test_server.cc)
target_link_libraries(flotilla_web_test_server PUBLIC flotilla::web flotilla_cli_harness PRIVATE PkgConfig::cpphttplib flotilla_warnings)
flotilla_compile_quickly(flotilla_web_test_server)

flotilla_test(client_web_test DEPS flotilla_web_test_server LABELS asan tsan)

foreach(folder data sql cluster)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()

# Programs that know Flotilla as an installed package.
cmake_minimum_required(VERSION 3.16)
project(Installed LANGUAGES CXX)

find_package(Flotilla 0.1 REQUIRED)

# With its own RawClient, and with a library of the application between.
add_library(between STATIC example_between.cc)
target_link_libraries(between PUBLIC Flotilla::client)
add_executable(mock example_mock.cc)
target_link_libraries(mock PRIVATE between)

add_executable(watch example_watch.cc)
target_link_libraries(watch PRIVATE Flotilla::client)

# A plug-in, which needs position-independent code.
add_library(plugin MODULE example_plugin.cc)
target_link_libraries(plugin PRIVATE Flotilla::client)
add_executable(host example_host.cc)
target_link_libraries(host PRIVATE ${CMAKE_DL_LIBS})

add_executable(guest example_guest.cc)
target_link_libraries(guest PRIVATE Flotilla::client ${CMAKE_DL_LIBS})
if(NOT CMAKE_CXX_FLAGS MATCHES sanitize)
  add_executable(sanitized_guest example_guest.cc)
  target_link_libraries(sanitized_guest PRIVATE Flotilla::client ${CMAKE_DL_LIBS} -fsanitize=thread)
  target_compile_options(sanitized_guest PRIVATE -fsanitize=thread)
endif()

# An application of its own, which knows Flotilla as an installed package only.
cmake_minimum_required(VERSION 3.16)
project(FlotillaExample LANGUAGES CXX)

find_package(Flotilla REQUIRED)

add_executable(flotilla_quickstart quickstart.cc)
target_link_libraries(flotilla_quickstart PRIVATE Flotilla::client)
add_executable(flotilla_example example.cc)
target_link_libraries(flotilla_example PRIVATE Flotilla::client)
add_executable(flotilla_bank bank.cc)
target_link_libraries(flotilla_bank PRIVATE Flotilla::client)
add_executable(flotilla_query query.cc)
target_link_libraries(flotilla_query PRIVATE Flotilla::client)
add_executable(flotilla_job_queue job_queue.cc)
target_link_libraries(flotilla_job_queue PRIVATE Flotilla::client)

# The package of the client library in the relocatable archive. Of the system it needs only the C++ runtime and OpenSSL 3.
get_filename_component(Flotilla_PREFIX "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)
set(Flotilla_INCLUDE_DIR "${Flotilla_PREFIX}/include")
set(Flotilla_LIBRARY_DIR "${Flotilla_PREFIX}/lib/sdk")
set(Flotilla_ABI @ABI@)
set(Flotilla_LINK_FLAGS -l:libssl.so.3 -l:libcrypto.so.3)
foreach(Flotilla_NAME prometheus-cpp-core spdlog fmt sqlite3)
  file(GLOB Flotilla_FILES "${Flotilla_LIBRARY_DIR}/lib${Flotilla_NAME}.so.*")
  list(APPEND Flotilla_LINK_FLAGS ${Flotilla_FILES})
endforeach()

if(NOT TARGET Flotilla::abseil)
  file(GLOB Flotilla_FILES "${Flotilla_LIBRARY_DIR}/libabsl_*")
  add_library(Flotilla::abseil INTERFACE IMPORTED)
  set_target_properties(Flotilla::abseil PROPERTIES INTERFACE_INCLUDE_DIRECTORIES "${Flotilla_INCLUDE_DIR}/flotilla-abseil"
    INTERFACE_LINK_LIBRARIES "-Wl,--push-state,--as-needed;${Flotilla_FILES};-Wl,--pop-state")
endif()
# The application's own abseil is used if it has one, even if it finds that after this package.
set(Flotilla_ABSEIL "$<IF:$<TARGET_EXISTS:absl::any_invocable>,\
absl::status$<SEMICOLON>absl::statusor$<SEMICOLON>absl::any_invocable$<SEMICOLON>absl::cord,Flotilla::abseil>")
include("${CMAKE_CURRENT_LIST_DIR}/FlotillaTargets.cmake")

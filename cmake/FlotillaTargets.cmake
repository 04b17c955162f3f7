# Defines Flotilla::client from Flotilla_INCLUDE_DIR, Flotilla_LIBRARY_DIR, Flotilla_LINK_FLAGS and
# Flotilla_ABI; for the installed package and, with Flotilla_SCOPE GLOBAL, for projects that have Flotilla as a
# sub-directory.
if(TARGET Flotilla::client)
  return()
endif()
if(NOT DEFINED Flotilla_ABSEIL)
  set(Flotilla_ABSEIL absl::status absl::statusor absl::any_invocable absl::cord)
endif()

add_library(Flotilla::client_static STATIC IMPORTED ${Flotilla_SCOPE})
set_target_properties(Flotilla::client_static PROPERTIES
  IMPORTED_LOCATION "${Flotilla_LIBRARY_DIR}/libflotilla_client.a"
  IMPORTED_LINK_INTERFACE_LANGUAGES CXX
  INTERFACE_LINK_LIBRARIES "${Flotilla_LINK_FLAGS};-pthread;-ldl")

add_library(Flotilla::client_shared SHARED IMPORTED ${Flotilla_SCOPE})
set_target_properties(Flotilla::client_shared PROPERTIES
  IMPORTED_LOCATION ${Flotilla_LIBRARY_DIR}/libflotilla_client.so.${Flotilla_ABI}
  IMPORTED_SONAME libflotilla_client.so.${Flotilla_ABI})

# Programs get the archive, in which gRPC, Protobuf and abseil are hidden; it cannot become a part of a
# shared library. Which it is depends on what is linked in the end: static libraries get neither.
set(flotilla_type $<TARGET_PROPERTY:TYPE>)
add_library(Flotilla::client INTERFACE IMPORTED ${Flotilla_SCOPE})
set_target_properties(Flotilla::client PROPERTIES
  INTERFACE_INCLUDE_DIRECTORIES ${Flotilla_INCLUDE_DIR}
  INTERFACE_COMPILE_FEATURES cxx_std_20
  INTERFACE_LINK_LIBRARIES "${Flotilla_ABSEIL};\
$<$<STREQUAL:${flotilla_type},EXECUTABLE>:Flotilla::client_static>;\
$<$<IN_LIST:${flotilla_type},SHARED_LIBRARY;MODULE_LIBRARY>:Flotilla::client_shared>")

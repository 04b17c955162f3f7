# Generated code: one library of messages for all of proto/, included as "tikv/kvrpcpb.pb.h".
#
# The gRPC plug-in is not run: common/rpc binds methods by their full names and checks them against
# the descriptors, which spares a second generated file for each service.
file(GLOB_RECURSE protos CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.proto)
set(generated_dir ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(generated_sources)
set(of_servers "^tidb/|/(import_sstpb|resource_manager|diagnosticspb|meta_storagepb|global_config|pd_extra|tikv_extra|\
raft|snapshot|backup|backup_manifest|founding)$")
foreach(proto ${protos})
  string(REGEX REPLACE "\\.proto$" "" stem ${proto})
  set(outputs ${generated_dir}/${stem}.pb.cc ${generated_dir}/${stem}.pb.h)
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${generated_dir}
    COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${generated_dir} ${proto}
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${proto}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    COMMENT "protoc ${proto}"
    VERBATIM)
  list(APPEND all_outputs ${outputs})
  if(FLOTILLA_SDK_ONLY AND stem MATCHES "${of_servers}")
    continue()
  endif()
  list(APPEND generated_sources ${outputs})
  # One unit for each folder. These two are the only names that generated files have in common.
  cmake_path(GET stem PARENT_PATH folder)
  cmake_path(GET stem FILENAME name)
  list(APPEND folders ${folder})
  list(APPEND unit_of_${folder} "#include \"${stem}.pb.h\"
#define schemas schemas_${name}
#define file_default_instances file_default_instances_${name}
#include \"${stem}.pb.cc\"
#undef schemas
#undef file_default_instances
")
endforeach()
set(units)
# Later releases generate further names that clash, and other ones in each release.
if(FLOTILLA_UNITY AND Protobuf_VERSION MATCHES "^3\\.21\\.")
  set_source_files_properties(${generated_sources} PROPERTIES HEADER_FILE_ONLY ON)
  list(REMOVE_DUPLICATES folders)
  foreach(folder IN LISTS folders)
    flotilla_unity_file(units flotilla_proto ${folder} "${unit_of_${folder}}")
  endforeach()
endif()

# For tests/analyze/run, which reads the headers and compiles nothing.
add_custom_target(flotilla_proto_generated DEPENDS ${all_outputs})

add_library(flotilla_proto STATIC ${generated_sources} ${units})
add_dependencies(flotilla_proto flotilla_proto_generated)
target_include_directories(flotilla_proto SYSTEM PUBLIC ${generated_dir})
target_link_libraries(flotilla_proto PUBLIC protobuf::libprotobuf)
target_compile_options(flotilla_proto PRIVATE -g0)
if(FLOTILLA_FUZZ)
  # Fuzzers follow the branches of the generated code; its memory accesses are Protobuf's matter.
  target_compile_options(flotilla_proto PRIVATE -fno-sanitize=address,undefined)
endif()
add_library(flotilla::proto ALIAS flotilla_proto)

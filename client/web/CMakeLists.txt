# flotilla_web_asset(PATH FILE [TARGET target]) embeds FILE in the program, to be served at /PATH. TARGET generates it.
function(flotilla_web_asset path file)
  cmake_parse_arguments(ARG "" "TARGET" "" ${ARGN})
  set_property(GLOBAL APPEND PROPERTY FLOTILLA_WEB_PATHS ${path})
  set_property(GLOBAL APPEND PROPERTY FLOTILLA_WEB_FILES ${file})
  set_property(GLOBAL APPEND PROPERTY FLOTILLA_WEB_TARGETS ${ARG_TARGET})
endfunction()

# Builds the library flotilla_web_assets, which defines EmbeddedFiles() of assets.h. The assembler includes the files,
# which takes no time compared with compiling them as arrays.
function(flotilla_embed_web_assets)
  get_property(paths GLOBAL PROPERTY FLOTILLA_WEB_PATHS)
  get_property(files GLOBAL PROPERTY FLOTILLA_WEB_FILES)
  get_property(targets GLOBAL PROPERTY FLOTILLA_WEB_TARGETS)
  set(data "")
  set(list "")
  foreach(path file IN ZIP_LISTS paths files)
    string(MD5 hash ${path})
    set(name flotilla_asset_${hash})
    string(APPEND data "asm(R\"(.pushsection .rodata\n${name}: .incbin \"${file}\"\n${name}_end: .popsection)\");\n"
      "extern \"C\" [[gnu::visibility(\"hidden\")]] const char ${name}[], ${name}_end[];\n")
    string(APPEND list "    {\"${path}\", {+${name}, +${name}_end}},\n")
  endforeach()
  set(source ${CMAKE_CURRENT_BINARY_DIR}/embedded_files.cc)
  file(CONFIGURE OUTPUT ${source} @ONLY CONTENT [[
#include "client/web/assets.h"
@data@
std::vector<flotilla::web::EmbeddedFile> flotilla::web::EmbeddedFiles() {
  return {
@list@  };
}
]])
  set_source_files_properties(${source} PROPERTIES OBJECT_DEPENDS "${files}")
  add_library(flotilla_web_assets STATIC ${source})
  target_link_libraries(flotilla_web_assets PRIVATE flotilla::base)
  # A compiler cache does not see the included files.
  set_target_properties(flotilla_web_assets PROPERTIES CXX_COMPILER_LAUNCHER "")
  if(targets)
    add_dependencies(flotilla_web_assets ${targets})
  endif()
endfunction()

flotilla_library(web DEPS flotilla::client flotilla::http flotilla::jwt absl::time flotilla_web_assets nlohmann_json::nlohmann_json)

file(GLOB_RECURSE assets CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/assets assets/*)
list(FILTER assets INCLUDE REGEX "\\.(html|css|js|mjs|json|svg|png|ico|txt|wasm)$")
list(FILTER assets EXCLUDE REGEX "(^|/)(\\.|[jt]sconfig\\.json$|package\\.json$)")
foreach(asset IN LISTS assets)
  flotilla_web_asset(${asset} ${CMAKE_CURRENT_SOURCE_DIR}/assets/${asset})
endforeach()

foreach(folder data sql cluster playground)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
flotilla_embed_web_assets()

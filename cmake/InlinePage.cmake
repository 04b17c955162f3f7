# Writes a page with its style sheets, scripts and WebAssembly module as one file: a page that is opened from disk
# cannot fetch.
#
#   cmake -DPAGE=index.html -DMODULE=core.wasm -DOUTPUT=page.html -P InlinePage.cmake
cmake_minimum_required(VERSION 3.25)
cmake_path(GET PAGE PARENT_PATH folder)
file(READ ${PAGE} html)

# Replaces each match of `pattern`, whose group is a path, with an element `tag` that contains the file.
function(inline pattern tag)
  while(html MATCHES "${pattern}")
    file(READ ${folder}/${CMAKE_MATCH_1} content)
    string(REPLACE "${CMAKE_MATCH_0}" "<${tag}>\n${content}</${tag}>" html "${html}")
  endwhile()
  set(html "${html}" PARENT_SCOPE)
endfunction()
inline([[<link rel="stylesheet" href="([^"]+)">]] style)
inline([[<script src="([^"]+)"></script>]] script)

execute_process(COMMAND base64 INPUT_FILE ${MODULE} OUTPUT_VARIABLE module COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "</main>" "</main>\n<script id=\"module\" type=\"text/plain\">\n${module}</script>" html "${html}")
set(policy "default-src 'none'; script-src 'unsafe-inline' 'wasm-unsafe-eval'; style-src 'unsafe-inline'; img-src data:")
string(REPLACE "<title>" "<meta http-equiv=\"Content-Security-Policy\" content=\"${policy}\">\n<title>" html "${html}")
file(WRITE ${OUTPUT} "${html}")

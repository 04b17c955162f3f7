# Only tests/analyze/run builds it, after it has installed clang's headers.
add_library(skip_system_headers MODULE EXCLUDE_FROM_ALL skip_system_headers.cc)
target_include_directories(skip_system_headers SYSTEM PRIVATE /usr/lib/llvm-14/include)
# The headers of LLVM 14 use constructs that C++20 deprecates.
set_target_properties(skip_system_headers PROPERTIES CXX_STANDARD 17 DISABLE_PRECOMPILE_HEADERS ON
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_link_libraries(skip_system_headers PRIVATE flotilla_warnings)

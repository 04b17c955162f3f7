# The public headers against real servers, as an application has them.
flotilla_test(client_application_test DEPS flotilla::feed flotilla::query LABELS slow processes tsan asan)
flotilla_uses_coroutines(client_application_test)
target_compile_definitions(client_application_test PRIVATE FLOTILLA_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_dependencies(client_application_test flotilla-pd flotilla-store)

flotilla_test(client_test DEPS flotilla_client_fakes LABELS tsan)
flotilla_uses_coroutines(client_test)
add_subdirectory(txn)

add_library(flotilla_client_txn_fakes STATIC txn_world.cc)
target_link_libraries(flotilla_client_txn_fakes PUBLIC flotilla_client_fakes flotilla::store_txn flotilla::memory
  PRIVATE flotilla_warnings)

flotilla_test(client_txn_test DEPS flotilla_client_txn_fakes LABELS asan tsan)

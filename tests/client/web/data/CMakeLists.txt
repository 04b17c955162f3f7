flotilla_test(client_web_data_test DEPS flotilla_web_test_server flotilla::web_data flotilla::web_sql
  flotilla_client_txn_fakes LABELS asan tsan)

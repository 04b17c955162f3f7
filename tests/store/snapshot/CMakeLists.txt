flotilla_test(store_snapshot_test DEPS flotilla::store_snapshot flotilla::store_snapshot_grpc flotilla::memory LABELS tsan
  APART rocks_snapshot_test.cc)

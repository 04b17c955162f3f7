foreach(folder id tso cluster schedule keyspace gc meta founding recovery api etcd service http sim scale)
  add_subdirectory(${folder})
endforeach()
flotilla_test(pd_core_test DEPS flotilla::pd_core flotilla::pdclient flotilla::memory)
# It replicates a hundred megabytes within deadlines, which unoptimized code under a sanitizer misses.
flotilla_test_part(pd_core_test large CASES PdTest.AMemberThatWasAwayGetsTheMetadataOfALargeCluster LABELS slow asan)
flotilla_test_part(pd_core_test timing ALONE CASES PdTest.ALeaderStopsWithinTenSeconds)

file(GLOB schedule_tests CONFIGURE_DEPENDS *_test.cc checker/*_test.cc placement/*_test.cc scheduler/*_test.cc)
flotilla_test(pd_schedule_test OPTIMIZED SOURCES ${schedule_tests} DEPS flotilla::pd_schedule)
flotilla_test_part(pd_schedule_test scenarios CASES *ScenarioTest.* LABELS slow asan)

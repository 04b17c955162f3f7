if(NOT FLOTILLA_SANITIZE)
  flotilla_test(common_allocator_test DEPS flotilla_allocator flotilla::env)
endif()

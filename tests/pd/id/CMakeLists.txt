flotilla_test(pd_id_test DEPS flotilla::pd_id)

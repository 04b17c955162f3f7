flotilla_test(client_feed_test DEPS flotilla::feed)

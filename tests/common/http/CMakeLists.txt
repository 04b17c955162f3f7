# The clients of tests/common/rpc need flotilla::rpc.
flotilla_test(common_http_test DEPS flotilla::http flotilla::rpc PkgConfig::cpphttplib LABELS tsan)
# These shorten the request timeout to half a second or less, and must take their first steps within it.
flotilla_test_part(common_http_test timing ALONE CASES HttpExchangeTest.OnlyAStalledClientTimesOut
  HttpServerTest.ARequestHasOneDeadline* HttpServerTest.ResponsesThatNobodyReads*)

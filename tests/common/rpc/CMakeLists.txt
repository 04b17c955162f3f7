flotilla_test(common_rpc_test DEPS flotilla::transport flotilla_window_credit PkgConfig::cpphttplib LABELS tsan)
# These bound how long a shutdown takes, or need a healthy peer to beat a timeout that they have shortened.
flotilla_test_part(common_rpc_test timing ALONE CASES
  BatchClientTest.DrainingServerEndsAQuietStream BatchClientTest.ADrainingServerWaitsForNoClient*
  ConnectionLimitTest.WhoeverSaysNothingIsCutOff ConnectionLimitTest.ShutdownClosesTheDoor*
  PortSharingTest.OneThatSaysTooLittle* UnaryTest.ShutdownAnswersWhatComes*)

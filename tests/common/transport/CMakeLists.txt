flotilla_test(common_transport_test DEPS flotilla::transport LABELS tsan)
# These count streams, so a healthy stream must beat the stall timeout that they have shortened.
flotilla_test_part(common_transport_test timing ALONE
  CASES GrpcTransportTest.AStreamThatStandsStill* GrpcTransportTest.AStreamThatMovesIsKept)

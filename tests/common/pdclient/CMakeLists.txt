file(GLOB sources CONFIGURE_DEPENDS *.cc)
flotilla_test(common_pdclient_test SOURCES ${sources} DEPS flotilla::pdclient LABELS tsan)
# These count streams, so a healthy stream must beat the stall timeout that they have shortened.
flotilla_test_part(common_pdclient_test timing ALONE CASES GrpcPdClientTest.ATimestampStreamThat*
  GrpcPdClientTest.AHeartbeatStreamThatStandsStill* GrpcPdClientTest.TheOtherStreamOfAConnection*)

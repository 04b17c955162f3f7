flotilla_library(rpc DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics
    flotilla::errors flotilla::tls flotilla::tcp flotilla::http flotilla::proto gRPC::grpc++)

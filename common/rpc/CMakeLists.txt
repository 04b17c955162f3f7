flotilla_library(rpc DEPS flotilla::base flotilla::env flotilla::config flotilla::metrics flotilla::raft flotilla::net
    flotilla::errors flotilla::tls flotilla::proto gRPC::grpc++ PkgConfig::cpphttplib ZLIB::ZLIB)

pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
flotilla_library(transport DEPS flotilla::raft flotilla::net flotilla::rpc PkgConfig::zstd)

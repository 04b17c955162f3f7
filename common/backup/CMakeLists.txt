pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
flotilla_library(backup_format DEPS flotilla::base flotilla::proto PkgConfig::zstd)

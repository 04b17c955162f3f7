pkg_check_modules(sqlite3 REQUIRED IMPORTED_TARGET GLOBAL sqlite3)
flotilla_library(sqlite DEPS flotilla::base PkgConfig::sqlite3)

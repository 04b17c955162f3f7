pkg_check_modules(s3 REQUIRED IMPORTED_TARGET pugixml)
file(GLOB backup_sources CONFIGURE_DEPENDS *.cc s3/*.cc)
flotilla_library(backup SOURCES ${backup_sources}
  DEPS flotilla::backup_format flotilla::crypt flotilla::curl flotilla::tls flotilla::feed flotilla::sqlite flotilla::toolkit flotilla::http absl::time)
target_link_libraries(flotilla_backup PRIVATE PkgConfig::s3 OpenSSL::Crypto)
flotilla_uses_coroutines(flotilla_backup)

# TiDB's values, formats, expressions and plans, without I/O. Only store/coprocessor includes them.
# The files of value/ and expr/ need few headers and have many short names, so each is compiled apart.
file(GLOB value_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/value/*.cc)
flotilla_library(tidb_value SOURCES ${value_sources} APART ${value_sources}
  DEPS flotilla::base flotilla::env absl::time PkgConfig::gmp nlohmann_json::nlohmann_json)
file(GLOB expr_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/expr/*.cc)
flotilla_library(tidb_expr SOURCES ${expr_sources} APART ${expr_sources}
  DEPS flotilla::tidb_value re2::re2 OpenSSL::Crypto ZLIB::ZLIB)
# A fused multiplication and addition would round differently from TiDB.
set_source_files_properties(expr/elementary.cc PROPERTIES COMPILE_OPTIONS -ffp-contract=off SKIP_PRECOMPILE_HEADERS ON)
file(GLOB plan_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/codec/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/plan/*.cc)
flotilla_library(tidb_plan SOURCES ${plan_sources} DEPS flotilla::tidb_expr flotilla::errors flotilla::proto ${FLOTILLA_MURMURHASH})

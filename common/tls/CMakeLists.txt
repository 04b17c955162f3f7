flotilla_library(tls DEPS flotilla::base flotilla::env flotilla::metrics flotilla::config
  SDK_SOURCES client_hello.cc identity.cc openssl.cc)
target_link_libraries(flotilla_tls PRIVATE OpenSSL::SSL OpenSSL::Crypto)

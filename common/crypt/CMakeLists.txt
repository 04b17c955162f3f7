flotilla_library(crypt DEPS flotilla::base flotilla::env SDK_SOURCES ciphers.cc)
target_link_libraries(flotilla_crypt PRIVATE OpenSSL::Crypto)

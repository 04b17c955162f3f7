flotilla_library(web_data DEPS flotilla::web flotilla::toolkit flotilla::feed)
flotilla_web_asset(openapi.json ${CMAKE_CURRENT_SOURCE_DIR}/openapi.json)

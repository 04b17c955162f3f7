flotilla_library(json DEPS flotilla::base nlohmann_json::nlohmann_json)

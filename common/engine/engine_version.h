// Which storage engine a program contains.
#ifndef FLOTILLA_COMMON_ENGINE_ENGINE_VERSION_H_
#define FLOTILLA_COMMON_ENGINE_ENGINE_VERSION_H_

#include <string>

namespace flotilla::engine {

// Such as "RocksDB 9.10.0 (built in, 2 patches)" or "RocksDB 9.10.0 (system library)". It is read
// from the library that the process has loaded.
std::string EngineVersion();

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ENGINE_VERSION_H_

// The files from which RocksDB reads tables and blobs. They tell a read that the kernel's page
// cache serves from one that waits for the disk (read_attempt.h), which RocksDB's own files cannot.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_DISK_READS_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_DISK_READS_H_

#include <memory>

namespace rocksdb {
class Env;
}  // namespace rocksdb

namespace flotilla::engine {

// RocksDB's default environment with these files. It must outlive the databases that use it.
std::unique_ptr<rocksdb::Env> WatchDiskReads();

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_DISK_READS_H_

// The encoding of responses that TiDB prefers: column after column, as it has them in memory.
#ifndef FLOTILLA_STORE_TIDB_CODEC_CHUNK_H_
#define FLOTILLA_STORE_TIDB_CODEC_CHUNK_H_

#include <string>

#include "store/tidb/value/column.h"

namespace flotilla::store::tidb {

// A chunk is its columns, one after another. A TIMESTAMP stays in the request's zone.
void AppendChunkColumn(const Column& column, Rows rows, const Type& type, std::string& out);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_CODEC_CHUNK_H_

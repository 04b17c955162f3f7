// Compactions run at a low priority, so that they do not delay requests. But while RocksDB holds
// writes back, requests wait for them, and other busy processes would leave them almost no CPU.
// They then run at normal priority, if the process may raise it (env::SetThreadNice).
//
// Thread-safe. The engines of a process share RocksDB's threads, and therefore this state.
#ifndef FLOTILLA_COMMON_ENGINE_COMPACTION_PRIORITY_H_
#define FLOTILLA_COMMON_ENGINE_COMPACTION_PRIORITY_H_

#include <string>

namespace flotilla::engine {

// The calling thread does nothing but compactions from now on.
void AdoptCompactionThread();

// `engine` only tells the engines apart.
void NoteWriteStall(const void* engine, const std::string& family, bool is_stalled);
void ForgetWriteStalls(const void* engine);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_COMPACTION_PRIORITY_H_

// PD's member addresses, persisted in the store's data directory: for a start when all of those
// that the store's options name have been replaced.
//
//   PD   in the data directory: an address a line
//
// Thread: the event loop's, but for Read.
#ifndef FLOTILLA_STORE_PD_ADDRESS_BOOK_H_
#define FLOTILLA_STORE_PD_ADDRESS_BOOK_H_

#include <memory>
#include <string>
#include <vector>

#include "common/env/file_system.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/event_loop.h"
#include "store/file_writer.h"

namespace flotilla::store {

class PdAddressBook : public std::enable_shared_from_this<PdAddressBook> {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(10);

  // host:port of each member that was persisted last. Nothing when that cannot be read: the options
  // have addresses too.
  static std::vector<std::string> Read(const env::FileSystem& files, const std::string& dir);

  // What is pointed to must outlive the loop's callbacks.
  PdAddressBook(const env::FileSystem* files, FileWriter* writer, std::string dir,
                pdclient::PdClient* pd, rpc::EventLoop* loop)
      : files_(files), writer_(writer), dir_(std::move(dir)), pd_(pd), loop_(loop) {}

  // REQUIRES: the store is of this PD's cluster. Runs until the book is destroyed.
  void Begin();

 private:
  void Ask();
  void OnMembers(const pdpb::GetMembersResponse& members);

  const env::FileSystem* const files_;
  FileWriter* const writer_;
  const std::string dir_;
  pdclient::PdClient* const pd_;
  rpc::EventLoop* const loop_;
  std::vector<std::string> written_;  // Or given to the writer.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PD_ADDRESS_BOOK_H_

// PD's member addresses, persisted in the store's data directory: for a start when all of those
// that the store's options name have been replaced.
//
//   PD   in the data directory: an address a line
//
// Thread: its own, but for Read.
#ifndef FLOTILLA_STORE_DIRECTORY_PD_ADDRESS_BOOK_H_
#define FLOTILLA_STORE_DIRECTORY_PD_ADDRESS_BOOK_H_

#include <string>
#include <vector>

#include "common/env/file_system.h"
#include "common/pdclient/pd_client.h"
#include "store/directory/file_writer.h"
#include "store/heartbeat/pd_poller.h"

namespace flotilla::store {

class PdAddressBook final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(10);

  // host:port of each member that was persisted last. Nothing when that cannot be read: the options
  // have addresses too.
  static std::vector<std::string> Read(const env::FileSystem& files, const std::string& dir);

  // What is pointed to must outlive it. REQUIRES: the store is of this PD's cluster.
  PdAddressBook(const env::FileSystem& files, FileWriter* writer, std::string dir,
                pdclient::PdClient* pd, const env::Clock* clock)
      : PdPoller("pd-addresses", clock, kInterval),
        writer_(writer),
        dir_(std::move(dir)),
        pd_(pd),
        written_(Read(files, dir_)) {}

 private:
  void Poll() override;
  void OnMembers(const pdpb::GetMembersResponse& members);

  FileWriter* const writer_;
  const std::string dir_;
  pdclient::PdClient* const pd_;
  std::vector<std::string> written_;  // Or given to the writer.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_DIRECTORY_PD_ADDRESS_BOOK_H_

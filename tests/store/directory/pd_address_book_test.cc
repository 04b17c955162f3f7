// Where PD was last, kept for a start without anybody whom the options name.
#include "store/directory/pd_address_book.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/memory/memory_file_system.h"
#include "tests/store/fake_pd.h"

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class PdAddressBookTest : public ::testing::Test {
 protected:
  PdAddressBookTest() { EXPECT_TRUE(files_.CreateDir("data").ok()); }
  void SetMembers(const std::vector<std::string>& addresses, bool has_leader = true) {
    pd_.members.Clear();
    for (const std::string& address : addresses) {
      pd_.members.add_members()->add_client_urls("http://" + address);
    }
    if (has_leader) *pd_.members.mutable_leader() = pd_.members.members(0);
  }
  void Poll() {
    book_.RunOnce();
    clock_.Advance(PdAddressBook::kInterval);
  }
  std::vector<std::string> Written() {
    writer_.RunOnce();
    return PdAddressBook::Read(files_, "data");
  }

  env::MemoryFileSystem files_;
  FakePd pd_;
  env::ManualClock clock_;
  FileWriter writer_{&files_, &clock_};
  PdAddressBook book_{files_, &writer_, "data", &pd_, &clock_};
};

TEST_F(PdAddressBookTest, FollowsTheMembers) {
  EXPECT_THAT(Written(), IsEmpty());
  SetMembers({"b:1", "a:1"});
  Poll();
  EXPECT_THAT(Written(), ElementsAre("a:1", "b:1"));
  SetMembers({"c:1"});
  Poll();
  EXPECT_THAT(Written(), ElementsAre("c:1"));
  pd_.down = absl::UnavailableError("away");
  Poll();
  EXPECT_THAT(Written(), ElementsAre("c:1"));
}

TEST_F(PdAddressBookTest, AMemberWithoutALeaderIsNotBelieved) {
  SetMembers({"a:1"});
  Poll();
  SetMembers({"old:1"}, /*has_leader=*/false);
  Poll();
  EXPECT_THAT(Written(), ElementsAre("a:1"));
}

}  // namespace
}  // namespace flotilla::store

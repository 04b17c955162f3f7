// Where PD was last, kept for a start without anybody whom the options name.
#include "store/pd_address_book.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "tests/memory/memory_file_system.h"
#include "tests/store/fake_pd.h"

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Runs what waits, timers too, when it is told.
class StepLoop final : public rpc::EventLoop {
 public:
  void Post(Task task) override { tasks_.push_back(std::move(task)); }
  void RunAfter(env::Duration, Task task) override { tasks_.push_back(std::move(task)); }
  bool stopping() const override { return false; }
  const env::Clock& clock() const override { return clock_; }
  void CallUnary(const std::shared_ptr<rpc::Channel>&, std::string_view, const Message&,
                 std::unique_ptr<Message>, const rpc::CallOptions&, UnaryDone) override {}
  std::shared_ptr<rpc::StreamControl> OpenStream(
      const std::shared_ptr<rpc::Channel>&, std::string_view,
      std::shared_ptr<rpc::ClientStreamHandler>) override {
    return nullptr;
  }
  void Step() {
    for (Task& task : std::exchange(tasks_, {})) std::move(task)();
  }

 private:
  env::ManualClock clock_;
  std::vector<Task> tasks_;
};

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
  std::vector<std::string> Written() {
    writer_.RunOnce();
    return PdAddressBook::Read(files_, "data");
  }

  env::MemoryFileSystem files_;
  FakePd pd_;
  StepLoop loop_;
  FileWriter writer_{&files_, &loop_.clock()};
  std::shared_ptr<PdAddressBook> book_ =
      std::make_shared<PdAddressBook>(&files_, &writer_, "data", &pd_, &loop_);
};

TEST_F(PdAddressBookTest, FollowsTheMembers) {
  EXPECT_THAT(Written(), IsEmpty());
  SetMembers({"b:1", "a:1"});
  book_->Begin();
  loop_.Step();
  EXPECT_THAT(Written(), ElementsAre("a:1", "b:1"));
  SetMembers({"c:1"});
  loop_.Step();
  EXPECT_THAT(Written(), ElementsAre("c:1"));
  pd_.down = absl::UnavailableError("away");
  loop_.Step();
  EXPECT_THAT(Written(), ElementsAre("c:1"));
}

TEST_F(PdAddressBookTest, AMemberWithoutALeaderIsNotBelieved) {
  SetMembers({"a:1"});
  book_->Begin();
  loop_.Step();
  SetMembers({"old:1"}, /*has_leader=*/false);
  loop_.Step();
  EXPECT_THAT(Written(), ElementsAre("a:1"));
}

TEST_F(PdAddressBookTest, EndsWithItsOwner) {
  SetMembers({"a:1"});
  book_->Begin();
  book_.reset();
  loop_.Step();
  EXPECT_THAT(Written(), IsEmpty());
}

}  // namespace
}  // namespace flotilla::store

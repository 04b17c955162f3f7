// Locks, commit records and tagged keys of transactions. What parses is encoded and parsed again.
#include "common/base/check.h"
#include "common/base/coding.h"
#include "store/txn/records.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

namespace txn = store::txn;

class TxnRecordTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    if (const auto lock = txn::ParseLock(input, input); lock.ok()) {
      CHECK(txn::ParseLock("", txn::EncodeLock(*lock)).value() == *lock);
      kvrpcpb::LockInfo info;
      txn::FillLockInfo("k", *lock, &info);
      CHECK_EQ(info.secondaries().empty(), lock->secondaries.empty());
    }
    if (const auto record = txn::ParseRecord(input, input); record.ok()) {
      CHECK(txn::ParseRecord("", txn::EncodeRecord(*record)).value() == *record);
    }
    if (const auto parts = txn::ParseTaggedKey(input); parts.ok()) {
      CHECK(txn::TaggedKey(parts->engine_key, parts->tag, parts->timestamp) == input);
    }
    if (std::string key; txn::DecodeEngineKey(input, key).ok()) {
      CHECK(txn::EngineKeyOf(input) == EncodeMemcomparable(key));
    }
  }

  std::vector<std::string> Seeds() const override {
    const std::string key = EncodeMemcomparable("a longer key");
    return {
        txn::EncodeLock({.start_ts = 9,
                         .primary = "p",
                         .is_async = true,
                         .secondaries = "\1s\2tt",
                         .short_value = "v"}),
        txn::EncodeLock({.kind = txn::Kind::kPessimistic, .start_ts = 9, .for_update_ts = 999}),
        txn::EncodeRecord({.start_ts = 9, .commit_ts = 999, .short_value = "v", .older_ts = 5}),
        txn::EncodeRecord({.kind = txn::Kind::kLock, .start_ts = 9, .commit_ts = 10, .data_ts = 5}),
        txn::TaggedKey(key, txn::Tag::kHistory, 9),
        key};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeTxnRecordTarget() { return std::make_unique<TxnRecordTarget>(); }

}  // namespace flotilla::fuzz

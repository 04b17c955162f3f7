// An application's own RawClient, as for its tests, which omits the optional methods. Then it runs
// the example.
#include <flotilla/client/raw_client.h>

#include <iostream>
#include <map>

namespace client = flotilla::client;

int RunExample(int argc, char** argv);

class Mock final : public client::RawClient {
 public:
  void GetAsync(std::string key, client::CallOptions, Callback<Value> callback) override {
    std::move(callback)(values_.contains(key) ? Value(values_[key]) : std::nullopt);
  }
  void PutAsync(std::string key, std::string value, client::WriteOptions,
                StatusCallback callback) override {
    values_[key] = value;
    std::move(callback)(absl::OkStatus());
  }
  void DeleteAsync(std::string, client::CallOptions, StatusCallback callback) override {
    std::move(callback)(absl::UnimplementedError("delete"));
  }
  void BatchGetAsync(std::vector<std::string>, client::CallOptions,
                     Callback<Pairs> callback) override {
    std::move(callback)(Pairs());
  }
  void BatchPutAsync(Pairs, client::WriteOptions, StatusCallback callback) override {
    std::move(callback)(absl::OkStatus());
  }
  void BatchDeleteAsync(std::vector<std::string>, client::CallOptions,
                        StatusCallback callback) override {
    std::move(callback)(absl::OkStatus());
  }
  void ScanAsync(client::Range, client::ScanOptions, Callback<Pairs> callback) override {
    std::move(callback)(Pairs());
  }
  void DeleteRangeAsync(client::Range, client::CallOptions, StatusCallback callback) override {
    std::move(callback)(absl::OkStatus());
  }
  void CompareAndSwapAsync(std::string, Value, std::string, client::WriteOptions,
                           Callback<client::CasResult> callback) override {
    std::move(callback)(client::CasResult());
  }
  void GetTtlAsync(std::string, client::CallOptions,
                   Callback<std::optional<std::chrono::seconds>> callback) override {
    std::move(callback)(std::nullopt);
  }
  void ChecksumAsync(client::Range, client::CallOptions,
                     Callback<client::Checksum> callback) override {
    std::move(callback)(client::Checksum());
  }
  client::Checksum ChecksumOf(const client::KeyValue&) const override { return {}; }
  std::string MetricsText() const override { return ""; }

 private:
  std::map<std::string, std::string> values_;
};

int main(int argc, char** argv) {
  Mock mock;
  const absl::Status put = mock.Put("k", "v");
  const absl::StatusOr<client::RawClient::Value> value = mock.Get("k");
  if (!put.ok() || !value.ok() || *value != "v" || !absl::IsUnimplemented(mock.Delete("k"))) {
    std::cerr << "the mock does not answer\n";
    return 1;
  }
  return RunExample(argc, argv);
}

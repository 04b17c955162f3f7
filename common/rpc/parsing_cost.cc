#include "common/rpc/parsing_cost.h"

#include <google/protobuf/wire_format_lite.h>

#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"

namespace flotilla::rpc {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

// Lists grow by doubling, so an element counts twice.
constexpr size_t kElementBytes = 16;
constexpr size_t kStringBytes = 32 + kElementBytes;
constexpr size_t kUnknownFieldBytes = 2 * kElementBytes + kStringBytes;
// No parser of ours goes deeper.
constexpr size_t kMaxDepth = 10'000;

size_t ObjectBytes(const Descriptor& type) {
  constexpr size_t kHeaderBytes = 32;
  constexpr size_t kFieldBytes = 12;
  auto fields = static_cast<size_t>(type.field_count());
  // The fields of a oneof share their place.
  for (int i = 0; i < type.real_oneof_decl_count(); ++i) {
    fields -= static_cast<size_t>(type.oneof_decl(i)->field_count()) - 1;
  }
  return kHeaderBytes + kFieldBytes * fields + kElementBytes;
}

// Walks a message without recursion: the input chooses the depth.
class CostCounter {
 public:
  CostCounter(CodedInputStream& input, const Descriptor& type) : input_(input), type_(&type) {}

  // Counts one field. False: there is none left, or the input is malformed.
  bool Next() {
    const uint32_t tag = input_.ReadTag();
    if (tag == 0) return Leave();
    const FieldDescriptor* const field =
        type_ == nullptr ? nullptr
                         : type_->FindFieldByNumber(WireFormatLite::GetTagFieldNumber(tag));
    switch (WireFormatLite::GetTagWireType(tag)) {
      case WireFormatLite::WIRETYPE_LENGTH_DELIMITED:
        return CountBytes(field);
      case WireFormatLite::WIRETYPE_START_GROUP:
        bytes_ += kUnknownFieldBytes;
        return Enter(nullptr, kNoLimit);
      case WireFormatLite::WIRETYPE_END_GROUP:
        return Leave();
      default:
        // The parser keeps a number that does not fit its field as an unknown field.
        bytes_ +=
            field != nullptr && IsNumber(*field) && !field->is_repeated() ? 0 : 2 * kElementBytes;
        return WireFormatLite::SkipField(&input_, tag);
    }
  }
  size_t bytes() const { return bytes_; }

 private:
  static constexpr int kNoLimit = -1;
  struct Outer {
    const Descriptor* type;
    CodedInputStream::Limit limit;
  };

  static bool IsNumber(const FieldDescriptor& field) {
    return field.cpp_type() < FieldDescriptor::CPPTYPE_ENUM;
  }

  bool CountBytes(const FieldDescriptor* field) {
    int size = 0;
    if (!input_.ReadVarintSizeAsInt(&size)) return false;
    if (field != nullptr && field->message_type() != nullptr) {
      bytes_ += ObjectBytes(*field->message_type());
      return Enter(field->message_type(), input_.PushLimit(size));
    }
    if (field != nullptr && field->is_packable()) {
      bytes_ += kElementBytes * static_cast<size_t>(size);
    } else {
      bytes_ += field == nullptr ? kUnknownFieldBytes : kStringBytes;
    }
    return input_.Skip(size);
  }

  bool Enter(const Descriptor* type, CodedInputStream::Limit limit) {
    outer_.push_back({type_, limit});
    type_ = type;
    return outer_.size() < kMaxDepth;
  }

  bool Leave() {
    if (outer_.empty()) return false;
    if (outer_.back().limit != kNoLimit) input_.PopLimit(outer_.back().limit);
    type_ = outer_.back().type;
    outer_.pop_back();
    return true;
  }

  CodedInputStream& input_;
  // Null within an unknown group.
  const Descriptor* type_;
  std::vector<Outer> outer_;
  size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<size_t> ParsingCost(CodedInputStream& input, const Descriptor& type,
                                   size_t max_bytes) {
  CostCounter counter(input, type);
  while (counter.Next()) {
    if (counter.bytes() <= max_bytes) continue;
    return absl::ResourceExhaustedError(absl::StrCat(
        "the ", type.name(), " has too many parts: unpacked, they would take more than ",
        max_bytes >> 20, " MiB; send fewer at a time"));
  }
  return counter.bytes();
}

absl::StatusOr<size_t> ParsingCost(std::string_view message, const Descriptor& type,
                                   size_t max_bytes) {
  if (message.size() <= kAlwaysParsedBytes) [[likely]]
    return size_t{0};
  CodedInputStream input(reinterpret_cast<const uint8_t*>(message.data()),
                         static_cast<int>(message.size()));
  return ParsingCost(input, type, max_bytes);
}

}  // namespace flotilla::rpc

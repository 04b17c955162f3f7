#include "store/tidb/plan/messages.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/unknown_field_set.h>

#include "absl/strings/str_cat.h"
#include "common/errors/errors.h"
#include "tidb/release8.pb.h"

namespace flotilla::store::tidb {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::UnknownField;

// The store has not reserved memory for parsing them.
constexpr size_t kMaxAddedBytes = 64 << 10;

bool IsUnused(const UnknownField& field) {
  switch (field.type()) {
    case UnknownField::TYPE_VARINT:
      return field.varint() == 0;
    case UnknownField::TYPE_FIXED32:
      return field.fixed32() == 0;
    case UnknownField::TYPE_FIXED64:
      return field.fixed64() == 0;
    case UnknownField::TYPE_LENGTH_DELIMITED:
      return field.length_delimited().empty();
    default:
      return false;
  }
}

bool IsAddition(const google::protobuf::Descriptor& type, const UnknownField& field) {
  const auto* const added = tipb8::Expr::descriptor()->file()->FindMessageTypeByName(type.name());
  const FieldDescriptor* const known =
      added == nullptr ? nullptr : added->FindFieldByNumber(field.number());
  if (known == nullptr) return false;
  return field.type() == (known->message_type() == nullptr ? UnknownField::TYPE_VARINT
                                                           : UnknownField::TYPE_LENGTH_DELIMITED);
}

}  // namespace

absl::Status NotSupported(const std::string& what) {
  return errors::kUnsupported.Status(what, " is not supported");
}

absl::Status ParseMessage(std::string_view bytes, google::protobuf::Message& message) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kMaxDepth);
  if (message.ParseFromCodedStream(&input) && input.ConsumedEntireMessage())
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the request is no valid ", message.GetTypeName(),
                                                 ", or is nested deeper than the limit of ",
                                                 kMaxDepth));
}

absl::Status CheckKnownValue(const google::protobuf::Message& message, int field,
                             const std::string& what) {
  const auto& unknown = message.GetReflection()->GetUnknownFields(message);
  for (int i = 0; i < unknown.field_count(); ++i) {
    const google::protobuf::UnknownField& found = unknown.field(i);
    if (found.number() == field && found.type() == google::protobuf::UnknownField::TYPE_VARINT) {
      return NotSupported(absl::StrCat(what, " ", found.varint()));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckKnownFields(const google::protobuf::Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  const google::protobuf::Reflection& access = *message.GetReflection();
  const auto& unknown = access.GetUnknownFields(message);
  for (int i = 0; i < unknown.field_count(); ++i) {
    const UnknownField& field = unknown.field(i);
    if (IsUnused(field) || IsAddition(type, field)) continue;
    const FieldDescriptor* const named = type.FindFieldByNumber(field.number());
    return NotSupported(named == nullptr
                            ? absl::StrCat("field ", field.number(), " of tipb.", type.name())
                            : absl::StrCat("this value of ", named->full_name()));
  }
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* const field = type.field(i);
    // A projection's child repeats the executors before it, in a form that only TiFlash reads.
    if (field->message_type() == nullptr || field->full_name() == "tipb.Projection.child") continue;
    if (field->is_repeated()) {
      for (int j = 0, size = access.FieldSize(message, field); j < size; ++j) {
        RETURN_IF_ERROR(CheckKnownFields(access.GetRepeatedMessage(message, field, j)));
      }
    } else if (access.HasField(message, field)) {
      RETURN_IF_ERROR(CheckKnownFields(access.GetMessage(message, field)));
    }
  }
  return absl::OkStatus();
}

absl::Status ParseUnknownFields(const google::protobuf::Message& message,
                                google::protobuf::Message& additions) {
  std::string bytes;
  message.GetReflection()->GetUnknownFields(message).SerializeToString(&bytes);
  if (bytes.size() <= kMaxAddedBytes) return ParseMessage(bytes, additions);
  return NotSupported(absl::StrCat("a ", message.GetTypeName(), " with over ", kMaxAddedBytes,
                                   " bytes in fields that TiDB 7.5 lacks"));
}

}  // namespace flotilla::store::tidb

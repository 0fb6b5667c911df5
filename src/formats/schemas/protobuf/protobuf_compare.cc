// Protobuf's rules for updating a message type (protobuf.dev/programming-guides/proto3/#updating). Messages are
// matched by name and fields by number, so a field may be renamed, added or removed.
#include "schemas/protobuf/protobuf_schema.h"

#include <algorithm>
#include <map>
#include <set>

namespace weir::schemas {
namespace {

// Kinds that read each other's encoding share one.
ProtobufKind family_of(ProtobufKind kind) {
    using enum ProtobufKind;
    if (kind == int64 || kind == uint32 || kind == uint64 || kind == boolean || kind == enumeration) return int32;
    if (kind == sint64) return sint32;
    if (kind == sfixed32) return fixed32;
    if (kind == sfixed64) return fixed64;
    return kind == bytes ? string : kind;
}

const ProtobufField* field_numbered(const ProtobufMessage& message, std::uint32_t number) {
    const auto at = std::ranges::lower_bound(message.fields, number, {}, &ProtobufField::number);
    return at != message.fields.end() && at->number == number ? &*at : nullptr;
}

std::string place_of(const ProtobufMessage& message, const ProtobufField& field) {
    return concat(message.name, ".", field.name, " = ", field.number);
}

// Of a map, also the types of its keys and values.
bool is_same_encoding(const ProtobufSchema& reader, const ProtobufField& read, const ProtobufSchema& writer,
                      const ProtobufField& written) {
    if (family_of(read.kind) != family_of(written.kind)) return false;
    if (read.kind != ProtobufKind::message) return true;
    if (!read.is_map || !written.is_map) return read.type_name == written.type_name;
    return std::ranges::equal(reader.messages[read.type].fields, writer.messages[written.type].fields,
                              [&](const ProtobufField& a, const ProtobufField& b) {
                                  return !a.is_map && is_same_encoding(reader, a, writer, b);
                              });
}

void compare_messages(const ProtobufSchema& reader, const ProtobufMessage& read, const ProtobufSchema& writer,
                      const ProtobufMessage& written, Findings& findings) {
    // For each of the reader's oneofs: where its first field stands in the writer's message.
    std::map<std::string_view, std::string_view> origins;
    for (const ProtobufField& field : read.fields) {
        const ProtobufField* other = field_numbered(written, field.number);
        const std::string place = place_of(read, field);
        if (field.is_required && (other == nullptr || !other->is_required))
            findings.add(place, "REQUIRED_FIELD_ADDED", "the reader requires this field, and the writer does not");
        if (other == nullptr) continue;
        if (!is_same_encoding(reader, field, writer, *other))
            findings.add(place, "FIELD_TYPE_CHANGED",
                         concat("the writer's ", other->type_name, " cannot be read as ", field.type_name,
                                "; use a new field number"));
        const bool has_length = field.kind == ProtobufKind::message || family_of(field.kind) == ProtobufKind::string;
        if (other->is_repeated && !field.is_repeated && !has_length)
            findings.add(place, "FIELD_LABEL_CHANGED", "the writer repeats this field, and the reader does not");
        if (field.oneof.empty()) continue;
        const auto [origin, is_first] = origins.emplace(field.oneof, other->oneof);
        if (!is_first && (other->oneof.empty() || origin->second != other->oneof))
            findings.add(place, "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                         "the writer can set several fields of the reader's oneof " + field.oneof);
    }
    for (const ProtobufField& field : written.fields) {
        if (!field.oneof.empty() && origins.contains(field.oneof) && field_numbered(read, field.number) == nullptr)
            findings.add(place_of(written, field), "ONEOF_FIELD_REMOVED",
                         "the reader's oneof " + field.oneof + " lacks this field");
    }
}

}  // namespace

void compare(const ProtobufSchema& reader, const ProtobufSchema& writer, Findings& findings) {
    if (reader.package != writer.package)
        return findings.add(
            "package", "PACKAGE_CHANGED",
            concat("it is '", writer.package, "' for the writer and '", reader.package, "' for the reader"));
    std::map<std::string_view, const ProtobufMessage*> named;
    for (const ProtobufMessage& message : reader.messages)
        named.emplace(message.name, &message);
    const std::set<std::size_t> top(writer.top.begin(), writer.top.end());
    for (std::size_t index = 0; index < writer.messages.size(); ++index) {
        const ProtobufMessage& written = writer.messages[index];
        if (written.is_map_entry) continue;
        if (const auto read = named.find(written.name); read != named.end())
            compare_messages(reader, *read->second, writer, written, findings);
        else if (top.contains(index))
            findings.add(written.name, "MESSAGE_REMOVED", "the reader lacks this message");
    }
}

}  // namespace weir::schemas

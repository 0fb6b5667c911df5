// A Protobuf message to JSON. Its fields may come in any order and several times, so those of one message are first
// collected and sorted. The last scalar wins, messages are merged, and unknown fields are skipped.
#include "base/protobuf.h"
#include "base/varint.h"
#include "schemas/protobuf/protobuf_schema.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <tuple>

namespace weir::schemas {
namespace {

protobuf::Type wire_type(ProtobufKind kind) {
    using enum ProtobufKind;
    if (kind == float64 || kind == fixed64 || kind == sfixed64) return protobuf::Type::fixed64;
    if (kind == float32 || kind == fixed32 || kind == sfixed32) return protobuf::Type::fixed32;
    return kind == string || kind == bytes || kind == message ? protobuf::Type::bytes : protobuf::Type::varint;
}

constexpr std::size_t occurrences_max = 1'000'000;  // of the open messages: 40 MB

struct Occurrence {
    std::uint32_t field = 0;  // into ProtobufMessage::fields
    std::uint32_t order = 0;  // on the wire
    protobuf::Field wire;
};

class ProtobufReader {
  public:
    ProtobufReader(const ProtobufSchema& schema, std::vector<Occurrence>& stack, JsonOutput& out)
        : schema_(schema), stack_(stack), out_(out) {}

    bool read(std::string_view body) {
        protobuf::Reader in(body);
        const std::uint64_t count = in.varint() / 2;
        const std::vector<std::size_t>* choices = &schema_.top;
        std::size_t type = 0;
        for (std::uint64_t i = 0; i < std::max<std::uint64_t>(count, 1); ++i) {
            const auto index = static_cast<std::size_t>(count == 0 ? 0 : from_zigzag(in.varint()));
            if (!in.ok() || index >= choices->size())
                return out_.fault.set("the message index names no message of the schema");
            type = (*choices)[index];
            choices = &schema_.messages[type].nested;
        }
        steps_left_ = 100'000 + 256 * body.size();
        stack_.assign(1, {0, 0, {.bytes = in.rest()}});
        return message(schema_.messages[type], {0, 1}, 0);
    }

  private:
    struct Run {  // of stack_
        std::size_t first = 0, last = 0;
        bool empty() const { return first == last; }
    };

    // Pushes the fields of the messages in `pieces`, sorted.
    bool collect(const ProtobufMessage& type, Run pieces) {
        const std::size_t base = stack_.size();
        for (std::size_t piece = pieces.first; piece < pieces.last; ++piece) {
            protobuf::Reader in(stack_[piece].wire.bytes);
            for (protobuf::Field wire; in.next(wire);) {
                const auto field = std::ranges::lower_bound(type.fields, wire.number, {}, &ProtobufField::number);
                if (field == type.fields.end() || field->number != wire.number) continue;
                if (wire.type != wire_type(field->kind) &&
                    !(field->is_repeated && wire.type == protobuf::Type::bytes) &&
                    !(field->is_unknown && wire.type == protobuf::Type::varint))
                    return out_.fault.set("the value is not encoded as " + field->type_name) ||
                           out_.fault.in_member(field->name);
                if (stack_.size() == occurrences_max)
                    return out_.fault.set("the message has more than a million values", Errc::too_large);
                stack_.push_back({static_cast<std::uint32_t>(field - type.fields.begin()),
                                  static_cast<std::uint32_t>(stack_.size()), wire});
            }
            if (!in.ok()) return out_.fault.set("the message is cut off, or is not Protobuf");
        }
        const auto first = stack_.begin() + static_cast<std::ptrdiff_t>(base);
        const auto key = [](const Occurrence& one) { return std::tie(one.field, one.order); };
        if (!std::ranges::is_sorted(first, stack_.end(), {}, key)) std::ranges::sort(first, stack_.end(), {}, key);
        return spend(1 + type.fields.size());
    }

    // Absent fields with presence add nothing to the output, so its bound does not bound them.
    bool spend(std::size_t steps) {
        if (steps > steps_left_) return out_.fault.set("decoding takes too many steps", Errc::too_large);
        steps_left_ -= steps;
        return true;
    }

    // The occurrences of a field at the front of `rest`, which loses them.
    Run take(Run& rest, std::size_t field) const {
        const std::size_t first = rest.first;
        while (!rest.empty() && stack_[rest.first].field == field)
            ++rest.first;
        return {first, rest.first};
    }

    bool message(const ProtobufMessage& type, Run pieces, std::size_t depth) {
        const std::size_t base = stack_.size();
        if (!out_.has_room(depth) || !collect(type, pieces)) return false;
        const bool is_sound = shaped(type, {base, stack_.size()}, depth);
        stack_.resize(base);
        return is_sound;
    }

    bool shaped(const ProtobufMessage& type, Run all, std::size_t depth) {
        using Shape = ProtobufMessage::Shape;
        if (type.shape == Shape::object) {
            out_.raw('{');
            return members(type, all, depth + 1);
        }
        if (type.shape == Shape::timestamp) return timestamp(all);
        if (type.shape == Shape::duration) return duration(all);
        if (type.shape == Shape::field_mask) return field_mask(all);
        if (type.shape == Shape::value) return chosen(type, all, depth + 1);
        if (type.shape == Shape::any) return any(all, depth + 1);
        const ProtobufField& wrapped = type.fields[0];
        return wrapped.is_repeated ? repeated(wrapped, all, depth) : single(wrapped, all, depth + 1);
    }

    protobuf::Field last_of(Run run) const { return run.empty() ? protobuf::Field() : stack_[run.last - 1].wire; }

    bool timestamp(Run rest) {
        const auto seconds = static_cast<std::int64_t>(last_of(take(rest, 0)).value);
        const auto nanos = static_cast<std::int64_t>(last_of(rest).value);
        const bool is_whole_ms = nanos % 1'000'000 == 0;
        return (nanos >= 0 && nanos < 1'000'000'000 &&
                out_.time(seconds, is_whole_ms ? nanos / 1'000'000 : nanos, is_whole_ms ? 3 : 9, true)) ||
               out_.fault.set("the timestamp is out of range");
    }

    // "-1.500s"
    bool duration(Run rest) {
        const auto seconds = static_cast<std::int64_t>(last_of(take(rest, 0)).value);
        const auto nanos = static_cast<std::int32_t>(last_of(rest).value);
        constexpr std::int64_t seconds_max = 315'576'000'000, billion = 1'000'000'000;
        if (seconds > seconds_max || seconds < -seconds_max || nanos >= billion || nanos <= -billion ||
            (seconds < 0 && nanos > 0) || (seconds > 0 && nanos < 0))
            return out_.fault.set("the duration is out of range");
        std::string fraction = std::to_string(billion + std::abs(nanos)).substr(1);
        while (fraction.ends_with("000"))
            fraction.resize(fraction.size() - 3);
        return out_.string(
            concat(seconds < 0 || nanos < 0 ? "-" : "", std::abs(seconds), fraction.empty() ? "" : ".", fraction, 's'));
    }

    // "user.display_name,photo": the paths are names of fields, which stay as they are declared.
    bool field_mask(Run paths) {
        std::string text;
        for (std::size_t at = paths.first; at < paths.last; ++at)
            text.append(at == paths.first ? "" : ",").append(stack_[at].wire.bytes);
        return out_.has_room(0, text.size()) && out_.string(text);
    }

    // The field that came last on the wire; null if there is none.
    bool chosen(const ProtobufMessage& type, Run rest, std::size_t depth) {
        Run last;
        while (!rest.empty()) {
            const Run run = take(rest, stack_[rest.first].field);
            if (last.empty() || stack_[run.last - 1].order > stack_[last.last - 1].order) last = run;
        }
        return last.empty() ? out_.raw("null") : single(type.fields[stack_[last.first].field], last, depth);
    }

    // {"@type": URL} with the members of its message. A message that is no object is in "value", and so are the bytes
    // of one that the schema does not have.
    bool any(Run rest, std::size_t depth) {
        const std::string_view url = last_of(take(rest, 0)).bytes, name = url.substr(url.rfind('/') + 1);
        if (url.empty() && rest.empty()) return out_.raw("{}");
        if (!rest.empty()) rest.first = rest.last - 1;
        out_.raw(R"({"@type":)");
        if (!spend(schema_.messages.size()) || !out_.has_room(depth, url.size()) || !out_.string(url)) return false;
        const auto type = std::ranges::find(schema_.messages, name, &ProtobufMessage::name);
        if (type != schema_.messages.end() && type->shape == ProtobufMessage::Shape::object) {
            const std::size_t base = stack_.size();
            out_.raw(',');
            return collect(*type, rest) && members(*type, {base, stack_.size()}, depth);
        }
        out_.raw(R"(,"value":)");
        if (type != schema_.messages.end()) return message(*type, rest, depth) && out_.raw("}");
        const std::string_view bytes = last_of(rest).bytes;
        return out_.has_room(0, bytes.size()) && out_.base64(bytes) && out_.raw("}");
    }

    // Whether a later field of the same oneof has replaced this one.
    bool is_replaced(const ProtobufMessage& type, Run all, const Occurrence& own) const {
        for (std::size_t at = all.first; at < all.last; ++at) {
            if (stack_[at].order > own.order && type.fields[stack_[at].field].oneof == type.fields[own.field].oneof)
                return true;
        }
        return false;
    }

    // Closes the object, which is open.
    bool members(const ProtobufMessage& type, Run all, std::size_t depth) {
        Run rest = all;
        for (std::size_t index = 0; index < type.fields.size(); ++index) {
            const ProtobufField& field = type.fields[index];
            const Run run = take(rest, index);
            if (run.empty() && field.has_presence) continue;
            if (!run.empty() && !field.oneof.empty()) {
                if (!spend(all.last - all.first)) return false;
                if (is_replaced(type, all, stack_[run.last - 1])) continue;
            }
            out_.raw(field.key);
            if (!(field.is_repeated ? repeated(field, run, depth) : single(field, run, depth)))
                return out_.fault.in_member(field.name);
            out_.raw(',');
        }
        return out_.close('}');
    }

    bool single(const ProtobufField& field, Run run, std::size_t depth) {
        if (field.kind == ProtobufKind::message) return message(schema_.messages[field.type], run, depth);
        return scalar(field, last_of(run));
    }

    bool repeated(const ProtobufField& field, Run run, std::size_t depth) {
        if (!out_.has_room(depth)) return false;
        const protobuf::Type type = wire_type(field.kind);
        out_.raw(field.is_map ? '{' : '[');
        for (std::size_t at = run.first; at < run.last; ++at) {
            if (stack_[at].wire.type != type && !field.is_unknown) {
                if (!packed(field, type, stack_[at].wire.bytes)) return false;
                continue;
            }
            if (!(field.is_map ? entry(schema_.messages[field.type], at, depth + 1)
                               : single(field, {at, at + 1}, depth + 1)))
                return out_.fault.in_element(at - run.first);
            out_.raw(',');
        }
        return out_.close(field.is_map ? '}' : ']');
    }

    bool packed(const ProtobufField& field, protobuf::Type type, std::string_view bytes) {
        protobuf::Reader in(bytes);
        while (!in.at_end()) {
            const std::uint64_t value = type == protobuf::Type::varint    ? in.varint()
                                        : type == protobuf::Type::fixed64 ? in.fixed64()
                                                                          : in.fixed32();
            if (!scalar(field, {.value = value})) return false;
            out_.raw(',');
        }
        return in.ok() || out_.fault.set("the packed values are cut off");
    }

    bool entry(const ProtobufMessage& type, std::size_t at, std::size_t depth) {
        const std::size_t base = stack_.size();
        if (!collect(type, {at, at + 1})) return false;
        Run rest{base, stack_.size()};
        const bool needs_quotes = type.fields[0].kind != ProtobufKind::string;
        if (needs_quotes) out_.raw('"');
        if (!scalar(type.fields[0], last_of(take(rest, 0)))) return false;
        out_.raw(needs_quotes ? "\":" : ":");
        const bool is_sound = single(type.fields[1], rest, depth);
        stack_.resize(base);
        return is_sound;
    }

    bool scalar(const ProtobufField& field, protobuf::Field wire) {
        using enum ProtobufKind;
        if (!out_.has_room(0, wire.bytes.size())) return false;
        const bool is_unknown_enum = field.is_unknown && wire.type == protobuf::Type::varint;
        const ProtobufKind kind = is_unknown_enum ? int32 : field.kind;
        const auto low = static_cast<std::uint32_t>(wire.value);
        if (kind == string) return out_.string(wire.bytes);
        if ((kind == uint64 || kind == fixed64) && wire.value > INT64_MAX && schema_.mapping == Mapping::json_form)
            return out_.string(std::to_string(wire.value));  // as a number, SQL would round it
        if (kind == enumeration && !field.is_null) {         // a number that has no name stays a number
            const auto& names = schema_.enums[field.type];
            if (const auto name = names.find(static_cast<std::int32_t>(low)); name != names.end())
                return out_.string(name->second);
        }
        if (field.is_null) return out_.raw("null");
        if (kind == bytes) return out_.base64(wire.bytes);
        if (kind == boolean) return out_.raw(wire.value != 0 ? "true" : "false");
        if (kind == float64) return out_.real(wire.as_double());
        if (kind == float32) return out_.real(wire.as_float());
        if (kind == sint32 || kind == sint64) return out_.number(from_zigzag(kind == sint32 ? low : wire.value));
        if (kind == int64 || kind == sfixed64) return out_.number(static_cast<std::int64_t>(wire.value));
        if (kind == uint64 || kind == fixed64) return out_.number(wire.value);
        if (kind == uint32 || kind == fixed32) return out_.number(low);
        return out_.number(static_cast<std::int32_t>(low));
    }

    const ProtobufSchema& schema_;
    std::vector<Occurrence>& stack_;  // the fields of the open messages
    JsonOutput& out_;
    std::size_t steps_left_ = 0;
};

}  // namespace

Status read_protobuf(const ProtobufSchema& schema, std::string_view body, JsonOutput& out) {
    thread_local std::vector<Occurrence> kept;  // so that small records allocate nothing
    std::vector<Occurrence> own;
    return out.finish(ProtobufReader(schema, body.size() <= 64 * limits::kib ? kept : own, out).read(body));
}

}  // namespace weir::schemas

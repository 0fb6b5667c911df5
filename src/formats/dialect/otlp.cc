#include "dialect/otlp.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/protobuf.h"
#include "base/varint.h"
#include "dialect/detail/line_writer.h"
#include "dialect/detail/otlp_schema.h"

#include <array>
#include <string>
#include <utility>
#include <vector>

namespace weir::dialect {
namespace otlp {
namespace {

using protobuf::Field;
using protobuf::Reader;
using protobuf::Type;

// The fields of one message by their numbers. Senders write them in any order: the Collector writes the last first.
class Fields {
  public:
    explicit Fields(std::string_view message) {
        Reader in(message);
        Field field;
        for (const char* begin = message.data(); in.next(field); begin = in.rest().data()) {
            if (field.number == unreadable_json_field) unreadable_json = field.bytes;
            if (field.number == unreadable_reason_field) unreadable_reason = field.bytes;
            if (field.number > field_number_max) continue;
            Slot& slot = slots_[field.number];
            slot = {has(field.number) ? slot.first : begin, in.rest().data(),
                    field.type == Type::bytes ? field.bytes.size() : field.value, field.type};
            seen_ |= 1U << field.number;
        }
        ok = in.ok();
    }

    bool has(std::uint32_t number) const { return (seen_ >> number & 1) != 0; }
    // Its last value. One that was not sent is zero or empty.
    Field last(std::uint32_t number) const {
        if (!has(number)) return {};
        const Slot& slot = slots_[number];
        if (slot.type != Type::bytes) return {number, slot.type, slot.value};
        return {number, slot.type, 0, {slot.end - slot.value, slot.end}};
    }
    // The part of the message from its first value to its last. Other fields may stand between them.
    std::string_view all(std::uint32_t number) const {
        return has(number) ? std::string_view(slots_[number].first, slots_[number].end) : std::string_view();
    }

    bool ok = false;
    std::string_view unreadable_json, unreadable_reason;

  private:
    struct Slot {
        const char* first;
        const char* end;
        std::uint64_t value;  // or the size of the bytes before `end`
        Type type;
    };
    std::array<Slot, field_number_max + 1> slots_;  // only those in seen_ are set
    std::uint32_t seen_ = 0;
};

// Calls `visit` with each message in a repeated field until it returns false.
template <class Visit>
bool each_message(const Fields& fields, std::uint32_t number, Visit visit) {
    Reader in(fields.all(number));
    for (Field field; in.next(field);)
        if (field.number == number && (field.type != Type::bytes || !visit(field.bytes))) return false;
    return fields.ok;
}

// Takes this field from the front of `rest` if it is there and has fewer than 128 bytes. Most keys and values do, and
// this is quicker than a Reader.
bool take_short(std::string_view& rest, std::uint32_t number, std::string_view& bytes) {
    const char* const at = rest.data();
    const std::size_t left = rest.size();
    if (left < 2 || at[0] != static_cast<char>(tag(number, Type::bytes))) return false;
    const std::size_t size = static_cast<unsigned char>(at[1]);
    if (size >= 128 || size > left - 2) return false;
    bytes = std::string_view(at + 2, size);
    rest = std::string_view(at + 2 + size, left - 2 - size);
    return true;
}

bool split_key_value(std::string_view key_value, std::string_view& key, std::string_view& value) {
    key = value = {};
    const bool has_key = take_short(key_value, 1, key);
    if (take_short(key_value, 2, value) && !has_key) take_short(key_value, 1, key);
    if (key_value.empty()) return true;
    Reader in(key_value);
    for (Field field; in.next(field);) {
        if (field.number == 1) key = field.bytes;
        if (field.number == 2) value = field.bytes;
    }
    return in.ok();
}

// Writes messages as JSON. Its functions return false if the bytes are not what the schema says. Only the schema's own
// nesting is followed by recursion: AnyValue, which can contain itself, has a stack.
class MessageWriter {
  public:
    MessageWriter(std::size_t bytes_max, std::size_t bytes_expected) : out(bytes_max, bytes_expected) {}

    bool members(const Message& message, const Fields& fields) {
        for (const Member& member : message.members) {
            if (!fields.has(member.number) && member.presence != Presence::always) continue;
            if (!member.event_name.empty() && !write_member(member, fields)) return false;
        }
        return fields.ok;
    }

    // The KeyValues with this number, as an object.
    bool attributes(std::string_view message, std::uint32_t number) {
        levels_.assign(1, {Reader(message), number, true});
        out.put('{');
        return write_levels();
    }

    LineWriter out;

  private:
    struct Level {
        Reader in;
        std::uint32_t number;
        bool is_object;
    };

    bool write_member(const Member& member, const Fields& fields) {
        if (member.presence == Presence::repeated) {
            out.name(member.event_name);
            if (member.kind == Kind::attributes) return attributes(fields.all(member.number), member.number);
            return write_array(member, fields.all(member.number));
        }
        const Field field = fields.last(member.number);
        if (fields.has(member.number) && field.type != wire_type(member.kind)) return false;
        if (member.presence == Presence::unless_zero && field.value == 0 && field.bytes.empty()) return true;
        if (member.kind != Kind::inlined) out.name(member.event_name);
        return write_value(member, field);
    }

    bool write_array(const Member& member, std::string_view message) {
        const Type type = wire_type(member.kind);
        out.put('[');
        Reader in(message);
        for (Field field; in.next(field);) {
            if (field.number != member.number) continue;
            if (field.type == type) {
                out.comma();
                if (!write_value(member, field)) return false;
                continue;
            }
            Reader packed(field.bytes);
            while (!packed.at_end()) {
                out.comma();
                write_value(member, {.value = type == Type::varint ? packed.varint() : packed.fixed64()});
            }
            if (field.type != Type::bytes || !packed.ok()) return false;
        }
        out.put(']');
        return true;
    }

    bool write_value(const Member& member, const Field& field) {
        switch (member.kind) {
            case Kind::text:
                out.text(field.bytes);
                return true;
            case Kind::id:
                out.put('"');
                out.hex(field.bytes);
                out.put('"');
                return true;
            case Kind::boolean:
                out.raw(field.value != 0 ? "true" : "false");
                return true;
            case Kind::word:
            case Kind::count:
            case Kind::flags:
            case Kind::fixed_count:
                field.value < member.words.size() ? out.quoted(member.words[field.value]) : out.count(field.value);
                return true;
            case Kind::integer:
            case Kind::fixed_integer:
                out.integer(static_cast<std::int64_t>(field.value));
                return true;
            case Kind::zigzag:
                out.integer(from_zigzag(field.value));
                return true;
            case Kind::time:
                out.time(static_cast<std::int64_t>(field.value));
                return true;
            case Kind::real:
                out.real(field.as_double());
                return true;
            case Kind::object:
                out.put('{');
                if (!members(*member.message, Fields(field.bytes))) return false;
                out.put('}');
                return true;
            case Kind::inlined:
                return members(*member.message, Fields(field.bytes));
            case Kind::any:
                levels_.clear();
                return begin_any(field.bytes) && write_levels();
            case Kind::binary:  // only within AnyValue
            case Kind::attributes:
                break;
        }
        return false;
    }

    // Writes a scalar, or opens a level.
    bool begin_any(std::string_view any_value) {
        if (std::string_view rest = any_value, text; take_short(rest, 1, text) && rest.empty()) {
            out.text(text);
            return true;
        }
        Reader in(any_value);
        Field value;
        for (Field field; in.next(field);)
            if (field.number <= 7) value = field;
        switch (value.tag()) {
            case 0:
                out.raw("null");
                break;
            case tag(1, Type::bytes):
                out.text(value.bytes);
                break;
            case tag(2, Type::varint):
                out.raw(value.value != 0 ? "true" : "false");
                break;
            case tag(3, Type::varint):
                out.integer(static_cast<std::int64_t>(value.value));
                break;
            case tag(4, Type::fixed64):
                out.real(value.as_double());
                break;
            case tag(5, Type::bytes):
            case tag(6, Type::bytes):
                out.put(value.number == 6 ? '{' : '[');
                levels_.push_back({Reader(value.bytes), 1, value.number == 6});
                break;
            case tag(7, Type::bytes):
                base64_.clear();
                append_base64(base64_, value.bytes);
                out.quoted(base64_);
                break;
            default:
                return false;
        }
        return in.ok() && levels_.size() <= limits::json_depth_max;
    }

    bool write_levels() {
        for (Field field; !levels_.empty();) {
            Level& level = levels_.back();
            if (!level.in.next(field)) {
                if (!level.in.ok()) return false;
                out.put(level.is_object ? '}' : ']');
                levels_.pop_back();
                continue;
            }
            if (field.number != level.number) continue;
            if (field.type != Type::bytes) return false;
            out.comma();
            std::string_view key, value = field.bytes;
            if (level.is_object) {
                if (!split_key_value(field.bytes, key, value)) return false;
                out.text(key);
                out.put(':');
            }
            if (!begin_any(value)) return false;
        }
        return true;
    }

    std::vector<Level> levels_;
    std::string base64_;
};

// Walks from the request down to its records. What records share is written once, and copied to the end of each event.
class RequestReader {
  public:
    RequestReader(Signal signal, std::size_t bytes_max, std::size_t bytes_expected)
        : signal_(signal),
          events_(bytes_max, bytes_expected),
          resource_(bytes_max, 0),
          scope_(bytes_max, 0),
          metric_(bytes_max, 0),
          bytes_max_(bytes_max) {}

    // Errors: invalid_argument (something around the records cannot be read), too_large.
    Result<record::Translated> read(std::string_view request) && {
        const Message& schema = *request_of(signal_).members[0].message;
        const bool is_read =
            each_message(Fields(request), 1, [&](std::string_view one) { return read_resource(schema, Fields(one)); });
        if (resource_.out.is_full() || scope_.out.is_full() || metric_.out.is_full())
            return too_large_as_json(bytes_max_);
        if (is_read || events_.out.is_full()) return std::move(events_.out).finish();
        return Error{Errc::invalid_argument, "invalid OTLP: the body is no protobuf request for this signal"};
    }

  private:
    bool read_resource(const Message& schema, const Fields& fields) {
        const Fields resource(fields.last(1).bytes);
        resource_.out.drop_line();
        std::string_view service;
        const bool is_read = each_message(resource, 1, [&service](std::string_view attribute) {
            std::string_view key, value;
            if (!split_key_value(attribute, key, value)) return false;
            if (key == "service.name") service = Fields(value).last(1).bytes;
            return true;
        });
        if (!service.empty()) {
            resource_.out.name("key");
            resource_.out.text(service);
        }
        resource_.out.name("resource");
        return is_read && resource_.attributes(resource.all(1), 1) &&
               each_message(fields, 2,
                            [&](std::string_view one) { return read_scope(*schema.members[1].message, Fields(one)); });
    }

    bool read_scope(const Message& schema, const Fields& fields) {
        const Message& record = *schema.members[1].message;
        scope_.out.drop_line();
        return scope_.members(*schema.members[0].message, Fields(fields.last(1).bytes)) &&
               each_message(fields, 2, [&](std::string_view one) {
                   return signal_ == Signal::metrics ? read_metric(record, Fields(one)) : read_record(record, one);
               });
    }

    bool read_metric(const Message& schema, const Fields& fields) {
        for (const Member& type : schema.members) {
            if (type.kind != Kind::object || !fields.has(type.number)) continue;
            const Fields series(fields.last(type.number).bytes);
            metric_.out.drop_line();
            if (!metric_.members(schema, fields)) return false;
            metric_.out.name("type");
            metric_.out.quoted(type.json_name);
            const Message& point = *type.message->members[0].message;
            return metric_.members(*type.message, series) &&
                   each_message(series, 1, [&](std::string_view one) { return read_record(point, one); });
        }
        return fields.ok;
    }

    // False: the text is full.
    bool read_record(const Message& schema, std::string_view bytes) {
        LineWriter& out = events_.out;
        const Fields fields(bytes);
        out.put('{');
        if (!fields.unreadable_json.empty()) {
            const bool is_text = record::is_utf8(fields.unreadable_reason);
            out.refuse(fields.unreadable_json, is_text ? fields.unreadable_reason : "invalid OTLP");
        } else if (!events_.members(schema, fields)) {
            out.refuse(bytes, "invalid OTLP: the record is broken, is of another signal, or is nested too deeply");
        } else {
            if (signal_ == Signal::logs) complete_log(fields);
            if (signal_ == Signal::traces) complete_span(fields);
            for (const std::string_view shared : {metric_.out.line(), scope_.out.line(), resource_.out.line()})
                out.raw(out.line().size() == 1 && !shared.empty() ? shared.substr(1) : shared);  // no comma after {
            // A point that is sent again is the same point. Without its time, nobody can tell.
            if (signal_ == Signal::metrics && fields.last(3).value != 0) out.id_of(out.line());
            out.put('}');
            out.end_line();
        }
        return !out.is_full();
    }

    void complete_log(const Fields& fields) {
        constexpr std::array<std::string_view, 6> severities{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"};
        LineWriter& out = events_.out;
        const std::uint64_t observed_ns = fields.last(11).value, severity = fields.last(2).value;
        if (fields.last(1).value == 0 && observed_ns != 0) {
            out.name("timestamp");
            out.time(static_cast<std::int64_t>(observed_ns));
        }
        if (severity < 1 || severity > 4 * severities.size()) return;
        // Each library has its own texts, such as error and SEVERE, so a query needs the name of the number.
        out.name("level");
        out.quoted(severities[(severity - 1) / 4]);
        if (!fields.last(3).bytes.empty()) return;
        out.name("event_type");
        out.quoted(severities[(severity - 1) / 4]);
    }

    void complete_span(const Fields& fields) {
        LineWriter& out = events_.out;
        const std::uint64_t start_ns = fields.last(7).value, end_ns = fields.last(8).value;
        if (start_ns != 0 && end_ns >= start_ns) {
            out.name("duration_ms");
            out.real(static_cast<double>(end_ns - start_ns) / 1e6);
        }
        if (fields.last(2).bytes.empty()) return;
        out.name("event_id");
        out.put('"');
        out.hex(fields.last(1).bytes);
        out.put('-');
        out.hex(fields.last(2).bytes);
        out.put('"');
    }

    const Signal signal_;
    MessageWriter events_, resource_, scope_, metric_;
    const std::size_t bytes_max_;
};

Result<record::Translated> read_request(std::string_view body, Signal signal, OtlpEncoding encoding,
                                        std::size_t bytes_max) {
    std::string transcoded;
    if (encoding == OtlpEncoding::json) body = transcoded = TRY(protobuf_of_json(body, request_of(signal)));
    // All of this is zeroed first. A log record is mostly text, so it grows less than spans and points do.
    const std::size_t bytes_expected = (signal == Signal::logs ? 2U : 3U) * body.size() + 256;
    return RequestReader(signal, bytes_max, bytes_expected).read(body);
}

}  // namespace
}  // namespace otlp

Result<record::Translated> read_otlp(std::string_view body, Signal signal, OtlpEncoding encoding,
                                     std::size_t bytes_max) {
    Result<record::Translated> events = otlp::read_request(body, signal, encoding, bytes_max);
    if (events || events.error().code == Errc::too_large) return events;
    return LineWriter(bytes_max, 0).refuse_all(body, events.error().detail);
}

}  // namespace weir::dialect

// OTLP/JSON to OTLP/protobuf, so that one reader makes the events of both.
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/varint.h"
#include "dialect/detail/line_writer.h"
#include "dialect/detail/otlp_schema.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace weir::dialect::otlp {
namespace {

// Also by the name that the field has in protobuf: time_unix_nano for timeUnixNano.
const Member* member_named(const Message& message, std::string_view name) {
    auto found = std::ranges::find(message.members, name, &Member::json_name);
    if (found == message.members.end() && name.find('_') != name.npos) {
        std::string camel;
        for (std::size_t at = 0; at < name.size(); ++at)
            camel += name[at] == '_' && at + 1 < name.size() ? static_cast<char>(name[++at] & ~0x20) : name[at];
        found = std::ranges::find(message.members, std::string_view(camel), &Member::json_name);
    }
    return found == message.members.end() ? nullptr : &*found;
}

bool bytes_of_hex(std::string_view hex, std::string& out) {
    out.resize(hex.size() / 2);
    for (std::size_t at = 0; at < out.size(); ++at) {
        const int high = hex_value(hex[2 * at]), low = hex_value(hex[2 * at + 1]);
        if (high < 0 || low < 0) return false;
        out[at] = static_cast<char>(high << 4 | low);
    }
    return hex.size() % 2 == 0;
}

// As protobuf has it. JSON may have it in quotes.
std::optional<std::uint64_t> wire_number(Kind kind, std::string_view token) {
    if (kind == Kind::boolean) {
        if (token == "true" || token == "false") return token == "true" ? 1 : 0;
    } else if (kind == Kind::real) {
        if (const auto value = number_from<double>(token)) return std::bit_cast<std::uint64_t>(*value);
    } else if (kind == Kind::integer || kind == Kind::fixed_integer || kind == Kind::zigzag) {
        if (const auto value = number_from<std::int64_t>(token))
            return kind == Kind::zigzag ? to_zigzag(*value) : static_cast<std::uint64_t>(*value);
    } else if (kind == Kind::flags) {
        return number_from<std::uint32_t>(token);
    } else {
        return number_from<std::uint64_t>(token);
    }
    return std::nullopt;
}

class Transcoder {
  public:
    explicit Transcoder(std::string_view json) : in_(json) { bytes_.reserve(json.size() / 2); }

    Result<std::string> run(const Message& request) && {
        if (in_.at_end()) return std::string();
        if (!in_.take('{')) return fault();
        const bool is_empty = in_.peek() == '}';
        frames_.push_back({.message = &request});
        while (!frames_.empty()) {
            if (bytes_.size() > limits::body_bytes_max) return too_large_as_json(limits::body_bytes_max);
            if (!step()) TRY(give_up_record());
        }
        if (!in_.at_end()) return fault();
        // Ignoring all of its members would drop a body that is meant for another route.
        if (!is_empty && last_ == nullptr)
            return make_error(Errc::invalid_argument, "invalid OTLP/JSON: the body has no member ",
                              request.members[0].json_name);
        return std::move(bytes_);
    }

  private:
    // An object, or the array of a repeated member.
    struct Frame {
        const Message* message = nullptr;
        const Member* repeated = nullptr;
        std::size_t json_begin = 0, opened = 0;
        bool is_first = true;
    };

    Error fault() const {
        const std::string where = last_ != nullptr ? concat(", at or after ", last_->json_name) : "";
        return {Errc::invalid_argument, concat("invalid OTLP/JSON near byte ", in_.position(), where)};
    }

    // Reads one member, one element or one closing bracket.
    bool step() {
        Frame& frame = frames_.back();
        if (in_.take(frame.repeated != nullptr ? ']' : '}')) {
            if (frame.opened != 0) out_.close(frame.opened);
            frames_.pop_back();
            return true;
        }
        if (!std::exchange(frame.is_first, false) && !in_.take(',')) return false;
        if (frame.repeated != nullptr) return read_value(*frame.repeated);
        const auto name = in_.name();
        if (!name) return false;
        const Member* const member = member_named(*frame.message, *name);
        if (member == nullptr) return !in_.skip().empty();
        last_ = member;
        if (in_.peek() == 'n') return in_.skip() == "null";
        if (member->presence != Presence::repeated) return read_value(*member);
        frames_.push_back({.repeated = member});
        return in_.take('[');
    }

    bool read_value(const Member& member) {
        if (member.message != nullptr) {
            if (frames_.size() > 2 * limits::json_depth_max || !in_.take('{')) return false;
            frames_.push_back(
                {.message = member.message, .json_begin = in_.position() - 1, .opened = out_.open(member.number)});
            return true;
        }
        const protobuf::Type type = wire_type(member.kind);
        const auto token = type == protobuf::Type::bytes ? in_.text() : in_.scalar();
        if (!token) return false;
        if (member.kind == Kind::text) {
            out_.bytes(member.number, *token);
        } else if (member.kind == Kind::id) {
            if (!bytes_of_hex(*token, id_)) return false;
            out_.bytes(member.number, id_);
        } else if (member.kind == Kind::binary) {
            const auto binary = bytes_of_base64(*token);
            if (!binary) return false;
            out_.bytes(member.number, *binary);
        } else {
            const auto number = wire_number(member.kind, *token);
            if (!number) return false;
            if (type == protobuf::Type::varint) out_.varint(member.number, *number);
            if (type == protobuf::Type::fixed64) out_.fixed64(member.number, *number);
            if (type == protobuf::Type::fixed32) out_.fixed32(member.number, static_cast<std::uint32_t>(*number));
        }
        return true;
    }

    Status give_up_record() {
        Error error = fault();
        const auto record =
            std::ranges::find_if(frames_, [](const Frame& f) { return f.message != nullptr && f.message->is_record; });
        if (record == frames_.end()) return error;
        in_.seek(record->json_begin);
        const std::string_view json = in_.skip();
        if (json.empty()) return error;
        bytes_.resize(record->opened);
        out_.bytes(unreadable_json_field, json);
        out_.bytes(unreadable_reason_field, error.detail);
        out_.close(record->opened);
        frames_.erase(record, frames_.end());
        return {};
    }

    JsonCursor in_;
    std::string bytes_, id_;
    protobuf::Writer out_{bytes_};
    std::vector<Frame> frames_;
    const Member* last_ = nullptr;
};

}  // namespace

Result<std::string> protobuf_of_json(std::string_view json, const Message& request) {
    return Transcoder(json).run(request);
}

}  // namespace weir::dialect::otlp

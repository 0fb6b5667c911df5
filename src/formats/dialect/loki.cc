// The messages, from Loki's pkg/push/push.proto:
//
//   PushRequest  1: streams...
//   Stream       1: labels, as the text {app="shop", level="info"}  2: entries...
//   Entry        1: {1: seconds  2: nanoseconds}  2: line  3: structured metadata...
#include "dialect/loki.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "base/protobuf.h"
#include "base/utf8.h"
#include "base/wire.h"
#include "dialect/detail/labels.h"
#include "dialect/detail/line_writer.h"
#include "record/identity.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::dialect {
namespace loki {
namespace {

using protobuf::Field;
using protobuf::Reader;
using protobuf::Type;

// Writes the events of both encodings: a stream's labels, and then begin(), metadata and end() for each of its lines.
class EventWriter {
  public:
    EventWriter(std::size_t bytes_max, std::size_t request_bytes, std::string_view tenant)
        : out(bytes_max, 2 * request_bytes + 256), tenant_(tenant) {}

    void clear_labels() { labels_.clear(); }
    // False: the name is empty or repeated, or there are too many.
    bool add_label(std::string_view name, std::string_view value) {
        if (name.empty() || has_label(name) || labels_.size() == labels_max) return false;
        labels_.emplace(std::ranges::lower_bound(labels_, name, {}, name_of), name, value);
        return true;
    }

    void begin(std::int64_t epoch_ns, std::string_view line) {
        out.raw(R"({"timestamp":)");
        out.time(epoch_ns);
        out.member("message", line);
        if (!tenant_.empty()) out.member("_tenant", tenant_);
        for (const auto& [name, value] : labels_)
            is_reserved(name) ? out.member("label_" + name, value) : out.member(name, value);
    }
    void add_metadata(std::string_view name, std::string_view value) {
        is_reserved(name) || has_label(name) ? out.member(concat("metadata_", name), value) : out.member(name, value);
    }
    void end() {
        const std::uint64_t hash = record::content_hash({0}, out.line());
        out.id_of(bytes_of(le64(hash)), counts_[hash]++);
        out.put('}');
        out.end_line();
    }

    LineWriter out;

  private:
    using OwnedLabel = std::pair<std::string, std::string>;

    static std::string_view name_of(const OwnedLabel& label) { return label.first; }
    bool is_reserved(std::string_view name) const {
        return name == "timestamp" || name == "message" || name == "event_id" ||
               (name == "_tenant" && !tenant_.empty());
    }
    bool has_label(std::string_view name) const { return std::ranges::binary_search(labels_, name, {}, name_of); }

    const std::string_view tenant_;
    std::vector<OwnedLabel> labels_;  // sorted, so that their order does not change an id
    // Of the whole request, because some clients begin a new stream for each line.
    std::unordered_map<std::uint64_t, std::uint32_t> counts_;
};

bool take_sign(std::string_view& rest, char sign) {
    rest = trimmed(rest);
    if (!rest.starts_with(sign)) return false;
    rest.remove_prefix(1);
    return true;
}

// What follows a backslash in a string that Go has quoted. `rest` is not empty.
bool take_escape(std::string_view& rest, std::string& text) {
    constexpr std::string_view letters = "abfnrtv\\\"'", meanings = "\a\b\f\n\r\t\v\\\"'";
    const char letter = rest[0];
    rest.remove_prefix(1);
    if (const std::size_t at = letters.find(letter); at != letters.npos) {
        text += meanings[at];
        return true;
    }
    const std::size_t digits = letter == 'x' ? 2 : letter == 'u' ? 4 : letter == 'U' ? 8 : 0;
    if (digits == 0 || digits > rest.size()) return false;
    std::uint32_t code = 0;
    const char* const end = rest.data() + digits;
    if (std::from_chars(rest.data(), end, code, 16).ptr != end || code > 0x10ffff) return false;
    letter == 'x' ? text.push_back(static_cast<char>(code)) : append_code_point(text, code);
    rest.remove_prefix(digits);
    return true;
}

// What follows an opening quote, up to the closing one.
bool take_quoted(std::string_view& rest, std::string& text) {
    text.clear();
    while (!rest.empty()) {
        const char c = rest[0];
        rest.remove_prefix(1);
        if (c == '"') return true;
        if (c != '\\')
            text += c;
        else if (rest.empty() || !take_escape(rest, text))
            return false;
    }
    return false;
}

bool take_name(std::string_view& rest, std::string& name) {
    if (take_sign(rest, '"')) return take_quoted(rest, name);
    name = rest.substr(0, rest.find_first_of("= ,\"{}"));
    rest.remove_prefix(name.size());
    return true;
}

bool read_label_text(std::string_view rest, EventWriter& events) {
    if (!take_sign(rest, '{')) return false;
    for (std::string name, value; !take_sign(rest, '}');) {
        if (!take_name(rest, name) || !take_sign(rest, '=') || !take_sign(rest, '"')) return false;
        if (!take_quoted(rest, value) || !events.add_label(name, value)) return false;
        if (!take_sign(rest, ',') && !rest.starts_with('}')) return false;
    }
    return rest.empty();
}

std::optional<std::int64_t> epoch_ns_of(std::string_view timestamp) {
    std::int64_t seconds = 0, ns = 0, whole_ns = 0;
    Reader in(timestamp);
    for (Field field; in.next(field);) {
        if (field.number > 2 || field.type != Type::varint) return std::nullopt;
        (field.number == 1 ? seconds : ns) = static_cast<std::int64_t>(field.value);
    }
    if (__builtin_mul_overflow(seconds, 1'000'000'000, &whole_ns) || __builtin_add_overflow(whole_ns, ns, &ns))
        return std::nullopt;
    return in.ok() ? std::optional(ns) : std::nullopt;
}

bool read_protobuf_entry(std::string_view entry, EventWriter& events) {
    std::optional<std::int64_t> epoch_ns;
    std::string_view line;
    Reader in(entry), metadata(entry);
    for (Field field; in.next(field);) {
        if (field.number <= 3 && field.type != Type::bytes) return false;
        if (field.number == 1) epoch_ns = epoch_ns_of(field.bytes);
        if (field.number == 2) line = field.bytes;
    }
    if (!in.ok() || !epoch_ns) return false;
    events.begin(*epoch_ns, line);
    for (Field field; metadata.next(field);) {
        if (field.number != 3) continue;
        const std::optional<Label> pair = label_of(field);
        if (!pair) return false;
        events.add_metadata(pair->name, pair->value);
    }
    events.end();
    return true;
}

void refuse_stream(std::string_view stream, std::string_view example, EventWriter& events) {
    events.out.refuse(stream, concat("invalid Loki stream: write it like ", example, ", with at most ", labels_max,
                                     " labels and no name twice"));
}

void read_protobuf_stream(std::string_view stream, EventWriter& events) {
    std::string_view labels;
    Reader in(stream), entries(stream);
    for (Field field; in.next(field);)
        if (field.number == 1) labels = field.bytes;
    events.clear_labels();
    if (!in.ok() || !read_label_text(labels, events)) return refuse_stream(stream, R"({app="shop"})", events);
    for (Field field; !events.out.is_full() && entries.next(field);)
        if (field.number == 2 && !read_protobuf_entry(field.bytes, events))
            events.out.refuse(field.bytes, "invalid Loki entry: it is broken, or has no valid timestamp");
}

// Calls `read` for each item of an array or an object, until it returns false.
template <class Read>
bool each_item(JsonCursor& in, char opening, char closing, Read read) {
    if (!in.take(opening)) return false;
    if (in.take(closing)) return true;
    do {
        if (!read()) return false;
    } while (in.take(','));
    return in.take(closing);
}

// Loki takes only strings as values, but clients pass on what a program has logged. Those become their JSON text.
template <class Add>
bool each_pair(JsonCursor& in, Add add) {
    if (in.peek() == 'n') return in.skip() == "null";
    return each_item(in, '{', '}', [&] {
        const std::string name(in.name().value_or(""));
        const bool is_text = in.peek() == '"';
        const std::optional<std::string_view> value = is_text ? in.text() : std::optional(in.skip());
        if (name.empty() || !value || (!is_text && !record::is_json(*value))) return false;
        return (!is_text && *value == "null") || add(name, *value);
    });
}

bool read_json_entry(JsonCursor& in, EventWriter& events) {
    if (!in.take('[')) return false;
    const auto epoch_ns = number_from<std::int64_t>(in.scalar().value_or(""));
    if (!epoch_ns || !in.take(',')) return false;
    const std::optional<std::string_view> line = in.text();
    if (!line) return false;
    events.begin(*epoch_ns, *line);
    const auto add = [&events](std::string_view name, std::string_view value) {
        events.add_metadata(name, value);
        return true;
    };
    if ((in.take(',') && !each_pair(in, add)) || !in.take(']')) return false;
    events.end();
    return true;
}

// False: it is not JSON, or the text is full.
bool read_json_entries(std::string_view array, EventWriter& events) {
    JsonCursor in(array);
    return each_item(in, '[', ']', [&] {
        const std::size_t begin = in.position();
        if (!read_json_entry(in, events)) {
            in.seek(begin);
            const std::string_view entry = in.skip();
            if (entry.empty()) return false;
            events.out.refuse(entry, R"(invalid Loki entry: write it like ["nanoseconds since 1970", "line"])");
        }
        return !events.out.is_full();
    });
}

// False: it is not JSON, or the text is full.
bool read_json_stream(JsonCursor& in, EventWriter& events) {
    const std::size_t begin = in.position();
    std::string_view entries;  // they may come before their labels
    events.clear_labels();
    const auto add = [&events](std::string_view name, std::string_view value) { return events.add_label(name, value); };
    const bool is_read = each_item(in, '{', '}', [&] {
        const std::optional<std::string_view> name = in.name();
        if (name == "stream") return each_pair(in, add);
        if (name == "values") return std::exchange(entries, in.skip()).empty();
        return name && !in.skip().empty();
    });
    if (is_read && entries.starts_with('[')) return read_json_entries(entries, events);
    in.seek(begin);
    const std::string_view stream = in.skip();
    refuse_stream(stream, R"({"stream": {"app": "shop"}, "values": [...]})", events);
    return !stream.empty() && !events.out.is_full();
}

}  // namespace
}  // namespace loki

Result<record::Translated> read_loki_protobuf(std::string_view request, std::size_t bytes_max,
                                              std::string_view tenant) {
    loki::EventWriter events(bytes_max, request.size(), tenant);
    protobuf::Reader in(request);
    for (protobuf::Field field; !events.out.is_full() && in.next(field);)
        if (field.number == 1) loki::read_protobuf_stream(field.bytes, events);
    if (in.ok()) return std::move(events.out).finish();
    return std::move(events.out).refuse_all(request, "the body is not a PushRequest of Loki");
}

Result<record::Translated> read_loki_json(std::string_view request, std::size_t bytes_max, std::string_view tenant) {
    loki::EventWriter events(bytes_max, request.size(), tenant);
    JsonCursor in(request);
    bool has_streams = false;
    const bool is_read = loki::each_item(in, '{', '}', [&] {
        const std::optional<std::string_view> name = in.name();
        if (name != "streams") return name && !in.skip().empty();
        has_streams = true;
        return loki::each_item(in, '[', ']', [&] { return loki::read_json_stream(in, events); });
    });
    if (events.out.is_full() || (is_read && has_streams && in.at_end())) return std::move(events.out).finish();
    return std::move(events.out)
        .refuse_all(request, concat(R"(the body must be JSON like {"streams": [...]}; see byte )", in.position()));
}

}  // namespace weir::dialect

#include "intake/detail/masker.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/registered_schemas.h"
#include "store/functions.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace weir::intake {
namespace {

constexpr std::size_t schema_id_bytes = 5;
constexpr std::size_t hidden_bytes_min = 6;  // a shorter value could equal a key or a header by chance
constexpr int strings_entered_max = 3;       // bounds the recursion; JSON that is encoded more often becomes null

// Returns how many steps of `path` are done after the member `name`, or 0 if it is not on the path. The indexes between
// the parts of a name such as user.pin are passed over if they are [*].
std::size_t steps_after(const std::vector<record::PathStep>& path, std::size_t steps, std::string_view name) {
    for (; steps < path.size(); ++steps) {
        const std::string& part = path[steps].name;
        if (path[steps].index == record::PathStep::any_index) continue;
        if (path[steps].index != -1) break;
        if (same_text(part, name)) return steps + 1;
        const std::size_t dot = name.find('.', part.size());
        if (dot != part.size() || !same_text(part, name.substr(0, dot))) break;
        name.remove_prefix(dot + 1);
    }
    return 0;
}

// A value that has no more characters than would be shown is hidden completely.
std::string last_characters(std::string_view text, std::size_t count) {
    constexpr std::string_view stars = "****";
    if (text == stars) return std::string(stars);
    std::size_t from = text.size();
    for (; from > 0 && count > 0; --from)
        if ((static_cast<unsigned char>(text[from - 1]) & 0xC0) != 0x80) --count;
    return std::string(stars).append(from == 0 ? std::string_view() : text.substr(from));
}

Error too_much_masked() {
    return {Errc::too_large, "after MASK, the events are too large; nothing was stored: send fewer at once"};
}

}  // namespace

Result<std::string> Masker::body(record::BodyShape shape, std::string_view bytes) {
    out_.clear();
    if (bytes.starts_with("\xEF\xBB\xBF")) bytes.remove_prefix(3);
    if (shape == record::BodyShape::ndjson) {
        while (!bytes.empty()) {
            const std::string_view line = bytes.substr(0, bytes.find('\n'));
            if (!JsonCursor(line).at_end()) TRY(add_event(line));
            out_ += '\n';
            bytes.remove_prefix(std::min(bytes.size(), line.size() + 1));
        }
    } else if (Status status; !add_elements(bytes, status)) {
        TRY(std::move(status));
        out_.clear();
        if (!JsonCursor(bytes).at_end()) TRY(add_event(bytes));
    }
    out_.reserve(out_.size() + record::JsonDecoder::padding_bytes);
    return std::move(out_);
}

// False: it is no array, or `status` is an error.
bool Masker::add_elements(std::string_view array, Status& status) {
    JsonCursor in(array);
    if (!in.take('[')) return false;
    out_ += '[';
    for (bool has_more = in.peek() != ']'; has_more;) {
        const std::string_view element = in.skip();
        if (element.empty()) return false;
        status = add_event(element);
        if (!status) return false;
        has_more = in.take(',');
        if (has_more) out_ += ',';
    }
    out_ += ']';
    return in.take(']') && in.at_end();
}

std::string finish_rewritten_batch(record::BatchBuilder& builder, const record::BatchHeader& sent) {
    std::string bytes(builder.finish(0, 0, (sent.attributes & 7) == 0 ? record::Codec::none : record::Codec::lz4));
    record::BatchHeader header;
    std::memcpy(&header, bytes.data(), sizeof header);
    header.producer_id = sent.producer_id;
    header.producer_epoch = sent.producer_epoch;
    header.base_sequence = sent.base_sequence;
    std::memcpy(bytes.data(), &header, sizeof header);
    record::renew_crc(bytes);
    bytes.reserve(bytes.size() + record::JsonDecoder::padding_bytes);
    return bytes;
}

Result<std::string> Masker::batch(const record::BatchHeader& sent, record::RecordIterator& records) {
    record::BatchBuilder builder;
    records.rewind();
    for (record::Record one; TRY(records.next(one));) {
        hidden_.clear();
        notes_hidden_ = one.has_key || one.headers.size() > 1;
        if (one.has_value) {
            const std::size_t id_bytes = schema_.registered && record::has_schema_id(one.value) ? schema_id_bytes : 0;
            out_ = one.value.substr(0, id_bytes);
            TRY(add_event(one.value.substr(id_bytes)));
            one.value = std::string_view(out_).substr(id_bytes) == unmaskable ? unmaskable : out_;
        }
        if (hidden_.empty())
            builder.add_record(one, one.timestamp_ms);
        else
            TRY(add_without_hidden(one, builder));
        if (builder.bytes() > limits::body_bytes_max) return too_much_masked();
    }
    return finish_rewritten_batch(builder, sent);
}

// Hashes `text` if it is a hidden value, or the hidden values between its quotes, as in a key of JSON.
Result<std::string> Masker::without_hidden(std::string_view text, record::ColumnSource source,
                                           std::string_view header) const {
    std::string out;
    for (std::size_t from = 0; from < text.size();) {
        const std::string_view part = hidden_.contains(text) ? text : text.substr(from, text.find('"', from) - from);
        out += hidden_.contains(part) ? store::mask_hash(secret_, part) : std::string(part);
        from += part.size();
        if (from++ < text.size()) out += '"';
    }
    if (out == text || must_accept_) return out;
    // A tombstone has no value that would tell us to hash its key, so it would miss its row.
    const bool is_key = source == record::ColumnSource::key;
    const auto reads_it = [&](const record::Column& column) {
        return column.source == source && (is_key || column.header == header);
    };
    if (!(is_key && schema_.needs_keys()) && std::ranges::none_of(schema_.columns, reads_it)) return out;
    return make_error(Errc::invalid_argument, "a record's ", is_key ? "key" : "header ", header,
                      " repeats a value that the stream's MASK hides. It cannot be hashed here, because a column or "
                      "compaction relies on it; nothing was stored. Let the producer hash it, or drop that mask");
}

Status Masker::add_without_hidden(const record::Record& one, record::BatchBuilder& builder) const {
    const std::string key = TRY(without_hidden(one.key, record::ColumnSource::key, ""));
    std::vector<record::Header> headers;
    if (!one.headers.empty()) headers = TRY(record::read_headers(one.headers));
    std::vector<std::string> values(headers.size());
    for (std::size_t h = 0; h < headers.size(); ++h) {
        if (headers[h].value.empty()) continue;  // it may be null
        values[h] = TRY(without_hidden(headers[h].value, record::ColumnSource::header, headers[h].key));
        headers[h].value = values[h];
    }
    builder.add(one.timestamp_ms, one.has_key ? std::optional<std::string_view>(key) : std::nullopt, one.value,
                headers);
    return {};
}

Status Masker::add_event(std::string_view event) {
    JsonCursor in(event);
    if (in.peek() != '{' || !record::is_json(event)) {
        if (schema_.keeps_all() && !must_accept_)
            return Error{Errc::invalid_argument,
                         "the stream has a MASK, so each event must be a JSON object; nothing was stored"};
        out_ += unmaskable;
        return {};
    }
    Masks masks;
    masks.reserve(schema_.masks.size());
    for (const record::Mask& mask : schema_.masks)
        masks.push_back({&mask, 0});
    event_ = event;
    copied_ = 0;
    walk(in, masks);
    out_ += event.substr(copied_);
    return out_.size() > limits::body_bytes_max ? Status(too_much_masked()) : Status();
}

// Moves over one value. It recurses no deeper than record::is_json() allows.
void Masker::walk(JsonCursor& in, Masks& masks) {
    const bool is_object = in.peek() == '{', is_array = in.peek() == '[';
    const record::Mask* ended = nullptr;
    for (auto& [mask, steps] : masks) {
        while (!is_array && steps < mask->path.size() && mask->path[steps].index == record::PathStep::any_index)
            ++steps;
        if (steps == mask->path.size() && ended == nullptr) ended = mask;
    }
    if (ended != nullptr) return replace(in, *ended);
    if (!masks.empty() && in.peek() == '"') return walk_in_string(in, masks);
    if (masks.empty() || !in.take(is_object ? '{' : '[')) return (void)in.skip();
    Masks inner;
    for (std::int32_t index = 0; !in.take(is_object ? '}' : ']') && !in.at_end(); ++index) {
        if (out_.size() > limits::body_bytes_max) return in.seek(event_.size());
        const std::string_view name = is_object ? in.name().value_or("") : "";
        inner.clear();
        for (const auto& [mask, steps] : masks) {
            const record::PathStep& step = mask->path[steps];
            if (const std::size_t after = is_object ? steps_after(mask->path, steps, name) : 0; after > 0)
                inner.push_back({mask, after});
            else if (is_array && step.index == -1)
                inner.push_back({mask, steps});
            else if (is_array && (step.index == index || step.index == record::PathStep::any_index))
                inner.push_back({mask, steps + 1});
        }
        walk(in, inner);
        (void)in.take(',');
    }
}

// The string is written anew only if a value in its JSON was replaced.
void Masker::walk_in_string(JsonCursor& in, Masks& masks) {
    const std::size_t start = in.position();
    const std::string_view text = in.text().value_or("");
    JsonCursor inside(text);
    if ((inside.peek() != '{' && inside.peek() != '[' && inside.peek() != '"') || !record::is_json(text)) return;
    Masker inner(schema_, secret_);
    inner.event_ = text;
    inner.strings_entered_ = strings_entered_ + 1;
    inner.notes_hidden_ = notes_hidden_;
    const bool is_too_deep = strings_entered_ == strings_entered_max;
    if (!is_too_deep) inner.walk(inside, masks);
    if (!is_too_deep && inner.copied_ == 0) return;
    hidden_.merge(inner.hidden_);
    out_ += event_.substr(copied_, start - copied_);
    copied_ = in.position();
    if (is_too_deep)
        out_ += "null";
    else
        record::append_json_string(inner.out_.append(text.substr(inner.copied_)), out_);
}

void Masker::replace(JsonCursor& in, const record::Mask& mask) {
    using Kind = record::Mask::Kind;
    const char first = in.peek();
    out_ += event_.substr(copied_, in.position() - copied_);
    const std::string_view text = first == '"' ? in.text().value_or("") : in.skip();
    copied_ = in.position();
    if (notes_hidden_ && text.size() >= hidden_bytes_min) hidden_.emplace(text);
    if (mask.kind == Kind::null || first == 'n' || (mask.kind == Kind::last && (first == '{' || first == '[')))
        out_ += "null";
    else
        record::append_json_string(
            mask.kind == Kind::hash ? store::mask_hash(secret_, text) : last_characters(text, mask.characters), out_);
}

void Masker::forget_bytes(record::Rejection& rejection) {
    rejection.reason = record::Reject::malformed_json;
    rejection.column = -1;
    rejection.message = "it is not a valid JSON object, so MASK cannot be applied, and its bytes were not kept";
    rejection.raw = {};
}

}  // namespace weir::intake

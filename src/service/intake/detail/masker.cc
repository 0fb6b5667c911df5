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
        if (one.has_value) {
            const std::size_t id_bytes = schema_.registered && record::has_schema_id(one.value) ? schema_id_bytes : 0;
            out_ = one.value.substr(0, id_bytes);
            TRY(add_event(one.value.substr(id_bytes)));
            one.value = std::string_view(out_).substr(id_bytes) == unmaskable ? unmaskable : out_;
        }
        builder.add_record(one, one.timestamp_ms);
        if (builder.bytes() > limits::body_bytes_max) return too_much_masked();
    }
    return finish_rewritten_batch(builder, sent);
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
    if (masks.empty() || !in.take(is_object ? '{' : '[')) return (void)in.skip();
    Masks inner;
    for (std::int32_t index = 0; !in.take(is_object ? '}' : ']') && !in.at_end(); ++index) {
        if (out_.size() > limits::body_bytes_max) return in.seek(event_.size());
        const std::string_view name = is_object ? in.name().value_or("") : "";
        inner.clear();
        for (const auto& [mask, steps] : masks) {
            const record::PathStep& step = mask->path[steps];
            if (is_array && step.index == -1)
                inner.push_back({mask, steps});
            else if (is_object ? step.index == -1 && same_text(step.name, name)
                               : step.index == index || step.index == record::PathStep::any_index)
                inner.push_back({mask, steps + 1});
        }
        walk(in, inner);
        (void)in.take(',');
    }
}

void Masker::replace(JsonCursor& in, const record::Mask& mask) {
    using Kind = record::Mask::Kind;
    const char first = in.peek();
    out_ += event_.substr(copied_, in.position() - copied_);
    const std::string_view text = first == '"' ? in.text().value_or("") : in.skip();
    copied_ = in.position();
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

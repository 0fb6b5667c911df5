#include "connect/detail/dead_letter.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"

#include <algorithm>
#include <bit>

namespace weir::connect {

std::string encode_dead_letter(const DeadLetter& letter) {
    std::string bytes;
    WireWriter out(bytes);
    out.i64(letter.time_ms);
    out.bytes(letter.error);
    out.bytes(letter.origin);
    out.bytes(letter.epoch);
    out.i64(letter.passed);
    out.i32(letter.partition);
    out.i64(letter.offset);
    out.i64(letter.event_time_ms);
    out.u8(letter.is_deleted ? 1 : 0);
    for (const std::optional<std::string>* text : {&letter.key, &letter.value}) {
        out.u8(text->has_value() ? 1 : 0);
        if (text->has_value()) out.bytes(**text);
    }
    out.bytes(letter.json);
    out.bytes(letter.headers);
    for (const auto& [name, value] : letter.values) {
        out.bytes(name);
        out.u8(static_cast<std::uint8_t>(value.type));
        out.i64(value.integer);
        out.u64(std::bit_cast<std::uint64_t>(value.real));
        out.bytes(value.text);
    }
    return to_base64(bytes);
}

Result<DeadLetter> decode_dead_letter(std::string_view text) {
    const std::string bytes = bytes_of_base64(text).value_or("");
    WireReader in(bytes);
    DeadLetter letter;
    letter.time_ms = in.i64();
    letter.error = in.bytes();
    letter.origin = in.bytes();
    letter.epoch = in.bytes();
    letter.passed = in.i64();
    letter.partition = in.i32();
    letter.offset = in.i64();
    letter.event_time_ms = in.i64();
    letter.is_deleted = in.u8() != 0;
    for (std::optional<std::string>* one : {&letter.key, &letter.value})
        if (in.u8() != 0) one->emplace(in.bytes());
    letter.json = in.bytes();
    letter.headers = in.bytes();
    while (in.ok() && !in.at_end()) {
        query::OwnedValue& value = letter.values[std::string(in.bytes())];
        value = {static_cast<store::ValueType>(in.u8()), in.i64(), std::bit_cast<double>(in.u64()),
                 std::string(in.bytes())};
    }
    if (!in.ok()) return Error{Errc::corrupt, "a dead letter of the sink cannot be read"};
    return letter;
}

std::int64_t number_of_letter(std::string_view object_name) {
    return leading_number<std::int64_t>(object_name.substr(object_name.find('.') + 1));
}

std::vector<StoredLetter> dead_letters_of(const apply::ObjectMap& objects, const Definition& sink) {
    const std::string prefix = state_name(sink.id, "");
    std::vector<StoredLetter> letters;
    for (auto at = objects.lower_bound({dead_letter_kind, prefix});
         at != objects.end() && at->first.first == dead_letter_kind && at->first.second.starts_with(prefix); ++at) {
        const std::int64_t number = number_of_letter(at->first.second);
        if (number > sink.discard_until) letters.push_back({number, at->second->body[2]});
    }
    std::ranges::sort(letters, {}, &StoredLetter::number);
    return letters;
}

Status check_room_for_letter(const apply::ObjectMap& objects, const Definition& sink) {
    std::size_t count = 0, bytes = 0, own_count = 0, own_bytes = 0;
    for (const auto& [name, object] : apply::objects_of(objects, *apply::find_catalog_kind(dead_letter_kind))) {
        count++;
        bytes += object->body[2].size();
        if (object->body[1] != sink.id) continue;
        own_count++;
        own_bytes += object->body[2].size();
    }
    const bool is_own = own_count >= dead_letters_max || own_bytes >= dead_letter_bytes_max;
    if (!is_own && count < 2 * dead_letters_max && bytes < 2 * dead_letter_bytes_max) return {};
    return Error{Errc::too_large, std::string(is_own ? "its dead letters" : "the dead letters of this shard's sinks") +
                                      " are at their limit. Make room with `weir sink resend` or `weir sink discard`"};
}

}  // namespace weir::connect

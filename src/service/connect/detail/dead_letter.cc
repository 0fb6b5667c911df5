#include "connect/detail/dead_letter.h"

#include "base/encodings.h"
#include "base/message.h"
#include "base/number_text.h"

#include <algorithm>
#include <bit>

namespace weir::connect {
namespace {

// What comes before the key.
void letter_fields(auto& wire, auto& letter) {
    wire(letter.time_ms, letter.error, letter.origin, letter.epoch, letter.passed, letter.partition, letter.offset,
         letter.event_time_ms, letter.is_deleted);
}

}  // namespace

std::string encode_dead_letter(const DeadLetter& letter) {
    std::string bytes;
    MessageWriter out(bytes);
    letter_fields(out, letter);
    for (const std::optional<std::string>* text : {&letter.key, &letter.value}) {
        out(text->has_value());
        if (text->has_value()) out(**text);
    }
    out(letter.json, letter.headers);
    for (const auto& [name, value] : letter.values)
        out(name, value.type, value.integer, std::bit_cast<std::uint64_t>(value.real), value.text);
    return to_base64(bytes);
}

Result<DeadLetter> decode_dead_letter(std::string_view text) {
    const std::string bytes = bytes_of_base64(text).value_or("");
    MessageReader in(bytes);
    DeadLetter letter;
    letter_fields(in, letter);
    for (std::optional<std::string>* one : {&letter.key, &letter.value})
        if (in.u8() != 0) one->emplace(in.bytes());
    in(letter.json, letter.headers);
    while (in.goes_on()) {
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
    return make_error(Errc::too_large, is_own ? "its dead letters" : "the dead letters of this shard's sinks",
                      " are at their limit. Make room with `weir sink resend` or `weir sink discard`");
}

}  // namespace weir::connect

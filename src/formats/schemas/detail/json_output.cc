#include "schemas/detail/json_output.h"

#include "base/encodings.h"
#include "base/utf8.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/time.h"
#include "schemas/json_tree.h"
#include "schemas/schema.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace weir::schemas {
namespace {

constexpr std::int64_t first_second = -62'167'219'200, last_second = 253'402'300'799;  // of the years 0 and 9999
constexpr std::int64_t seconds_a_day = 86'400;

// Whether the text is ASCII that needs no escape. It tests eight bytes at a time: a subtraction sets the top bit of a
// byte that is too small.
bool is_plain_ascii(std::string_view text) {
    constexpr std::uint64_t each = 0x0101'0101'0101'0101;
    std::uint64_t word = 0, found = 0;
    if (text.size() < sizeof word)
        return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; });
    for (std::size_t at = 0; at < text.size(); at += sizeof word) {
        std::memcpy(&word, text.data() + std::min(at, text.size() - sizeof word), sizeof word);
        found |= word | (word - each * ' ') | ((word ^ (each * '"')) - each) | ((word ^ (each * '\\')) - each);
    }
    return (found & (each * 0x80)) == 0;
}

}  // namespace

bool ValueFault::set(std::string what, Errc code) {
    path_.clear();
    what_ = std::move(what);
    code_ = code;
    return false;
}

bool ValueFault::in_member(std::string_view name) {
    path_.insert(0, member_step(cut_utf8(name, 60)));
    return false;
}

bool ValueFault::in_element(std::size_t index) {
    path_.insert(0, concat("[", index, "]"));
    return false;
}

Error ValueFault::error() const {
    return {code_, concat("$", cut_utf8(path_, 240), ": ", what_)};
}

bool JsonOutput::has_room(std::size_t depth, std::size_t more_bytes) {
    if (depth >= depth_max) return fault.set(concat("nested deeper than ", depth_max), Errc::too_large);
    if (text_.size() + more_bytes <= bytes_max_) return true;
    return fault.set(concat("as JSON, the record is larger than ", bytes_max_, " bytes"), Errc::too_large);
}

Status JsonOutput::finish(bool is_sound) {
    return is_sound && has_room(0) ? Status() : Status(fault.error());
}

bool JsonOutput::close(char bracket) {
    if (text_.back() == ',') text_.pop_back();
    text_.push_back(bracket);
    return true;
}

bool JsonOutput::string(std::string_view text) {
    if (!has_room(0, text.size())) return false;
    if (is_plain_ascii(text)) {
        raw('"');
        raw(text);
        raw('"');
        return true;
    }
    if (!record::is_utf8(text)) return fault.set("the string is not UTF-8");
    record::append_json_string(text, text_);
    return true;
}

bool JsonOutput::base64(std::string_view bytes) {
    raw('"');
    append_base64(text_, bytes);
    raw('"');
    return true;
}

bool JsonOutput::time(std::int64_t seconds, std::int64_t fraction, std::size_t digits, bool is_utc) {
    if (seconds < first_second || seconds > last_second) return false;
    raw('"');
    text_.append(record::format_rfc3339(seconds * 1000), 0, std::string_view("2026-01-31T12:00:00.").size());
    text_.append(digits, '0');
    for (std::size_t at = text_.size(); fraction > 0; fraction /= 10)
        text_[--at] = static_cast<char>('0' + fraction % 10);
    return raw(is_utc ? "Z\"" : "\"");
}

bool JsonOutput::date(std::int64_t days) {
    if (days < first_second / seconds_a_day || days > last_second / seconds_a_day) return false;
    raw('"');
    text_.append(record::format_rfc3339(days * seconds_a_day * 1000), 0, std::string_view("2026-01-31").size());
    raw('"');
    return true;
}

bool JsonOutput::decimal(std::string_view unscaled, std::size_t scale) {
    const bool is_negative = !unscaled.empty() && (unscaled.front() & 0x80) != 0;
    if (is_negative) raw('-');
    // The digits stand in reverse until the end. A negative number is its inverted bytes plus one.
    const std::size_t first = text_.size();
    const auto multiply_and_add = [this, first](unsigned factor, unsigned carry) {
        for (std::size_t at = first; at < text_.size() || carry > 0; ++at) {
            if (at == text_.size()) raw('0');
            carry += static_cast<unsigned>(text_[at] - '0') * factor;
            text_[at] = static_cast<char>('0' + carry % 10);
            carry /= 10;
        }
    };
    for (const char byte : unscaled)
        multiply_and_add(256, static_cast<unsigned char>(is_negative ? ~byte : byte));
    if (is_negative) multiply_and_add(1, 1);
    text_.resize(std::max(text_.size(), first + scale + 1), '0');
    if (scale > 0) text_.insert(first + scale, 1, '.');
    std::reverse(text_.begin() + static_cast<std::ptrdiff_t>(first), text_.end());
    return true;
}

bool JsonEstimate::string(std::string_view text) {
    if (is_plain_ascii(text)) return add(text.size() + 2);
    return record::is_utf8(text) && add(text.size() * std::string_view("\\u0000").size() + 2);
}

}  // namespace weir::schemas

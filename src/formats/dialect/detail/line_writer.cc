#include "dialect/detail/line_writer.h"

#include "base/limits.h"
#include "base/utf8.h"
#include "base/wire.h"
#include "record/identity.h"
#include "record/json_string.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

namespace weir::dialect {
namespace {

constexpr std::size_t number_bytes_max = 32;

// Looks for control bytes, quotes and backslashes, eight bytes at a time.
bool needs_escapes(std::string_view text) {
    constexpr std::uint64_t ones = 0x0101010101010101;
    const auto has_below = [](std::uint64_t word, std::uint64_t limit) { return (word - ones * limit) & ~word; };
    const auto is_special = [&](const char* at) {
        std::uint64_t word = 0;
        std::memcpy(&word, at, sizeof word);
        return ((has_below(word, 0x20) | has_below(word ^ ones * '"', 1) | has_below(word ^ ones * '\\', 1)) &
                ones * 0x80) != 0;
    };
    if (text.size() < 8)
        return std::ranges::any_of(text, [](unsigned char c) { return c < 0x20 || c == '"' || c == '\\'; });
    for (std::size_t at = 0; at + 8 < text.size(); at += 8)
        if (is_special(text.data() + at)) return true;
    return is_special(text.data() + text.size() - 8);
}

template <class Number>
std::string_view digits_of(Number value, std::array<char, number_bytes_max>& room) {
    return {room.data(), std::to_chars(room.data(), room.data() + room.size(), value).ptr};
}

void put_padded(char* at, std::uint32_t value, int digits) {
    for (int i = digits - 1; i >= 0; --i, value /= 10)
        at[i] = static_cast<char>('0' + value % 10);
}

}  // namespace

LineWriter::LineWriter(std::size_t bytes_max, std::size_t bytes_expected)
    : bytes_max_(bytes_max), text_(std::min(bytes_expected, bytes_max), '\0') {}

void LineWriter::grow(std::size_t more) {
    if (size_ + more > bytes_max_) {
        is_full_ = true;
        size_ = line_begin_ = 0;
        if (more <= text_.size()) return;
    }
    std::string larger(std::max(size_ + more, std::min(2 * text_.size() + 256, bytes_max_)), '\0');
    std::memcpy(larger.data(), text_.data(), size_);
    text_ = std::move(larger);
}

void LineWriter::text(std::string_view any) {
    if (!needs_escapes(any)) return quoted(any);
    if (any.size() > bytes_max_ / 6 && record::json_string_bytes(any) > bytes_max_) {
        is_full_ = true;
        return;
    }
    escaped_.clear();
    record::append_json_string(any, escaped_);
    raw(escaped_);
}

void LineWriter::integer(std::int64_t value) {
    std::array<char, number_bytes_max> room;
    raw(digits_of(value, room));
}

void LineWriter::count(std::uint64_t value) {
    std::array<char, number_bytes_max> room;
    raw(digits_of(value, room));
}

void LineWriter::real(double value) {
    if (!std::isfinite(value)) return quoted(std::isnan(value) ? "NaN" : value > 0 ? "Infinity" : "-Infinity");
    std::array<char, number_bytes_max> room;
    const std::string_view digits = digits_of(value, room);
    raw(digits);
    // Otherwise SQL would divide it as an integer.
    if (std::ranges::none_of(digits, [](char c) { return c == '.' || c == 'e'; })) raw(".0");
}

void LineWriter::hex(std::string_view binary) {
    constexpr std::string_view digits = "0123456789abcdef";
    if (binary.size() > bytes_max_ / 2) {
        is_full_ = true;
        return;
    }
    char* at = extend(2 * binary.size());
    for (const char c : binary) {
        *at++ = digits[static_cast<unsigned char>(c) >> 4];
        *at++ = digits[static_cast<unsigned char>(c) & 15];
    }
}

void LineWriter::time(std::int64_t epoch_ns) {
    constexpr std::int64_t second_ns = 1'000'000'000, day_ns = 86'400 * second_ns;
    std::int64_t day = epoch_ns / day_ns, of_day_ns = epoch_ns % day_ns;
    if (of_day_ns < 0) {
        of_day_ns += day_ns;
        --day;
    }
    if (day != day_) {
        day_ = day;
        date_ = '"' + record::format_rfc3339(day * 86'400'000).substr(0, 10) + "T00:00:00.000000000Z\"";
    }
    char* const at = extend(date_.size());
    date_.copy(at, date_.size());
    const auto seconds = static_cast<std::uint32_t>(of_day_ns / second_ns);
    put_padded(at + 12, seconds / 3600, 2);
    put_padded(at + 15, seconds / 60 % 60, 2);
    put_padded(at + 18, seconds % 60, 2);
    put_padded(at + 21, static_cast<std::uint32_t>(of_day_ns % second_ns), 9);
}

void LineWriter::flattened(std::string_view json) {
    for (std::size_t feed = json.find('\n'); feed != json.npos; feed = json.find('\n')) {
        raw(json.substr(0, feed));
        put(' ');
        json.remove_prefix(feed + 1);
    }
    raw(json);
}

void LineWriter::id_of(std::string_view content, std::uint64_t seed) {
    const beu64 hash = record::content_hash({seed}, content);
    raw(",\"event_id\":\"");
    hex(bytes_of(hash));
    put('"');
}

void LineWriter::end_line() {
    put('\n');
    line_begin_ = size_;
    ++lines_;
}

void LineWriter::refuse(std::string_view original, std::string_view message) {
    drop_line();
    is_full_ |= bytes() + original.size() > bytes_max_ || unreadable_.size() >= record::JsonDecoder::rejected_max;
    if (is_full_) return;
    // The stored reasons have no other one for bytes that cannot be parsed.
    unreadable_.push_back(
        {.index = lines_,
         .reason = record::Reject::malformed_json,
         .message = std::string(cut_utf8(message, limits::dead_letter_message_bytes_max)),
         .raw = {static_cast<std::uint32_t>(originals_.size()), static_cast<std::uint32_t>(original.size())}});
    originals_ += original;
    end_line();
}

Result<record::Translated> LineWriter::finish() && {
    if (is_full_ && unreadable_.size() >= record::JsonDecoder::rejected_max)
        return make_error(Errc::too_large, "more than ", unreadable_.size(),
                          " records cannot be read, the first of them: ", unreadable_[0].message);
    if (is_full_ || bytes() > bytes_max_) return too_large_as_json(bytes_max_);
    record::Translated out;
    const std::size_t needed = bytes() + record::JsonDecoder::padding_bytes;
    text_.resize(size_);
    if (text_.capacity() >= needed) {
        out.text = std::move(text_);
    } else {
        out.text.reserve(needed);
        out.text += text_;
    }
    out.text += originals_;
    out.lines_bytes = size_;
    out.unreadable = std::move(unreadable_);
    for (record::Rejection& rejection : out.unreadable)
        rejection.raw.offset += static_cast<std::uint32_t>(size_);
    return out;
}

Result<record::Translated> LineWriter::refuse_all(std::string_view body, std::string_view message) && {
    std::string().swap(text_);
    LineWriter out(bytes_max_, 0);
    out.refuse(body, message);
    return std::move(out).finish();
}

Error too_large_as_json(std::size_t bytes_max) {
    return {Errc::too_large, concat("as JSON, the records are larger than ", bytes_max / limits::mib,
                                    " MiB; nothing was stored, send smaller batches")};
}

}  // namespace weir::dialect

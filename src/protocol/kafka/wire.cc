#include "kafka/wire.h"

#include "base/utf8.h"

namespace weir::kafka {

std::uint32_t Reader::varint() {
    std::uint32_t value = 0;
    for (unsigned shift = 0; shift < 35; shift += 7) {
        const std::uint32_t byte = in_.u8();
        if (shift == 28 && byte > 15) break;
        value |= (byte & 127) << shift;
        if (byte < 128) return value;
    }
    fail();
    return 0;
}

std::int64_t Reader::length() {
    return is_flexible_ ? std::int64_t{varint()} - 1 : i32();
}

std::size_t Reader::count() {
    const std::int64_t said = length();
    if (said <= 0) return 0;
    const auto elements = static_cast<std::size_t>(said);
    elements_ += elements;
    if (elements <= in_.left() && elements_ <= elements_max) return elements;
    fail();
    return 0;
}

std::optional<std::string_view> Reader::nullable_string() {
    const std::int64_t size = is_flexible_ ? length() : i16();
    if (size > INT16_MAX) fail();
    if (size < 0) return std::nullopt;
    return in_.take(static_cast<std::size_t>(size));
}

std::string_view Reader::bytes() {
    const std::int64_t size = length();
    return size < 0 ? std::string_view() : in_.take(static_cast<std::size_t>(size));
}

void Reader::tags() {
    if (!is_flexible_) return;
    std::uint32_t left = varint();
    elements_ += left;
    if (elements_ > elements_max) fail();
    for (; left > 0 && ok(); --left) {
        varint();
        in_.take(varint());
    }
}

std::vector<std::string_view> Reader::strings() {
    return array([this] { return string(); });
}

std::vector<std::int32_t> Reader::i32s() {
    return array([this] { return i32(); });
}

std::vector<Topic<std::int32_t>> Reader::topic_numbers() {
    return structs([this] { return Topic<std::int32_t>{string(), i32s()}; });
}

void Writer::raw(std::string_view value) {
    ok_ = ok_ && out_.size() + value.size() <= response_bytes_max;
    if (ok_) out_ += value;
}

void Writer::varint(std::size_t value) {
    for (; value >= 128; value >>= 7)
        i8(static_cast<std::int8_t>(value | 128));
    i8(static_cast<std::int8_t>(value));
}

void Writer::string(std::string_view value) {
    value = cut_utf8(value, INT16_MAX);
    is_flexible_ ? varint(value.size() + 1) : i16(static_cast<std::int16_t>(value.size()));
    raw(value);
}

void Writer::string_or_null(std::string_view value) {
    if (!value.empty()) return string(value);
    is_flexible_ ? varint(0) : i16(-1);
}

void Writer::bytes(std::string_view value) {
    count(value.size());
    raw(value);
}

void Writer::count(std::size_t elements) {
    is_flexible_ ? varint(elements + 1) : i32(static_cast<std::int32_t>(elements));
}

void Writer::tags() {
    if (is_flexible_) varint(0);
}

void Writer::i32s(const std::vector<std::int32_t>& all) {
    count(all.size());
    for (const std::int32_t value : all)
        i32(value);
}

}  // namespace weir::kafka

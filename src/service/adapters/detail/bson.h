// Writes one BSON document (bsonspec.org). libbson reads JSON too, but takes members such as "$date" for types, which
// would change users' events.
#pragma once

#include "base/wire.h"

#include <bit>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

// Within an array the names are ignored. A name has no NUL.
class Bson {
  public:
    Bson() { open(false); }

    Bson& object(std::string_view name) { return element(0x03, name).open(false); }
    Bson& array(std::string_view name) { return element(0x04, name).open(true); }
    Bson& end() {
        bytes_ += '\0';
        const std::size_t begin = open_.back().begin;
        bytes_.replace(begin, sizeof(le32), bytes_of(le32(static_cast<std::uint32_t>(bytes_.size() - begin))));
        open_.pop_back();
        return *this;
    }

    Bson& null(std::string_view name) { return element(0x0a, name); }
    Bson& boolean(std::string_view name, bool value) {
        return element(0x08, name).raw(bytes_of(static_cast<char>(value)));
    }
    Bson& integer(std::string_view name, std::int64_t value) { return element(0x12, name).raw(bytes_of(lei64(value))); }
    Bson& date(std::string_view name, std::int64_t ms) { return element(0x09, name).raw(bytes_of(lei64(ms))); }
    Bson& real(std::string_view name, double value) {
        return element(0x01, name).raw(bytes_of(le64(std::bit_cast<std::uint64_t>(value))));
    }
    // `digits`: such as -12.50, without an exponent. What a Decimal128 cannot hold becomes text, which keeps them too.
    Bson& decimal(std::string_view name, std::string_view digits) {
        constexpr std::size_t digits_max = 34, exponent_bias = 6176;
        const std::size_t point = digits.find('.');
        const std::size_t places = point == std::string_view::npos ? 0 : digits.size() - point - 1;
        __extension__ unsigned __int128 coefficient = 0;
        std::size_t count = 0;
        for (const char digit : digits) {
            if (digit < '0' || digit > '9' || (digit == '0' && count == 0)) continue;
            if (++count > digits_max) return text(name, digits);
            coefficient = coefficient * 10 + static_cast<unsigned>(digit - '0');
        }
        if (places > exponent_bias) return text(name, digits);
        const std::uint64_t sign = digits.starts_with('-') ? std::uint64_t{1} << 63 : 0;
        const std::uint64_t high =
            sign | (exponent_bias - places) << 49 | static_cast<std::uint64_t>(coefficient >> 64);
        element(0x13, name).raw(bytes_of(le64(static_cast<std::uint64_t>(coefficient))));
        return raw(bytes_of(le64(high)));
    }
    Bson& text(std::string_view name, std::string_view value) {
        return element(0x02, name).length(value.size() + 1).raw(value).raw(bytes_of('\0'));
    }
    Bson& object_id(std::string_view name, std::string_view twelve_bytes) {
        return element(0x07, name).raw(twelve_bytes);
    }
    Bson& binary(std::string_view name, std::string_view value) {
        return element(0x05, name).length(value.size()).raw(bytes_of('\0')).raw(value);
    }

    // Ends all that is open.
    const std::string& finish() {
        while (!open_.empty())
            end();
        return bytes_;
    }

  private:
    struct Open {
        std::size_t begin = 0;
        bool is_array = false;
        std::size_t items = 0;
    };

    Bson& open(bool is_array) {
        open_.push_back({bytes_.size(), is_array});
        return length(0);
    }
    Bson& element(char type, std::string_view name) {
        bytes_ += type;
        if (open_.back().is_array)
            bytes_ += std::to_string(open_.back().items++);
        else
            bytes_ += name;
        bytes_ += '\0';
        return *this;
    }
    Bson& length(std::size_t size) { return raw(bytes_of(le32(static_cast<std::uint32_t>(size)))); }
    Bson& raw(std::string_view bytes) {
        bytes_ += bytes;
        return *this;
    }

    std::string bytes_;
    std::vector<Open> open_;
};

}  // namespace weir::adapters

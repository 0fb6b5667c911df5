// The wire format of Protocol Buffers, without a schema (protobuf.dev/programming-guides/encoding).
//
//   field = tag (a varint: number << 3 | type), then a varint, 8 bytes, a length and its bytes, or 4 bytes
//
// The reader allocates nothing and does not recurse: a nested message is bytes for another reader, so the caller
// decides how deep to go. Groups (types 3 and 4) are refused.
#pragma once

#include "base/varint.h"
#include "base/wire.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace weir::protobuf {

enum class Type : std::uint8_t { varint = 0, fixed64 = 1, bytes = 2, fixed32 = 5 };

inline constexpr std::uint32_t field_number_max = (1U << 29) - 1;

// Number and type in one value, to switch on. A field of an unexpected type then counts as unknown.
constexpr std::uint32_t tag(std::uint32_t number, Type type) {
    return number << 3 | static_cast<std::uint32_t>(type);
}

struct Field {
    std::uint32_t number = 0;
    Type type = Type::varint;
    std::uint64_t value = 0;   // of varint, fixed64 and fixed32
    std::string_view bytes{};  // of Type::bytes; points into the reader's input

    std::uint32_t tag() const { return protobuf::tag(number, type); }
    double as_double() const { return std::bit_cast<double>(value); }
    float as_float() const { return std::bit_cast<float>(static_cast<std::uint32_t>(value)); }
};

// Takes any input. After the first fault, ok() is false, at_end() is true, and the getters return zero or "".
class Reader {
  public:
    explicit Reader(std::string_view in) : at_(in.data()), end_(in.data() + in.size()) {}

    bool ok() const { return ok_; }
    bool at_end() const { return at_ == end_; }
    std::string_view rest() const { return {at_, left()}; }

    // False at the end of the message and at a fault, so ask ok() after the loop.
    bool next(Field& field) {
        if (at_end()) return false;
        const std::uint64_t key = varint();
        if (key >> 3 == 0 || key >> 3 > field_number_max) return fail();
        field = {.number = static_cast<std::uint32_t>(key >> 3), .type = static_cast<Type>(key & 7)};
        switch (field.type) {
            case Type::varint:
                field.value = varint();
                return ok_;
            case Type::fixed64:
                field.value = fixed64();
                return ok_;
            case Type::bytes:
                field.bytes = take(varint());
                return ok_;
            case Type::fixed32:
                field.value = fixed32();
                return ok_;
        }
        return fail();
    }

    // Values without a tag, as in a packed repeated field.
    std::uint64_t varint() {
        std::uint64_t value = 0;
        for (unsigned shift = 0; shift < 64 && at_ != end_; shift += 7) {
            const auto byte = static_cast<unsigned char>(*at_++);
            if (shift == 63 && byte > 1) break;  // more than 64 bits
            value |= std::uint64_t{byte & 0x7FU} << shift;
            if (byte < 0x80) return value;
        }
        fail();
        return 0;
    }
    std::uint64_t fixed64() { return fixed<le64>(); }
    std::uint32_t fixed32() { return fixed<le32>(); }

  private:
    std::size_t left() const { return static_cast<std::size_t>(end_ - at_); }
    bool fail() {
        at_ = end_;
        ok_ = false;
        return false;
    }
    std::string_view take(std::uint64_t size) {
        if (size > left()) {
            fail();
            return {};
        }
        const std::string_view taken(at_, size);
        at_ += size;
        return taken;
    }
    template <class Wire>
    Wire fixed() {
        Wire wire;
        const std::string_view taken = take(sizeof wire);
        if (!taken.empty()) std::memcpy(&wire, taken.data(), sizeof wire);
        return wire;
    }

    const char* at_;
    const char* end_;
    bool ok_ = true;
};

// Appends fields to a string, which outlives the writer. It also writes default values.
class Writer {
  public:
    explicit Writer(std::string& out) : out_(out) {}

    void varint(std::uint32_t number, std::uint64_t value) {
        append_varint(out_, tag(number, Type::varint));
        append_varint(out_, value);
    }
    void fixed64(std::uint32_t number, std::uint64_t value) {
        append_varint(out_, tag(number, Type::fixed64));
        out_.append(bytes_of(le64(value)));
    }
    void fixed32(std::uint32_t number, std::uint32_t value) {
        append_varint(out_, tag(number, Type::fixed32));
        out_.append(bytes_of(le32(value)));
    }
    void real(std::uint32_t number, double value) { fixed64(number, std::bit_cast<std::uint64_t>(value)); }
    void bytes(std::uint32_t number, std::string_view value) {
        append_varint(out_, tag(number, Type::bytes));
        append_varint(out_, value.size());
        out_.append(value);
    }

    // A nested message or a packed field: open(), its content, then close() with what open() returned.
    std::size_t open(std::uint32_t number) {
        append_varint(out_, tag(number, Type::bytes));
        out_ += '\0';
        return out_.size();
    }
    void close(std::size_t opened) {
        std::string length;
        append_varint(length, out_.size() - opened);
        out_.replace(opened - 1, 1, length);
    }

  private:
    std::string& out_;
};

}  // namespace weir::protobuf

// The types of the Kafka protocol as bytes (the protocol guide's "Protocol Primitive Types"; KIP-482).
//
//                     classic                          flexible
//   string            length i16 (-1: null) | UTF-8    length + 1 as a varint (0: null) | UTF-8
//   bytes, array      length or count i32              the same varint
//   end of a struct   nothing                          tagged fields: count, {tag, size, bytes}, as varints
//
// Integers are big-endian. The table of requests (requests.h) says from which version on a request is flexible.
#pragma once

#include "base/limits.h"
#include "base/wire.h"
#include "kafka/codes.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace weir::kafka {

inline constexpr std::size_t elements_max = 250'000;                 // of all arrays of one request together
inline constexpr std::size_t response_bytes_max = 48 * limits::mib;  // a short request can ask for much

// For authorized_operations, which stands for access control lists.
inline constexpr std::int32_t operations_unknown = INT32_MIN;

using Uuid = std::array<char, 16>;

// The usual nesting of requests and responses.
template <class Partition>
struct Topic {
    std::string_view name;
    std::vector<Partition> partitions;
};

// Takes any bytes: after a mistake every getter yields zero or nothing, and ok() is false. Views point into the input.
class Reader {
  public:
    Reader(std::string_view bytes, std::int16_t version, bool is_flexible)
        : in_(bytes), version_(version), is_flexible_(is_flexible) {}

    bool ok() const { return in_.ok(); }
    bool at_end() const { return in_.at_end(); }
    bool since(int version) const { return version_ >= version; }

    bool boolean() { return in_.u8() != 0; }
    std::int8_t i8() { return static_cast<std::int8_t>(in_.u8()); }
    std::int16_t i16() { return fixed<be16>(); }
    std::int32_t i32() { return fixed<be32>(); }
    std::int64_t i64() { return fixed<be64>(); }
    Uuid uuid() { return fixed<Uuid>(); }
    std::optional<std::string_view> nullable_string();
    std::string_view string() { return nullable_string().value_or(""); }
    std::string_view bytes();  // null is empty
    std::string_view rest() { return in_.take(in_.left()); }
    void tags();  // skips them

    // `read` returns one element. A null array is empty; is_null() tells before it is read.
    template <class Read>
    std::vector<std::invoke_result_t<Read>> array(const Read& read) {
        std::vector<std::invoke_result_t<Read>> all;
        for (std::size_t left = count(); left > 0 && ok(); --left)
            all.push_back(read());
        return all;
    }
    bool is_null() const { return Reader(*this).length() < 0; }
    template <class Read>
    std::vector<std::invoke_result_t<Read>> structs(const Read& read) {
        return array([&] {
            auto element = read();
            tags();
            return element;
        });
    }
    template <class Read>
    std::vector<Topic<std::invoke_result_t<Read>>> topics(const Read& read_partition) {
        return structs([&] { return Topic<std::invoke_result_t<Read>>{string(), structs(read_partition)}; });
    }
    std::vector<std::string_view> strings();
    std::vector<std::int32_t> i32s();
    std::vector<Topic<std::int32_t>> topic_numbers();  // whose partitions are plain numbers

  private:
    template <class Fixed>
    Fixed fixed() {
        Fixed value{};
        if (const std::string_view raw = in_.take(sizeof value); ok()) std::memcpy(&value, raw.data(), sizeof value);
        return value;
    }
    std::uint32_t varint();
    std::int64_t length();  // of bytes or an array; negative: null
    std::size_t count();
    void fail() { in_.take(SIZE_MAX); }

    WireReader in_;
    std::int16_t version_;
    bool is_flexible_;
    std::size_t elements_ = 0;
};

// Stops growing at response_bytes_max; ok() is false then.
class Writer {
  public:
    Writer(std::int16_t version, bool is_flexible) : version_(version), is_flexible_(is_flexible) {}

    bool ok() const { return ok_; }
    bool since(int version) const { return version_ >= version; }
    std::string take() { return std::exchange(out_, {}); }

    void raw(std::string_view value);
    void boolean(bool value) { i8(value ? 1 : 0); }
    void i8(std::int8_t value) { raw(bytes_of(value)); }
    void i16(std::int16_t value) { raw(bytes_of(be16(value))); }
    void i32(std::int32_t value) { raw(bytes_of(be32(value))); }
    void i64(std::int64_t value) { raw(bytes_of(be64(value))); }
    void code(Code value) { i16(static_cast<std::int16_t>(value)); }
    void uuid(const Uuid& value) { raw(bytes_of(value)); }
    void string(std::string_view value);          // cut to 32,767 bytes
    void string_or_null(std::string_view value);  // null if it is empty
    void bytes(std::string_view value);
    void count(std::size_t elements);  // begins an array
    void tags();                       // none

    // `write` gets each element.
    template <class Range, class Write>
    void structs(Range&& all, const Write& write) {
        count(std::size(all));
        for (auto at = std::begin(all); at != std::end(all) && ok_; ++at) {
            write(*at);
            tags();
        }
    }
    template <class Topics, class Write>
    void topics(Topics&& all, const Write& write_partition) {
        structs(all, [&](auto& topic) {
            string(topic.name);
            structs(topic.partitions, write_partition);
        });
    }
    void i32s(const std::vector<std::int32_t>& all);

  private:
    void varint(std::size_t value);

    std::string out_;
    std::int16_t version_;
    bool is_flexible_;
    bool ok_ = true;
};

}  // namespace weir::kafka

// Messages between processes. Each lists its fields once, for both directions:
//
//   void hello_fields(auto& wire, auto& hello) { wire(hello.name, hello.started_at_ms); }
//
// Integers, enums and ids have the width of their type, so a message needs golden bytes in its test. A bool has one
// byte. A string or a vector begins with its size as u32. The bytes are those of base/wire.h.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "base/wire.h"

#include <cstdint>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace weir {

class MessageWriter : public WireWriter {
  public:
    using WireWriter::WireWriter;

    void operator()(const auto&... fields) { (put(fields), ...); }
    void list(const auto& items, const auto& item_fields) {
        u32(static_cast<std::uint32_t>(items.size()));
        for (const auto& item : items)
            item_fields(item);
    }
    void flags(const auto&... bits) {  // in one byte, from its lowest bit on
        unsigned all = 0, at = 0;
        ((all |= (bits ? 1u : 0u) << at++), ...);
        u8(static_cast<std::uint8_t>(all));
    }
    // A field that travels as what `encode` makes of it. `decode` returns a Result.
    void coded(const auto& field, const auto& encode, const auto& /*decode*/) { put(std::invoke(encode, field)); }
    static bool goes_on() { return true; }  // for fields that an older program does not send

  private:
    template <class T>
    void put(const T& field) {
        if constexpr (std::is_same_v<T, bool>)
            flags(field);
        else if constexpr (std::is_enum_v<T>)
            put(static_cast<std::underlying_type_t<T>>(field));
        else if constexpr (std::is_integral_v<T>)
            raw(bytes_of(WireInt<T, std::endian::little>(field)));
        else if constexpr (std::is_same_v<T, std::string>)
            bytes(field);
        else if constexpr (std::is_same_v<T, ObjectId>)
            u64(field.packed());
        else if constexpr (requires { field.value; })
            put(field.value);
        else
            list(field, [this](const auto& item) { this->put(item); });
    }
};

// Hostile input is fine. Enums may get any value of their type: the caller checks them.
class MessageReader : public WireReader {
  public:
    using WireReader::WireReader;

    void operator()(auto&... fields) { (get(fields), ...); }
    void list(auto& items, const auto& item_fields) {  // an item takes a byte at least, which bounds them
        for (std::uint32_t count = u32(); count > 0 && ok(); --count)
            item_fields(items.emplace_back());
    }
    unsigned flags(auto&... bits) {  // returns the bits that it has no place for
        unsigned rest = u8();
        ((bits = (rest & 1) != 0, rest >>= 1), ...);
        return rest;
    }
    void coded(auto& field, const auto& encode, const auto& decode) {
        if (!status_) return;
        decltype(std::invoke(encode, field)) sent{};
        get(sent);
        auto decoded = decode(std::move(sent));
        require(decoded.has_value());
        if (decoded)
            field = std::move(decoded).value();
        else
            status_ = std::move(decoded).error();
    }
    bool goes_on() const { return ok() && !at_end(); }

    void require(bool is_sound) {  // otherwise ok() turns false
        if (!is_sound) (void)take(left() + 1);
    }
    bool is_whole() const { return ok() && at_end(); }
    const Status& status() const { return status_; }  // the error of a `decode`

  private:
    template <class T>
    void get(T& field) {
        if constexpr (std::is_same_v<T, bool>)
            field = u8() != 0;
        else if constexpr (std::is_enum_v<T> || std::is_integral_v<T>)
            field = static_cast<T>(sizeof(T) == 1 ? u8() : sizeof(T) == 2 ? u16() : sizeof(T) == 4 ? u32() : u64());
        else if constexpr (std::is_same_v<T, std::string>)
            field = bytes();
        else if constexpr (std::is_same_v<T, ObjectId>)
            field = ObjectId::from_packed(u64());
        else if constexpr (requires { field.value; })
            get(field.value);
        else
            list(field, [this](auto& item) { this->get(item); });
    }

    Status status_;
};

}  // namespace weir

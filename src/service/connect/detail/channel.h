// Carries the structs of messages.h between a server and a connector's process.
//
//   length u32 | the fields in their order, as base/message.h writes them. A variant begins with its index as u8
//
// The compiler finds the fields of a struct, so no message can leave one out.
#pragma once

#include "base/message.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace weir::connect {

struct AnyField {
    template <class T>
    operator T() const;  // NOLINT(google-explicit-constructor): it stands for a field of any type
};
template <class T, class... Fields>
constexpr std::size_t count_fields() {
    if constexpr (requires { T{Fields()..., AnyField()}; }) return count_fields<T, Fields..., AnyField>();
    return sizeof...(Fields);
}

// clang-format off
template <class T>
void with_fields(T& value, const auto& use) {
    constexpr std::size_t count = count_fields<std::remove_const_t<T>>();
    static_assert(count <= 7, "add a line for a message with more fields");
    if constexpr (count == 1) { auto& [a] = value; use(a); }
    if constexpr (count == 2) { auto& [a, b] = value; use(a, b); }
    if constexpr (count == 3) { auto& [a, b, c] = value; use(a, b, c); }
    if constexpr (count == 4) { auto& [a, b, c, d] = value; use(a, b, c, d); }
    if constexpr (count == 5) { auto& [a, b, c, d, e] = value; use(a, b, c, d, e); }
    if constexpr (count == 6) { auto& [a, b, c, d, e, f] = value; use(a, b, c, d, e, f); }
    if constexpr (count == 7) { auto& [a, b, c, d, e, f, g] = value; use(a, b, c, d, e, f, g); }
}
// clang-format on

// Reads a variant's index, and sets `value` to an empty alternative with that index.
template <class... Kinds>
void read_kind(MessageReader& in, std::variant<Kinds...>& value) {
    const std::size_t kind = in.u8();
    std::size_t at = 0;
    in.require(((at++ == kind && (value.template emplace<Kinds>(), true)) || ...));
}

// Writes, reads or measures a value.
template <class Wire, class T>
void carry(Wire& wire, T& value) {
    if constexpr (std::is_aggregate_v<T>) {
        with_fields(value, [&wire](auto&... fields) { (carry(wire, fields), ...); });
    } else if constexpr (requires { value.index(); }) {
        if constexpr (std::is_const_v<T>)
            wire(static_cast<std::uint8_t>(value.index()));
        else
            read_kind(wire, value);
        std::visit([&wire](auto& one) { carry(wire, one); }, value);
    } else if constexpr (std::is_scalar_v<T> || std::is_same_v<const T, const std::string>) {
        wire(value);
    } else {
        wire.list(value, [&wire](auto& item) { carry(wire, item); });
    }
}

// Measures a message first, so that its buffer is allocated once. A message may have many megabytes.
struct MessageSize {
    std::size_t bytes = 0;
    void operator()(const std::string& text) { bytes += sizeof(le32) + text.size(); }
    void operator()(const auto& number) { bytes += sizeof number; }
    void list(const auto& items, const auto& measure) {
        bytes += sizeof(le32);
        for (const auto& item : items)
            measure(item);
    }
};

// Returns the encoded parts, preceded by their total length.
std::string encode_message(const auto&... parts) {
    MessageSize size;
    (carry(size, parts), ...);
    std::string bytes;
    bytes.reserve(sizeof(le32) + size.bytes);
    MessageWriter out(bytes);
    out.u32(static_cast<std::uint32_t>(size.bytes));
    (carry(out, parts), ...);
    return bytes;
}

// `bytes` is a message without its length prefix. Errors: io.
template <class T>
Result<T> decode_message(std::string_view bytes) {
    MessageReader in(bytes);
    std::conditional_t<std::is_void_v<T>, std::monostate, T> value{};
    carry(in, value);
    if (!in.is_whole()) return Error{Errc::io, "a message between the server and a connector's process is damaged"};
    if constexpr (std::is_void_v<T>)
        return {};
    else
        return value;
}

template <class T, class... Kinds>
constexpr std::uint8_t kind_among(const std::variant<Kinds...>* /*unused*/) {
    static_assert((std::is_same_v<T, Kinds> || ...), "the variant lacks this message");
    std::uint8_t before = 0;
    (void)((std::is_same_v<T, Kinds> || (++before, false)) || ...);
    return before;
}

// Calls block, and ask `gives_up` a few times a second, unless it is null. Errors: cancelled (it said so), io (the
// other end is gone).
class Channel {
  public:
    Channel(int socket, std::function<bool()> gives_up) : socket_(socket), gives_up_(std::move(gives_up)) {}

    Status send(std::string_view encoded) const;
    template <class Variant, class T>
    Status send_as(const T& one) const {  // encodes `one` as a Variant, without copying it into one
        return send(encode_message(kind_among<T>(static_cast<const Variant*>(nullptr)), one));
    }
    template <class T>
    Result<T> receive() const {
        const Result<std::string> bytes = receive_bytes();
        return bytes ? decode_message<T>(bytes.value()) : Result<T>(bytes.error());
    }

  private:
    Status wait_for(short event) const;
    Result<std::string> read(std::size_t size) const;
    Result<std::string> receive_bytes() const;

    int socket_;
    std::function<bool()> gives_up_;
};

}  // namespace weir::connect

// Joins text and integers in one call: concat("there are ", count, " views"). A chain of + makes a temporary for each
// part, and the compiler expands all of them in place.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>

namespace weir {

// Borrows its text. A char is a letter, and other integers are decimal. A bool, an enum or a double does not compile.
class TextPart {
  public:
    // NOLINTBEGIN(google-explicit-constructor): the parts are written without a type
    TextPart(std::string_view text) : text_(text.data()), number_(text.size()) {}
    TextPart(const std::string& text) : text_(text.data()), number_(text.size()) {}
    TextPart(const char* text) : TextPart(std::string_view(text)) {}
    template <std::integral Integer>
    requires(!std::is_same_v<Integer, bool>) TextPart(Integer number)
        : number_(static_cast<std::uint64_t>(static_cast<std::int64_t>(number))),
          kind_(std::is_same_v<Integer, char> ? Kind::letter
                : std::is_signed_v<Integer>   ? Kind::integer
                                              : Kind::natural) {}
    template <class Holder>  // of an integer, such as le32
    requires std::is_class_v<Holder> && std::is_convertible_v<const Holder&, std::uint64_t> TextPart(
        const Holder& holder)
        : TextPart(+holder) {}
    // NOLINTEND(google-explicit-constructor)

    void append_to(std::string& out) const;

  private:
    enum class Kind : std::uint8_t { text, letter, integer, natural };
    const char* text_ = nullptr;
    std::uint64_t number_ = 0;  // of a text: its size
    Kind kind_ = Kind::text;
};

std::string concat_parts(std::initializer_list<TextPart> parts);
void append_parts(std::string& out, std::initializer_list<TextPart> parts);

[[gnu::always_inline]] inline std::string concat(const auto&... parts) {
    return concat_parts({parts...});
}

// No part may be a view of `out`.
[[gnu::always_inline]] inline void append_all(std::string& out, const auto&... parts) {
    append_parts(out, {parts...});
}

}  // namespace weir

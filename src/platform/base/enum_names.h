// The names of an enum's values, for the places where they are stored, sent or shown. An enum lists them beside its
// definition, in the order of its values:
//
//   enum class Color : std::uint8_t { red, green };
//   constexpr auto enum_names(Color /*unused*/) { return std::array{"red", "green"}; }
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string_view>

namespace weir {

template <class Enum>
concept NamedEnum = requires(Enum value) {
    enum_names(value);
};

template <NamedEnum Enum>
constexpr const char* enum_name(Enum value) {
    return enum_names(value).at(static_cast<std::size_t>(value));
}

// Returns nothing if no value has exactly this name.
template <NamedEnum Enum>
constexpr std::optional<Enum> parse_enum(std::string_view name) {
    constexpr auto names = enum_names(Enum());
    for (std::size_t i = 0; i < names.size(); i++)
        if (name == names[i]) return static_cast<Enum>(i);
    return std::nullopt;
}

}  // namespace weir

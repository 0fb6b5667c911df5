// Errors as PostgreSQL reports them. They have an SQLSTATE, which says more than an Errc.
#pragma once

#include "base/result.h"
#include "pgsql/translate.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <variant>

namespace weir::postgres {

using pgsql::Problem;

// A Result with a Problem as its error. TRY works with it.
template <class T = std::monostate>
class [[nodiscard]] Checked {
  public:
    Checked() = default;
    Checked(T value) : state_(std::move(value)) {}            // NOLINT: reads as `return value;`
    Checked(Problem problem) : state_(std::move(problem)) {}  // NOLINT: reads as `return Problem{...};`

    explicit operator bool() const { return state_.index() == 0; }
    T& value() & { return std::get<0>(state_); }
    T value() && { return std::get<0>(std::move(state_)); }
    Problem& error() { return std::get<1>(state_); }

  private:
    std::variant<T, Problem> state_;
};

inline std::int64_t count_characters(std::string_view text) {
    return std::ranges::count_if(text, [](char c) { return (c & 0xC0) != 0x80; });
}

// With a position in characters of what the client has sent. `text` begins there at `character`.
template <class T>
Checked<T> located(Checked<T> checked, std::string_view text, std::int64_t character) {
    if (checked || checked.error().position < 0) return checked;
    std::int64_t& position = checked.error().position;
    position = character < 0 ? -1 : character + count_characters(text.substr(0, static_cast<std::size_t>(position)));
    return checked;
}

}  // namespace weir::postgres

// Errors as PostgreSQL reports them. They have an SQLSTATE, which says more than an Errc.
#pragma once

#include "base/result.h"
#include "pgsql/translate.h"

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

}  // namespace weir::postgres

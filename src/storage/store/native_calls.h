// Scalar functions as a scan calls them, without SQLite. Each one stands beside the function that SQLite calls, and
// shares its code.
#pragma once

#include "store/value.h"

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::store {

// A function of one argument that is not NULL. Its other arguments are fixed.
struct NativeCall {
    // nullopt: SQLite must compute it, because it converts the value, warns or fails. A text is held by `scratch`.
    std::function<std::optional<Value>(const Value& value, std::string& scratch)> compute = {};
    bool gives_text = false;  // otherwise numbers
};

// `fixed` are the other arguments, in their order. `compute` is empty if only SQLite can call the function with them.
NativeCall native_call(std::string_view name, std::span<const Value> fixed);

namespace detail {
// The parts of native_call(), by the files of their functions. All but the field of a time are integers in `fixed`.
NativeCall native_exact_call(std::string_view name, std::span<const Value> fixed);
NativeCall native_round(std::span<const Value> fixed);
NativeCall native_time_part(std::string_view field);
NativeCall native_change_of_case(bool to_upper);
}  // namespace detail

}  // namespace weir::store

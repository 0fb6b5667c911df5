// Which functions an expression over events may call, what they do with their arguments, and why others are refused.
// All of it follows from types/functions.h.
#include "store/detail/guards.h"
#include "types/functions.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

namespace weir::store::detail {

namespace {

constexpr std::size_t as_scalar = 2;  // so many arguments choose the min() that is no aggregate

// The first of these that a function takes decides.
constexpr std::pair<types::Takes, Takes> guarded_arguments[] = {
    {types::Takes::format, Takes::format},           {types::Takes::size, Takes::size},
    {types::Takes::time_format, Takes::time_format}, {types::Takes::moment, Takes::time},
    {types::Takes::patch, Takes::json_patch},        {types::Takes::path, Takes::json_edits}};

Takes reading_of(const types::Parameters& parameters) {
    const std::span<const types::Takes> all(parameters.takes.data(), parameters.count);
    for (const auto& [argument, reading] : guarded_arguments)
        if (std::ranges::count(all, argument) > 0) return reading;
    if (parameters.at(0) == types::Takes::json_value) return Takes::json;
    if (parameters.at(1) == types::Takes::json_value) return Takes::json_pairs;
    const auto is_text = [](types::Takes one) { return one == types::Takes::text || one == types::Takes::document; };
    if (!is_text(parameters.at(0))) return Takes::values;
    return all.size() > 1 && std::ranges::count_if(all, is_text) == 1 ? Takes::first_text : Takes::text;
}

GivesReal reals_of(types::Gives gives) {
    if (gives.rule == types::Rule::common || gives.rule == types::Rule::first) return GivesReal::passes;
    const bool is_other = gives.type != types::Type::real && gives.type != types::Type::any;
    return gives.rule == types::Rule::fixed && is_other ? GivesReal::never : GivesReal::maybe;
}

}  // namespace

const KnownFunction* known_function(std::string_view name) {
    static const std::vector<KnownFunction> known = [] {
        std::vector<KnownFunction> all;
        for (const types::Function& row : types::all_functions())
            if (row.kind == types::Kind::scalar && row.flows < types::Flows::never)
                all.push_back({row.name, reading_of(row.parameters), reals_of(row.gives)});
        return all;
    }();
    const auto found = std::ranges::find(known, name, &KnownFunction::name);
    return found == known.end() ? nullptr : &*found;
}

std::string why_refused(std::string_view name, Use use, int semantics) {
    const types::Function* row = types::find_function(name, as_scalar);
    const types::Kind kind = row == nullptr ? types::Kind::scalar : row->kind;
    const types::Flows flows = row == nullptr ? types::Flows::never : row->flows;
    const std::string call = concat(name, name.starts_with("current_") ? "" : "()");
    if (kind == types::Kind::aggregate)
        return call + " is not allowed here: it is an aggregate, and this expression sees only one row";
    if (kind == types::Kind::window)
        return call + " is not allowed here: it is a window function, and this expression sees only one row";
    if (flows == types::Flows::clock)
        return call + " is not allowed here: it depends on the clock, and a replay must give the same result";
    if (flows == types::Flows::chance) return call + " is not allowed here: it is not deterministic";
    if (flows == types::Flows::never)
        return call + " is not allowed here: its result may depend on more than its arguments";
    if (types::is_allowed(*row, semantics, use == Use::again)) return {};
    return concat(call, " is not allowed in a view with SEMANTICS ", semantics,
                  ": its last digits depend on the machine's mathematics library there, so replicas could differ");
}

}  // namespace weir::store::detail

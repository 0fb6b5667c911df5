#include "base/doubts.h"

#include "base/reason.h"

#include <algorithm>
#include <array>

namespace weir {
namespace {

struct RefusedDoubt {
    WarningCode code;
    SqlUse from;
    Reason reason;
};

// Any other doubt stays a warning, because it is advice, or because a sender's event can cause it.
constexpr auto refused_doubts = std::to_array<RefusedDoubt>({
    {WarningCode::almost_now, SqlUse::query, Reason::mismatched_types},
    {WarningCode::assumed_unit, SqlUse::query, Reason::mismatched_types},
    {WarningCode::lost_digits, SqlUse::query, Reason::invalid_value},
    {WarningCode::misleading_syntax, SqlUse::query, Reason::misread_syntax},
    {WarningCode::mixed_types, SqlUse::query, Reason::mismatched_types},
    {WarningCode::not_a_number, SqlUse::query, Reason::mismatched_literal},
    {WarningCode::outer_name, SqlUse::query, Reason::ambiguous_column},
    {WarningCode::outer_result, SqlUse::query, Reason::ambiguous_column},
    {WarningCode::search_term, SqlUse::query, Reason::invalid_value},
    {WarningCode::self_comparison, SqlUse::query, Reason::ambiguous_column},
    {WarningCode::several_rows, SqlUse::query, Reason::several_rows},
    {WarningCode::unbound_condition, SqlUse::query, Reason::ambiguous_column},
    {WarningCode::undefined_order, SqlUse::query, Reason::misread_syntax},
    {WarningCode::ungrouped_column, SqlUse::query, Reason::misplaced_aggregate},

    {WarningCode::hidden_member, SqlUse::definition, Reason::ambiguous_column},
    {WarningCode::misspelt_member, SqlUse::definition, Reason::no_such_column},
    {WarningCode::unmatched_key, SqlUse::definition, Reason::mismatched_types},

    {WarningCode::bare_number, SqlUse::change, Reason::mismatched_types},
    {WarningCode::changed_meaning, SqlUse::change, Reason::none},
    {WarningCode::outdated_view, SqlUse::change, Reason::none},
    {WarningCode::unknown_partner, SqlUse::change, Reason::none},
    {WarningCode::unreadable_value, SqlUse::change, Reason::invalid_value},
});

const RefusedDoubt* refused_doubt(WarningCode code) {
    const auto found = std::ranges::find(refused_doubts, code, &RefusedDoubt::code);
    return found == refused_doubts.end() ? nullptr : &*found;
}

}  // namespace

bool is_refused(WarningCode code, SqlUse use) {
    const RefusedDoubt* refused = refused_doubt(code);
    return refused != nullptr && use >= refused->from;
}

Error refusal_of_doubt(const Warning& doubt, std::string_view effect) {
    const RefusedDoubt* refused = refused_doubt(doubt.code);
    Error error{Errc::invalid_argument, doubt.text};
    const bool advises_cast = doubt.code == WarningCode::unreadable_value;
    const bool ends_with_question = !advises_cast && doubt.text.ends_with('?');
    if (advises_cast) error.detail += ". To get NULL for such a value, write TRY_CAST(x AS type)";
    if (!effect.empty()) error.detail.append(ends_with_question ? " " : ". ").append(effect);
    return with_reason(refused == nullptr ? Reason::none : refused->reason, std::move(error));
}

Status refuse_doubts(SqlUse use, const Warnings& warnings, std::string_view effect) {
    // A doubt that is refused in more uses is more certain, and its message says more.
    for (const SqlUse first : {SqlUse::query, SqlUse::definition, SqlUse::change})
        for (const Warning& warning : warnings)
            if (first <= use && is_refused(warning.code, first)) return refusal_of_doubt(warning, effect);
    return {};
}

}  // namespace weir

#include "base/warning.h"

#include "base/concat.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

namespace weir {
namespace {

constexpr std::string_view before_instead = "\nSearch for: ";  // the text of a near miss has one line

struct DescribedCode {
    std::string_view name;  // empty: the value is no code
    WarningClass warning_class = WarningClass::doubt;
};

DescribedCode described(WarningCode code) {
    switch (code) {
        case WarningCode::other:
            return {"other", WarningClass::doubt};
        case WarningCode::mixed_types:
            return {"mixed_types", WarningClass::doubt};
        case WarningCode::assumed_unit:
            return {"assumed_unit", WarningClass::doubt};
        case WarningCode::misleading_syntax:
            return {"misleading_syntax", WarningClass::doubt};
        case WarningCode::ungrouped_column:
            return {"ungrouped_column", WarningClass::doubt};
        case WarningCode::outer_name:
            return {"outer_name", WarningClass::doubt};
        case WarningCode::unknown_member:
            return {"unknown_member", WarningClass::doubt};
        case WarningCode::unreadable_value:
            return {"unreadable_value", WarningClass::doubt};
        case WarningCode::several_rows:
            return {"several_rows", WarningClass::doubt};
        case WarningCode::lost_digits:
            return {"lost_digits", WarningClass::doubt};
        case WarningCode::unmatched_key:
            return {"unmatched_key", WarningClass::doubt};
        case WarningCode::undefined_order:
            return {"undefined_order", WarningClass::doubt};
        case WarningCode::search_term:
            return {"search_term", WarningClass::doubt};
        case WarningCode::changed_meaning:
            return {"changed_meaning", WarningClass::doubt};
        case WarningCode::untyped_column:
            return {"untyped_column", WarningClass::doubt};
        case WarningCode::withheld:
            return {"withheld", WarningClass::doubt};
        case WarningCode::not_current:
            return {"not_current", WarningClass::incomplete};
        case WarningCode::behind:
            return {"behind", WarningClass::incomplete};
        case WarningCode::rejected_rows:
            return {"rejected_rows", WarningClass::incomplete};
        case WarningCode::left_out:
            return {"left_out", WarningClass::incomplete};
        case WarningCode::cut_events:
            return {"cut_events", WarningClass::incomplete};
        case WarningCode::slow_flow:
            return {"slow_flow", WarningClass::cost};
        case WarningCode::unbounded_growth:
            return {"unbounded_growth", WarningClass::cost};
        case WarningCode::delays_others:
            return {"delays_others", WarningClass::cost};
        case WarningCode::duplicates:
            return {"duplicates", WarningClass::notice};
        case WarningCode::lost_rows:
            return {"lost_rows", WarningClass::notice};
        case WarningCode::kept_rows:
            return {"kept_rows", WarningClass::notice};
        case WarningCode::changed_values:
            return {"changed_values", WarningClass::notice};
        case WarningCode::unmasked_values:
            return {"unmasked_values", WarningClass::notice};
        case WarningCode::flow_behavior:
            return {"flow_behavior", WarningClass::notice};
        case WarningCode::breaks_stored_sql:
            return {"breaks_stored_sql", WarningClass::notice};
        case WarningCode::affects_connector:
            return {"affects_connector", WarningClass::notice};
        case WarningCode::would_be_refused:
            return {"would_be_refused", WarningClass::notice};
        case WarningCode::outcome:
            return {"outcome", WarningClass::notice};
        case WarningCode::hidden_member:
            return {"hidden_member", WarningClass::doubt};
        case WarningCode::self_comparison:
            return {"self_comparison", WarningClass::doubt};
        case WarningCode::outer_result:
            return {"outer_result", WarningClass::doubt};
        case WarningCode::unbound_condition:
            return {"unbound_condition", WarningClass::doubt};
        case WarningCode::not_a_number:
            return {"not_a_number", WarningClass::doubt};
        case WarningCode::almost_now:
            return {"almost_now", WarningClass::doubt};
        case WarningCode::outdated_view:
            return {"outdated_view", WarningClass::doubt};
        case WarningCode::stops_flows:
            return {"stops_flows", WarningClass::doubt};
        case WarningCode::doubtful_input:
            return {"doubtful_input", WarningClass::doubt};
        case WarningCode::postgres_difference:
            return {"postgres_difference", WarningClass::notice};
        case WarningCode::visible_sql:
            return {"visible_sql", WarningClass::notice};
        case WarningCode::near_miss:
            return {"near_miss", WarningClass::doubt};
        case WarningCode::unknown_partner:
            return {"unknown_partner", WarningClass::doubt};
        case WarningCode::unequal_to_numbers:
            return {"unequal_to_numbers", WarningClass::doubt};
        case WarningCode::customers:
            return {"customers", WarningClass::notice};
        case WarningCode::unknown_setting:
            return {"unknown_setting", WarningClass::notice};
        case WarningCode::copied_view:
            return {"copied_view", WarningClass::notice};
        case WarningCode::unread_member:
            return {"unread_member", WarningClass::notice};
        case WarningCode::bare_number:
            return {"bare_number", WarningClass::doubt};
        case WarningCode::misspelt_member:
            return {"misspelt_member", WarningClass::doubt};
        case WarningCode::text_order:
            return {"text_order", WarningClass::doubt};
        case WarningCode::key_spelling:
            return {"key_spelling", WarningClass::doubt};
        case WarningCode::shadowed_alias:
            return {"shadowed_alias", WarningClass::doubt};
        case WarningCode::may_round:
            return {"may_round", WarningClass::doubt};
        case WarningCode::unlikely_value:
            return {"unlikely_value", WarningClass::doubt};
        case WarningCode::one_incident:
            return {"one_incident", WarningClass::doubt};
    }
    return {};
}

}  // namespace

Warning::Warning(WarningCode its_code, std::string its_text) : code(its_code), text(std::move(its_text)) {}

WarningClass class_of(WarningCode code) {
    return described(code).warning_class;
}

std::string_view name_of(WarningCode code) {
    return described(code).name;
}

std::string_view name_of(WarningClass warning_class) {
    constexpr std::array<std::string_view, 4> names = {"doubt", "incomplete", "cost", "notice"};
    return names.at(static_cast<std::size_t>(warning_class));
}

void add_once(Warnings& warnings, Warning warning) {
    if (std::ranges::find(warnings, warning) == warnings.end()) warnings.push_back(std::move(warning));
}

void add_all(Warnings& warnings, const Warnings& more) {
    for (const Warning& warning : more)
        add_once(warnings, warning);
}

void add_all(Warnings& warnings, WarningCode code, const std::vector<std::string>& texts) {
    for (const std::string& text : texts)
        add_once(warnings, {code, text});
}

std::vector<std::string> texts_of(const Warnings& warnings) {
    std::vector<std::string> texts;
    texts.reserve(warnings.size());
    for (const Warning& warning : warnings)
        texts.push_back(warning.text);
    return texts;
}

std::string sent_warning(const Warning& warning) {
    return concat("[", name_of(warning.code), "] ", warning.text, warning.instead.empty() ? "" : before_instead,
                  warning.instead);
}

Result<Warning> received_warning(std::string_view sent) {
    for (auto code = WarningCode::other; !name_of(code).empty(); code = WarningCode(static_cast<int>(code) + 1)) {
        const std::string head = sent_warning({code, ""});
        if (!sent.starts_with(head)) continue;
        sent.remove_prefix(head.size());
        const std::size_t end = code == WarningCode::near_miss ? sent.find(before_instead) : sent.npos;
        Warning warning(code, std::string(sent.substr(0, end)));
        if (end != sent.npos) warning.instead = sent.substr(end + before_instead.size());
        return warning;
    }
    return Warning(WarningCode::other, std::string(sent));
}

}  // namespace weir

// The warnings that come with a statement's result. Callers tell them apart by code or class, never by their text.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir {

enum class WarningClass : std::uint8_t {
    doubt,       // the statement may not mean what its author meant
    incomplete,  // it means what it says, but the data that it read or stored lacks something
    cost,        // it takes much time or space
    notice,      // it has an effect that its author should know
};

// Clients see the names, so they never change. warning.cc gives each code its name and class.
enum class WarningCode : std::uint8_t {
    other,  // from a node of a version that has no codes
    mixed_types,
    assumed_unit,
    misleading_syntax,
    ungrouped_column,
    outer_name,
    unknown_member,
    unreadable_value,
    several_rows,
    lost_digits,
    unmatched_key,
    undefined_order,
    search_term,
    changed_meaning,
    untyped_column,
    withheld,
    not_current,
    behind,
    rejected_rows,
    left_out,
    slow_flow,
    unbounded_growth,
    delays_others,
    duplicates,
    lost_rows,
    kept_rows,
    changed_values,
    unmasked_values,
    flow_behavior,
    breaks_stored_sql,
    affects_connector,
    would_be_refused,
    outcome,
    hidden_member,
    self_comparison,
    outer_result,
    unbound_condition,
    not_a_number,
    almost_now,
    outdated_view,
    stops_flows,
    doubtful_input,
    postgres_difference,
    visible_sql,
    near_miss,
    unknown_partner,
    unequal_to_numbers,
    cut_events,
    customers,
    unknown_setting,
    copied_view,
    unread_member,
    bare_number,
    misspelt_member,
    text_order,
    key_spelling,
    shadowed_alias,
    may_round,
    unlikely_value,
    one_incident,
};

struct Warning {
    Warning() = default;
    Warning(WarningCode its_code, std::string its_text);
    bool operator==(const Warning&) const = default;

    WarningCode code = WarningCode::other;
    std::string text;
    std::string instead = {};  // of a near_miss: the whole search in its looser spelling
};
using Warnings = std::vector<Warning>;

WarningClass class_of(WarningCode code);
std::string_view name_of(WarningCode code);
std::string_view name_of(WarningClass warning_class);

void add_once(Warnings& warnings, Warning warning);
void add_all(Warnings& warnings, const Warnings& more);  // each once
void add_all(Warnings& warnings, WarningCode code, const std::vector<std::string>& texts);
std::vector<std::string> texts_of(const Warnings& warnings);

// Between processes, a warning is "[code] text", which a node without codes can show as it is. Reading never fails:
// a text without a known code gets the code `other`. It returns a Result only to fit MessageReader::coded().
std::string sent_warning(const Warning& warning);
Result<Warning> received_warning(std::string_view sent);

// For the fields of a message (base/message.h).
void warning_list(auto& wire, auto& warnings) {
    wire.list(warnings, [&wire](auto& warning) { wire.coded(warning, sent_warning, received_warning); });
}

}  // namespace weir

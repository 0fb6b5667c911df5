#include "record/detail/day_columns.h"

#include "base/text.h"
#include "base/utf8.h"
#include "record/detail/type_trials.h"
#include "record/subtypes.h"
#include "record/time_rule.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {
namespace {

std::optional<std::size_t> choice_named(const ProposedColumn& column, std::string_view type) {
    const auto found = std::ranges::find(column.choices, type, &TypeChoice::type);
    if (found == column.choices.end()) return std::nullopt;
    return static_cast<std::size_t>(found - column.choices.begin());
}

bool is_proposed_as(const ProposedColumn& column, std::string_view type) {
    return column.choices[column.chosen].type == type;
}

std::string with_format(std::string_view type, const std::string& format) {
    return format.empty() ? std::string(type) : concat(type, " FORMAT '", format, "'");
}

// A timestamp at midnight is not a day, because the next file may have other times.
bool add_date_choice(const std::vector<std::string>& texts, ProposedColumn& column) {
    if (!is_proposed_as(column, "TIMESTAMP")) return false;
    const auto rule = TimeRule::make(column.time_format, "", "");
    const TimeRule* const reader = rule && !column.time_format.empty() ? rule.value().get() : nullptr;
    const auto is_day = [reader](const std::string& text) {
        return text.find(':') == std::string::npos && date_of_text(text, reader);
    };
    if (!std::ranges::all_of(texts, is_day)) return false;
    column.choices.push_back({"DATE", with_format("DATE", column.time_format)});
    return true;
}

bool add_time_choice(const std::vector<std::string>& texts, ProposedColumn& column) {
    if (!is_proposed_as(column, "TEXT") || choice_named(column, "TIME")) return false;
    for (const std::string format : {"", "%I:%M %p", "%I:%M:%S %p"}) {
        const auto rule = format.empty() ? nullptr : TimeRule::make_for_time_of_day(format).value();
        const auto is_time = [&rule](const std::string& text) {
            return time_of_day_of_text(text, rule.get()).has_value();
        };
        if (!std::ranges::all_of(texts, is_time)) continue;
        column.choices.push_back({"TIME", with_format("TIME", format)});
        return true;
    }
    return false;
}

// Says whether a ZONE would change one of its times. A text log has a note of its own.
bool has_local_times(const std::vector<std::string>& texts, const ProposedColumn& column) {
    if (!is_proposed_as(column, "TIMESTAMP") || !column.zone.empty() || !column.pattern.empty()) return false;
    const auto utc = TimeRule::make(column.time_format, "", ""),
               other = TimeRule::make(column.time_format, "Asia/Tokyo", "");
    return utc && other && std::ranges::any_of(texts, [&](const std::string& text) {
               return utc.value()->read(text) != other.value()->read(text);
           });
}

// Returns the name without the first of these words that it has: "_order_" for order_date.
std::optional<std::string> name_without(const ProposedColumn& column, std::initializer_list<std::string_view> words) {
    std::string name = concat("_", column.name, "_");
    for (const std::string_view word : words) {
        const std::size_t at = name.find(concat(word, "_"));
        if (at != std::string::npos) return name.erase(at, word.size());
    }
    return std::nullopt;
}

// 3:45 may also be the length of a song, so the names must match, as order_date and order_time do.
bool is_clock_of(const ProposedColumn& day, const ProposedColumn& clock) {
    const auto stem = name_without(day, {"date", "day", "datum", "fecha", "data"});
    const auto own = name_without(clock, {"time", "uhrzeit", "zeit", "heure", "hora", "ora", "tijd", "hour"});
    return own && (own == stem || *own == "__");
}

}  // namespace

void propose_days(const Sample& sample, const SampledValues& sampled, Proposal& proposal) {
    std::vector<std::string> days, local;
    for (std::size_t c = 0; c < proposal.columns.size(); ++c) {
        ProposedColumn& column = proposal.columns[c];
        if (column.values == 0 || (!is_proposed_as(column, "TIMESTAMP") && !is_proposed_as(column, "TEXT"))) continue;
        const std::vector<std::string> texts = present_texts(sampled.fields[c], sampled.table.has_value());
        const bool is_day = add_date_choice(texts, column);
        if (is_day) days.push_back(column.name);
        if (!is_day && !sample.time_zone.empty() && column.zone.empty() && is_proposed_as(column, "TIMESTAMP"))
            column.zone = sample.time_zone;
        if (!is_day && has_local_times(texts, column)) local.push_back(column.name);
        const bool is_time = add_time_choice(texts, column) && name_without(column, {"time", "zeit", "_at"});
        if (sample.wants_dates && (is_day || is_time)) column.chosen = column.choices.size() - 1;
    }
    if (!local.empty())
        proposal.notes.push_back(concat("the times of ", local.size() == 1 ? "column " : "columns ",
                                        cut_utf8(join_with(local, ", "), 200),
                                        " name no zone, so they are read as UTC unless you choose one (--time-zone)"));
    if (days.empty() || sample.wants_dates) return;
    proposal.notes.push_back(concat(days.size() == 1 ? "column " : "columns ", cut_utf8(join_with(days, ", "), 200),
                                    days.size() == 1 ? " has" : " have",
                                    " only days, which a TIMESTAMP stores as midnight UTC. --dates declares a DATE"));
}

void propose_event_clock(Proposal& proposal) {
    if (!proposal.event_time) return;
    const ProposedColumn& day = proposal.columns[*proposal.event_time];
    for (std::size_t c = 0; c < proposal.columns.size() && choice_named(day, "DATE"); ++c) {
        ProposedColumn& clock = proposal.columns[c];
        const std::optional<std::size_t> choice = choice_named(clock, "TIME");
        if (!choice || clock.values < proposal.rows || !is_clock_of(day, clock)) continue;
        clock.chosen = *choice;
        proposal.event_clock = c;
        return;
    }
}

}  // namespace weir::record

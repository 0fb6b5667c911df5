#include "record/proposal.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "record/detail/day_columns.h"
#include "record/detail/log_columns.h"
#include "record/detail/sampled_values.h"
#include "record/detail/type_trials.h"
#include "record/members.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

namespace weir::record {
namespace {

// A header goes to the column of exactly its name, whatever that column reads. So no name may be another field's label.
std::string free_name(const SampledField& field, const SampledValues& sampled, const Sample& sample,
                      const std::vector<ProposedColumn>& earlier) {
    std::string stem = snake_name(field.label);
    if (stem.empty() || is_digit(stem[0])) stem.insert(0, "c");
    std::string name = stem;
    const auto has_it = [&name](const auto& column) { return same_text(column.name, name); };
    const auto is_label = [&](const SampledField& other) { return &other != &field && other.label == name; };
    for (int n = 2; std::ranges::any_of(sample.present, has_it) || std::ranges::any_of(earlier, has_it) ||
                    std::ranges::any_of(sampled.fields, is_label);
         ++n)
        name = concat(stem, "_", n);
    return name;
}

// One column whose dates show their order decides for those whose dates do not.
void settle_date_order(const std::vector<TimeFormats>& formats, DateOrder given, Proposal& proposal) {
    bool shows_day = false, shows_month = false;
    for (const TimeFormats& one : formats) {
        if (!one.reads_all) continue;
        shows_day = shows_day || one.order == DateOrder::day_first;
        shows_month = shows_month || one.order == DateOrder::month_first;
        if (one.order == DateOrder::unknown && proposal.ordered_date.empty()) proposal.ordered_date = one.ordered_date;
    }
    proposal.date_order = given;
    if (given == DateOrder::unknown && shows_day != shows_month)
        proposal.date_order = shows_day ? DateOrder::day_first : DateOrder::month_first;
}

// An event without its time is rejected, so the column must have one in each row, unless it has a MATCH.
void choose_event_time(Proposal& proposal) {
    constexpr auto usual =
        std::to_array<std::string_view>({"timestamp", "event_time", "time", "ts", "datetime", "created_at", "date"});
    constexpr std::int64_t future_days_max = 36'500;  // of MAX FUTURE
    std::tuple<bool, bool, std::ptrdiff_t> best;
    for (std::size_t c = 0; c < proposal.columns.size(); ++c) {
        const ProposedColumn& column = proposal.columns[c];
        const std::string& type = column.choices[column.chosen].type;
        if (type != "TIMESTAMP" && type != "DATE") continue;
        if (column.values < proposal.rows && column.pattern.empty()) continue;
        if (column.future_days > future_days_max) continue;
        const std::tuple rank{column.future_days > 0, !column.pair.empty(),
                              std::ranges::find(usual, column.name) - usual.begin()};
        if (proposal.event_time && rank >= best) continue;
        best = rank;
        proposal.event_time = c;
    }
}

// Whether the values count the rows, as those of the next file will do again.
bool numbers_rows(const SampledField& field) {
    const auto number = [&field](std::size_t at) { return number_from<std::int64_t>(field.values[at].text); };
    return number(0) == 0 || number(0) == 1;
}

// Even with IF IDENTICAL, a DEDUP KEY discards rows. So it is proposed only if the whole file shows that it discards
// none.
void choose_id(const Sample& sample, const SampledValues& sampled, Proposal& proposal) {
    const std::string plural = snake_name(sample.stream);
    const std::array<std::string, 6> usual{"event_id", "uuid",         "message_id",
                                           "id",       plural + "_id", plural.substr(0, plural.size() - 1) + "_id"};
    for (const std::string& name : usual) {
        const auto column = std::ranges::find(proposal.columns, name, &ProposedColumn::name);
        if (column == proposal.columns.end() || !column->pair.empty() || proposal.rows < 2) continue;
        const auto place = static_cast<std::size_t>(column - proposal.columns.begin());
        const std::string& type = column->choices[column->chosen].type;
        if (type != "TEXT" && type != "INTEGER") continue;
        if (!column->is_unique) {
            const auto repeated = std::ranges::count_if(
                sampled.fields[place].values, [](const auto& value) { return value.rows > 1 && !value.text.empty(); });
            if (repeated == 0 || proposal.repeated_id) continue;
            proposal.repeated_id = place;
            proposal.repeated_ids = repeated;
            continue;
        }
        proposal.repeated_id.reset();  // another column tells the rows apart
        // A bare number may also name something that the next file has again, such as a county.
        if (sample.is_whole && !numbers_rows(sampled.fields[place]) && (name != "id" || type == "TEXT"))
            proposal.id = place;
        else
            proposal.notes.push_back(
                concat(name, " may be an id, but ",
                       sample.is_whole ? "the next file may use the same numbers" : "only the first rows were checked",
                       ". If no two events ever share it, make it the DEDUP KEY"));
        return;
    }
}

// A row of units below the header would make every column of numbers TEXT.
void note_units(const SampledValues& sampled, Proposal& proposal) {
    std::vector<std::string> units;
    for (std::size_t c = 0; c < proposal.columns.size(); ++c) {
        const ProposedColumn& column = proposal.columns[c];
        const auto real = std::ranges::find(column.choices, "REAL", &TypeChoice::type);
        if (column.values < 3 || column.first_values.empty() || column.first_values[0].empty()) continue;
        if (real->rejected == 1 && real->first_rejected == column.first_values[0] &&
            sampled.fields[c].values.size() > 1)
            units.push_back(concat('"', column.first_values[0], "\" in ", column.name));
    }
    if (units.empty()) return;
    units.resize(std::min<std::size_t>(units.size(), 3));
    proposal.notes.push_back(concat("the first row has text above numbers (", join_with(units, ", "),
                                    "). If it holds units, remove it from the file, because it is stored as an event "
                                    "and makes those columns TEXT"));
}

Result<Proposal> propose_from(const Sample& sample) {
    Proposal proposal;
    SampledValues sampled = TRY(sample_values(sample, proposal));
    if (sampled.fields.empty() && sample.is_table == true)
        return Error{Errc::invalid_argument, "the table has no rows, so there are no columns to propose"};
    if (sampled.fields.empty() && proposal.envelope.empty())
        return Error{Errc::invalid_argument,
                     "no events with members were found, so there are no columns to propose. If it is not JSON, name "
                     "its format: weir produce takes --format csv, --format combined for an access log, or --multiline "
                     "for other logs"};
    // One column stays free for the name of the file.
    if (sampled.fields.size() >= limits::columns_max) {
        sampled.fields.resize(limits::columns_max - 1);
        proposal.notes.push_back(concat("only the first ", sampled.fields.size(),
                                        " fields get a column; the others are stored, and _value has them"));
    }
    std::vector<TimeFormats> formats;
    formats.reserve(sampled.fields.size());
    for (const SampledField& field : sampled.fields)
        formats.push_back(time_formats_of(field, sampled.table.has_value()));
    settle_date_order(formats, sample.date_order, proposal);
    for (std::size_t f = 0; f < sampled.fields.size(); ++f) {
        const SampledField& field = sampled.fields[f];
        ProposedColumn column{field.label, field.path.empty() ? "" : "$",
                              free_name(field, sampled, sample, proposal.columns)};
        for (const PathStep& step : field.path)
            column.path += path_step_text(step.name);
        column.pattern = field.pattern;
        column.pair = field.pair;
        column.is_declared = std::ranges::any_of(sample.present, [&field](const Column& present) {
            if (field.pattern.empty() && field.pair.empty()) return !field.path.empty() && present.path == field.path;
            return present.source == ColumnSource::match && same_text(present.name, field.label);
        });
        try_types(field, sampled, formats[f], proposal.date_order, sample, column, proposal.notes);
        column.is_unique = column.values == proposal.rows && std::ssize(field.values) == proposal.rows;
        proposal.columns.push_back(std::move(column));
    }
    if (sampled.table) note_units(sampled, proposal);
    propose_days(sample, sampled, proposal);
    choose_event_time(proposal);
    propose_event_clock(proposal);
    choose_id(sample, sampled, proposal);
    propose_log_roles(sample, sampled, proposal);
    return proposal;
}

}  // namespace

Result<Proposal> propose_columns(const Sample& sample) {
    Result<Proposal> proposal = propose_from(sample);
    if (proposal) return proposal;
    Error error = std::move(proposal).error();
    error.code = Errc::invalid_argument;
    return error;
}

}  // namespace weir::record

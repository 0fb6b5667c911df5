#include "record/detail/log_columns.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "record/event_fields.h"
#include "record/json_string.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::record {
namespace {

constexpr std::size_t pair_keys_max = 300, pair_columns_max = 50;

std::int64_t rows_with_value(const SampledField& field) {
    std::int64_t rows = 0;
    for (const SampledField::Value& value : field.values)
        rows += value.rows;
    return rows;
}

std::string unquoted_sample(const SampledField::Value& value) {
    return std::string(JsonCursor(value.text).text().value_or(value.text));
}

// Guesses the scale of a field's numeric levels. Returns "" if the field has no numbers.
std::string_view guessed_level_scale(const SampledField& field, const LogMember& member, const SampledValues& sampled) {
    int highest = -1;
    bool has_units = false;
    for (const SampledField::Value& value : field.values) {
        const int number = number_from<int>(unquoted_sample(value)).value_or(-1);
        highest = std::max(highest, number);
        has_units = has_units || number % 10 > 0;
    }
    if (highest < 0 || !member.scale.empty() || member.is_vague) return highest < 0 ? "" : member.scale;
    if (highest > 8 && highest < 25 && has_units) return "otlp";
    const auto is_from_python = [](const SampledField& other) {
        return other.label == "lineno" || other.label == "funcName" || other.label == "asctime" ||
               other.label == "exc_info";
    };
    const std::string_view scale = scale_by_size(highest);
    return scale == "pino" && std::ranges::any_of(sampled.fields, is_from_python) ? "python" : scale;
}

}  // namespace

void add_pair_fields(const std::vector<std::string>& lines, const std::vector<std::int64_t>& rows,
                     const std::vector<PathStep>& path, SampledValues& sampled) {
    std::vector<SampledField> pairs;
    std::vector<std::size_t> last_lines;  // by pair. Of two in one line, the first counts
    for (std::size_t at = 0; at < lines.size(); ++at) {
        std::string_view rest = lines[at];
        while (const std::optional<TextPair> pair = take_pair(rest)) {
            const auto is_it = [&pair](const SampledField& field) { return same_text(field.pair, pair->key); };
            const auto index = static_cast<std::size_t>(std::ranges::find_if(pairs, is_it) - pairs.begin());
            if (index == pair_keys_max) continue;
            if (index == pairs.size()) pairs.emplace_back(SampledField{std::string(pair->key), path}).pair = pair->key;
            last_lines.resize(pairs.size(), SIZE_MAX);
            if (std::exchange(last_lines[index], at) == at) continue;
            const std::string value = pair->value();
            std::string json;
            if (value.find_first_not_of("-.0123456789") == value.npos && is_json(value))
                json = value;
            else
                append_json_string(value, json);
            pairs[index].add(json, rows[at]);
        }
    }
    const auto laid_out = std::ssize(sampled.fields);  // the time and the level
    for (SampledField& pair : pairs) {
        const std::int64_t count = rows_with_value(pair);
        if (count * 10 < std::ssize(lines) || sampled.fields.size() >= pair_columns_max) continue;
        if (same_text(pair.label, path[0].name)) continue;  // the whole line has that name
        const auto end = sampled.fields.begin() + laid_out;
        const auto twin = std::find_if(sampled.fields.begin(), end, [&pair](const SampledField& field) {
            return same_text(field.label, pair.label) ||
                   (field.values.size() == pair.values.size() && field.values[0].text == pair.values[0].text);
        });
        if (twin == end)
            sampled.fields.push_back(std::move(pair));
        else if (twin->label == "level" && pair.label == "level" && count >= rows_with_value(*twin))
            *twin = std::move(pair);
    }
}

void propose_log_roles(const Sample& sample, const SampledValues& sampled, Proposal& proposal) {
    if (!sample.present.empty()) return;
    struct Choice {
        ProposedColumn* column = nullptr;
        const LogMember* member = nullptr;
        std::string_view scale = {};
    } level, message;
    const bool is_serilog = std::ranges::any_of(
        sampled.fields, [](const SampledField& field) { return field.label == "@mt" || field.label == "@m"; });
    for (std::size_t c = 0; c < sampled.fields.size(); ++c) {
        const SampledField& field = sampled.fields[c];
        ProposedColumn& column = proposal.columns[c];
        // A declared column decides alone, so a log that mixes layouts is better read event by event.
        if (column.values < proposal.rows && !(is_serilog && field.label == "@l")) continue;
        const LogMember* member = column.choices[column.chosen].type == "TEXT" ? message_member(field.label) : nullptr;
        if (member != nullptr && (message.member == nullptr || member < message.member)) message = {&column, member};
        member = level_member(field.label);
        if (member == nullptr || (level.member != nullptr && level.member < member)) continue;
        const std::string_view scale = guessed_level_scale(field, *member, sampled);
        std::int64_t known = 0;
        for (const SampledField::Value& value : field.values)
            if (const std::string text = unquoted_sample(value);
                !level_name(text, scale).empty() && (!scale.empty() || !is_digits(text)))
                known += value.rows;
        if (known * 2 > column.values) level = {&column, member, scale};
    }
    if (level.column == nullptr || message.column == nullptr || (level.member->is_vague && message.member->is_vague))
        return;
    message.column->log_clause = "LOG MESSAGE";
    level.column->log_clause = concat(is_serilog ? "DEFAULT 'Information' " : "", "LOG LEVEL");
    if (level.scale.empty()) return;
    append_all(level.column->log_clause, " SCALE '", level.scale, "'");
    proposal.notes.push_back(concat("the numbers in ", level.column->name, " are read as the levels of ", level.scale,
                                    ". If that is wrong, use ALTER COLUMN ... SET LOG LEVEL SCALE with ",
                                    level_scales_text));
}

}  // namespace weir::record

#include "binder/samples.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "record/exact_number.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "record/written_values.h"

#include <algorithm>
#include <optional>

namespace weir::sql {
namespace {

constexpr int sampled_rows = 1000;
constexpr int sampled_rows_after_a_miss = 100'000;  // a member may be newer than the first events

std::string name_of_value(const StoredValue& value) {
    const bool is_bare = value.column == "payload" && value.path.starts_with("$.");
    if (is_bare) return value.path.substr(2);
    return quoted_if_needed(value.column) + (value.path.empty() ? "" : " ->> " + quote_string(value.path));
}

std::string query_of_values(const StoredValue& value) {
    return concat("SELECT ", quoted_name(value.column), value.path.empty() ? "" : " ->> " + quote_string(value.path),
                  " AS weir_value FROM ", quoted_name(value.table));
}

ValueSample sample_of(const StoredValue& value, int rows, const ReadSample& read) {
    ValueSample sample;
    read(concat(query_of_values(value), " LIMIT ", rows), sample);
    return sample;
}

// Returns the first number, and the first text that spells one.
ValueSample spellings_of(const StoredValue& value, const ReadSample& read) {
    ValueSample sample;
    for (const char* test :
         {"typeof(weir_value) IN ('integer', 'real')", "typeof(weir_group_key(weir_value)) <> typeof(weir_value)"})
        read(concat(query_of_values(value), " WHERE ", test, " LIMIT 1"), sample);
    return sample;
}

// The JSON of a string has quotes.
std::string_view said_by(std::string_view text) {
    return trimmed(text.size() > 1 && text.front() == '"' ? text.substr(1, text.size() - 2) : text);
}

bool says_number(const std::string& text) {
    return record::ExactNumber::parse(said_by(text)).has_value();
}

std::optional<Warning> doubt_of_number(const StoredValue& value, const ValueSample& sample, Arithmetic arithmetic) {
    if (sample.texts.empty() || !sample.numbers.empty() || std::ranges::any_of(sample.texts, says_number)) return {};
    const std::string holds = concat(name_of_value(value), " of ", value.table, " is read as a number, but holds ");
    const auto says_time = [](const std::string& text) { return record::parse_time(said_by(text)).has_value(); };
    if (2 * std::ranges::count_if(sample.texts, says_time) > std::ssize(sample.texts))
        return Warning(WarningCode::not_a_number,
                       holds + "times; CAST each time to TIMESTAMP, as in b::timestamp - a::timestamp");
    if (arithmetic == Arithmetic::not_run) return {};
    std::string advice;
    for (auto text = sample.texts.begin(); advice.empty() && text != sample.texts.end(); ++text)
        advice = record::advice_on_number(said_by(*text));
    return Warning(WarningCode::not_a_number,
                   concat(holds, "other text; to get NULL for such a value, write TRY_CAST(x AS REAL)", advice));
}

// As milliseconds, the seconds from 2011 to 2039 would be 15 to 25 days.
std::optional<Warning> doubt_of_length(const StoredValue& value, const ValueSample& sample) {
    const auto is_epoch = [](double number) { return number > 1.3e9 && number < 2.2e9; };
    if (sample.numbers.empty() || !std::ranges::all_of(sample.numbers, is_epoch)) return {};
    return Warning(WarningCode::assumed_unit,
                   concat(name_of_value(value), " of ", value.table,
                          " holds seconds since 1970, and would be subtracted as milliseconds; write x::timestamp "
                          "for that time, or x * 1ms for a length"));
}

// `k = 7` would miss '007', if the column writes numbers of that size so.
std::optional<Warning> doubt_of_code(const SampledUse& use, const ValueSample& sample) {
    const auto places = [](std::string_view text) { return text.size() - std::min(text.find('.'), text.size()); };
    int padded = 0, plain = 0;
    for (const std::string& text : sample.texts) {
        if (!record::number_of_text(text)) continue;
        const bool is_wider = text[0] == '0' ? text.size() > use.number.size() : places(text) > places(use.number);
        padded += has_spare_zeros(text) && is_wider ? 1 : 0;
        plain += !has_spare_zeros(text) && text.size() == use.number.size() ? 1 : 0;
    }
    if (padded == 0) return {};
    const std::string name = name_of_value(use.value);
    return Warning(padded >= plain ? WarningCode::mixed_types : WarningCode::unmatched_key,
                   concat(name, " of ", use.value.table,
                          " is TEXT that spells numbers with more zeros, as in '007' or '7.0', and such a text does "
                          "not equal a number; write the text in quotes, or compare CAST(",
                          name, " AS DECIMAL)"));
}

std::optional<Warning> doubt_of_keys(const SampledUse& use, const ValueSample& a, const ValueSample& b) {
    const auto spelled = [](const ValueSample& sample) {
        return std::ranges::count_if(sample.texts, [](const std::string& text) {
            return record::number_of_text(text) && !has_spare_zeros(text);
        });
    };
    const auto unlike = std::ssize(a.numbers) * spelled(b) + spelled(a) * std::ssize(b.numbers);
    const auto alike = std::ssize(a.numbers) * std::ssize(b.numbers) + spelled(a) * spelled(b);
    if (unlike == 0) return {};
    return Warning(unlike >= alike ? WarningCode::mixed_types : WarningCode::unmatched_key,
                   concat(name_of_value(use.value), " of ", use.value.table, " and ", name_of_value(use.other), " of ",
                          use.other.table,
                          " hold both 9 and \"9\", and this join cannot match the two; write x::text on both sides, "
                          "if possible where a subquery or view selects it"));
}

std::optional<Warning> doubt_of_use(const SampledUse& use, Arithmetic arithmetic, const ReadSample& read) {
    const auto sample = [&read](const StoredValue& value) { return sample_of(value, sampled_rows, read); };
    switch (use.as) {
        case SampledUse::As::number: {
            if (arithmetic == Arithmetic::read_all) return {};
            const int rows = arithmetic == Arithmetic::not_run ? sampled_rows : sampled_rows_after_a_miss;
            return doubt_of_number(use.value, sample_of(use.value, rows, read), arithmetic);
        }
        case SampledUse::As::length:
            return doubt_of_length(use.value, sample(use.value));
        case SampledUse::As::code:
            return doubt_of_code(use, sample(use.value));
        case SampledUse::As::key:
            return doubt_of_keys(use, sample(use.value), sample(use.other));
    }
    return {};
}

}  // namespace

bool has_spare_zeros(std::string_view number) {
    return (number.size() > 1 && number[0] == '0' && is_digit(number[1])) ||
           (number.find('.') != std::string_view::npos && number.ends_with('0'));
}

Warnings sample_doubts(std::span<const SampledUse> uses, Arithmetic arithmetic, const ReadSample& read) {
    Warnings doubts;
    for (const SampledUse& use : uses)
        if (std::optional<Warning> doubt = doubt_of_use(use, arithmetic, read)) add_once(doubts, std::move(*doubt));
    return doubts;
}

Warnings key_doubts(std::span<const SampledUse> uses, const ReadSample& read) {
    for (const SampledUse& use : uses)
        if (use.as == SampledUse::As::key)
            if (const auto doubt = doubt_of_keys(use, spellings_of(use.value, read), spellings_of(use.other, read)))
                return {*doubt};
    return {};
}

}  // namespace weir::sql

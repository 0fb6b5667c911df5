#include "record/detail/type_trials.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "record/detail/decimal.h"
#include "record/detail/number_format.h"
#include "record/detail/time_layout.h"
#include "record/detail/zone_abbreviations.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/text_pattern.h"
#include "record/time.h"
#include "record/time_math.h"
#include "record/time_rule.h"
#include "record/written_values.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>

namespace weir::record {
namespace {

constexpr std::size_t shown_value_bytes = 80, time_bytes_max = 48;
constexpr std::int64_t whole_day_ms = 86'400'000, usual_future_ms = 3'600'000;
constexpr std::int64_t century_begin_ms = 946'684'800'000, century_end_ms = 4'102'444'800'000;

// The places of the types among a column's choices. A type that the file states comes after them.
enum Tried : std::uint8_t {
    as_text,
    as_integer,
    as_real,
    as_decimal,
    as_money,
    as_percent,
    as_time,
    as_serial,
    as_boolean,
    as_json
};

// Returns a value without the quotes and escapes of JSON.
std::string plain_text(const std::string& value, bool is_table) {
    if (is_table || !value.starts_with('"')) return value;
    JsonCursor in(value);
    return std::string(in.text().value_or(""));
}

bool is_absent(const std::string& text, bool is_table) {
    return text.empty() || (is_table && is_missing_word(text));
}

bool has_name_word(const std::string& label, std::initializer_list<std::string_view> words) {
    const std::string name = concat("_", snake_name(label), "_");
    return std::ranges::any_of(words,
                               [&](std::string_view word) { return name.find(concat("_", word, "_")) != name.npos; });
}

bool names_time(const std::string& label) {
    if (has_name_word(label, {"id", "by"})) return false;
    return has_name_word(label, {"time", "timestamp", "ts", "date", "datetime", "day", "at", "created", "updated",
                                 "epoch", "fecha", "buchungstag", "wertstellung"}) ||
           snake_name(label).ends_with("datum");
}

std::shared_ptr<const TimeRule> rule_of(const std::string& format, const std::string& zone = {}) {
    if (format.empty()) return nullptr;
    auto rule = TimeRule::make(format, zone, "");
    return rule ? std::move(rule).value() : nullptr;
}

// Returns the zone of the first abbreviation that one of the times has, or "".
std::string abbreviated_zone(const std::vector<std::string>& texts) {
    static const TextPattern abbreviation(R"( ([A-Z]{3,4})(?: \d{4})?$)");
    for (const std::string& text : texts) {
        const std::string_view word = abbreviation.find(text).value_or("");
        for (const detail::ZoneAbbreviations& known : detail::zone_abbreviations)
            if (word != "GMT" && (word == known.winter || word == known.summer)) return std::string(known.zone);
    }
    return {};
}

// Returns how many of the texts the FORMAT reads.
std::size_t times_read(const std::vector<std::string>& texts, const std::string& format, const std::string& zone) {
    const auto rule = rule_of(format, zone);
    if (!rule || !rule->read(texts[0])) return 0;
    return static_cast<std::size_t>(
        std::ranges::count_if(texts, [&rule](const std::string& text) { return rule->read(text).has_value(); }));
}

// Says whether the text has the sign of a negative amount that only FORMAT 'money' reads: (5.00), 5,00- or a Unicode
// minus. Without decimals, 12- may be a code.
bool has_accounting_sign(const std::string& text) {
    return text.ends_with(')') || text.starts_with("\xE2\x88\x92") ||
           (text.ends_with('-') && text.find_first_of(".,") != text.npos);
}

// What a field's values look like, whatever type could read them.
struct Shapes {
    bool has_containers = false, has_json_numbers = false, has_fractions = false, has_long_fractions = false;
    bool has_money = false, has_percent = false, has_microseconds = false;
    bool has_codes = false;  // 5E10, +4930123456 and numbers beyond 64 bits, whose spelling may matter
    bool are_booleans = true, are_digits = true;
    bool are_documents = true;  // the fields of a table that each hold a JSON object or array

    void add(const std::string& value, const std::string& text, bool is_table) {
        const bool is_token = !is_table && value[0] != '"';
        has_containers = has_containers || (is_token && (value[0] == '{' || value[0] == '['));
        has_json_numbers = has_json_numbers || (is_token && (is_digit(value[0]) || value[0] == '-'));
        are_booleans = are_booleans && (is_table || is_token) && boolean_of(text).has_value();
        are_documents =
            are_documents && is_table && (text[0] == '{' || text[0] == '[') && is_json(text) && is_shallow_json(text);
        are_digits = are_digits && is_digits(text);
        if (text.size() > 2 * time_bytes_max || has_containers) return;
        const bool is_marked = !digits_of_formatted(text).empty();
        has_percent = has_percent || (is_marked && text.find('%') != text.npos);
        has_money = has_money || (shows_amount(text) && text.find('%') == text.npos) || has_accounting_sign(text);
        has_fractions = has_fractions || has_signed_exponent(text);
        const bool is_whole = text.find_first_of(".,") == text.npos;
        has_codes = has_codes ||
                    (!is_token && is_whole && text.find_first_of("eE") != text.npos && is_digit(text[0]) &&
                     !has_signed_exponent(text)) ||
                    (text[0] == '+' && is_whole && text.size() > 8) ||
                    (is_whole && is_plain_number(text) && !number_from<std::int64_t>(text));
        const std::size_t point = text.rfind('.');
        if (point == text.npos) return;
        const std::string_view places =
            std::string_view(text).substr(point + 1, text.find_first_not_of("0123456789", point + 1) - point - 1);
        has_microseconds =
            has_microseconds || (text.find(':') < point && places.find_first_not_of('0', 3) != text.npos);
    }

    // `number`: the JSON that a column of numbers gets.
    void add_number(std::string_view number) {
        constexpr std::size_t real_digits_max = 17;
        if (number.starts_with('"')) return;
        const std::size_t exponent = number.find_first_of("eE");
        if (number.find('.') == number.npos && exponent == number.npos) return;
        has_fractions = true;
        const std::size_t first = number.find_first_of("123456789"), last = number.find_last_of("123456789");
        if (exponent == number.npos && first != number.npos && last - first > real_digits_max)
            has_long_fractions = true;
    }
};

// A schema with a column for each choice, and an event for each value that has a member for each of them.
class Trials {
  public:
    Trials(const SampledField& field, const SampledValues& sampled, std::shared_ptr<const TimeRule> time_rule)
        : field_(field), table_(sampled.table) {
        using enum ColumnType;
        add("TEXT", text);
        add("INTEGER", integer);
        add("REAL", real);
        add_decimal("DECIMAL");
        add("REAL FORMAT 'money'", real, NumberFormat::money);
        add("REAL FORMAT 'percent'", real, NumberFormat::percent);
        add("TIMESTAMP", timestamp).time_rule = std::move(time_rule);
        add("TIMESTAMP FORMAT 'excel'", timestamp).time_rule = rule_of("excel");
        add("BOOLEAN", boolean);
        add("JSON", json);
        const std::string& stated = field.stated_type;
        if (stated == "BLOB") add(stated, blob);
        if (stated == "TIME") add(stated, text).subtype = Subtype::time;
        if (const auto exact = DecimalType::named(stated); exact && exact->precision != 0) add_decimal(exact->name());
    }

    void run() {
        JsonDecoder decoder;
        ColumnBatch batch;
        std::string event;
        for (const SampledField::Value& value : field_.values) {
            const std::string text = plain_text(value.text, table_.has_value());
            if (is_absent(text, table_.has_value())) continue;
            rows += value.rows;
            shapes.add(value.text, text, table_.has_value());
            if (table_) table_->is_in_number_cell = value.is_number_cell;
            event = "{";
            for (std::size_t c = 0; c < choices.size(); ++c)
                append_member(c, value.text, event);
            event.back() = '}';
            event.reserve(event.size() + JsonDecoder::padding_bytes);
            batch.reset(schema_);
            decoder.decode_stored(schema_, {.bytes = event}, batch);
            for (std::size_t c = 0; c < choices.size(); ++c) {
                if (batch.columns[c].present[0] != 0) continue;
                if (choices[c].rejected == 0) choices[c].first_rejected = cut_utf8(text, shown_value_bytes);
                choices[c].rejected += value.rows;
            }
            if (batch.columns[as_time].present[0] == 0) continue;
            has_written_times = has_written_times || !detail::Decimal::parse(text);
            earliest_ms = std::min(earliest_ms, batch.columns[as_time].number[0]);
            latest_ms = std::max(latest_ms, batch.columns[as_time].number[0]);
        }
    }

    std::vector<TypeChoice> choices;
    Shapes shapes;
    std::int64_t rows = 0;
    std::int64_t earliest_ms = INT64_MAX, latest_ms = INT64_MIN;
    bool has_written_times = false;  // some value is a time other than a bare number

  private:
    Column& add(const std::string& type, ColumnType held_as, NumberFormat format = NumberFormat::plain) {
        Column& column = schema_.columns.emplace_back();
        column.name = table_ ? std::to_string(choices.size()) : "0";  // JSON is the same for each type
        column.path = {{column.name, -1}};
        column.type = held_as;
        column.number_format = format;
        choices.push_back({type, type});
        if (table_) readers_.emplace_back(field_.label, held_as, format, field_.profile).settle(*table_);
        return column;
    }

    void add_decimal(const std::string& type) {
        Column& column = add(type, ColumnType::real);
        column.subtype = Subtype::decimal;
        column.make_exact();
    }

    void append_member(std::size_t choice, const std::string& value, std::string& event) {
        if (!table_ && choice > 0) return;
        append_all(event, "\"", schema_.columns[choice].name, "\":");
        const std::size_t begin = event.size();
        if (!table_)
            event += value;
        else if (!readers_[choice].append(value, 0, *table_, event))
            event += "null";
        if (!table_ || choice == as_real) shapes.add_number(std::string_view(event).substr(begin));
        event += ',';
    }

    const SampledField& field_;
    std::optional<CsvConventions> table_;
    std::vector<CsvValues> readers_;
    Schema schema_;
};

// Returns the type that the values suggest, if it rejects no more than `rejected_max` of them, or else text.
std::size_t suggested_type(const SampledField& field, const Trials& trials, bool is_table, std::int64_t rejected_max) {
    const auto fits = [&](Tried type) { return trials.choices[type].rejected <= rejected_max; };
    const Shapes& shapes = trials.shapes;
    if (trials.rows == 0) return as_text;
    if (shapes.has_containers || shapes.are_documents) return as_json;
    if (shapes.are_booleans) return as_boolean;
    // A number may also be a count, a duration or an id, so its name has to speak of time.
    const bool is_numeric = !trials.has_written_times || fits(as_real);
    const bool is_recent = trials.earliest_ms >= century_begin_ms && trials.latest_ms < century_end_ms;
    if (fits(as_time) && (!is_numeric || (is_recent && names_time(field.label)))) return as_time;
    // A sender that puts all numbers in quotes means text.
    const bool may_be_numbers = is_table || shapes.has_json_numbers;
    const FieldProfile& profile = field.profile;
    const bool are_codes = (shapes.has_codes && !shapes.has_fractions) ||
                           (is_table && shapes.are_digits &&
                            has_name_word(field.label, {"zip", "zipcode", "postcode", "postal", "plz", "phone"})) ||
                           (profile.lookalikes > 0 && profile.integers == 0 && profile.lookalikes == profile.numbers);
    if (may_be_numbers && !are_codes && fits(as_real)) {
        if (shapes.has_long_fractions) return as_decimal;
        return !shapes.has_fractions && fits(as_integer) ? as_integer : as_real;
    }
    if (shapes.has_money && fits(as_money)) return as_money;
    return shapes.has_percent && fits(as_percent) ? as_percent : as_text;
}

// Returns the type that reads most values, or else text. Times get more tolerance, because exports often have a word
// such as "pending" in their place.
std::size_t nearest_type(const SampledField& field, const Trials& trials, bool is_table) {
    constexpr std::int64_t few = 3;  // in a small file, as long as they are the minority
    const std::int64_t rejected_max = std::max(trials.rows / 10, std::min(few, (trials.rows - 1) / 2));
    const std::size_t nearly = suggested_type(field, trials, is_table, rejected_max);
    if (nearly != as_text) return nearly;
    return suggested_type(field, trials, is_table, trials.rows / 2) == as_time ? as_time : as_text;
}

// Chooses a further type if the field has only numbers and a spreadsheet's error values.
void try_without_errors(const SampledField& field, const SampledValues& sampled, Trials& trials, ProposedColumn& column,
                        std::vector<std::string>& notes) {
    const bool is_table = sampled.table.has_value();
    const auto is_error = [is_table](const SampledField::Value& value) {
        return is_spreadsheet_error(plain_text(value.text, is_table));
    };
    const auto error = std::ranges::find_if(field.values, is_error);
    if (error == field.values.end()) return;
    SampledField numbers = field;
    std::erase_if(numbers.values, is_error);
    Trials rest(numbers, sampled, nullptr);
    rest.run();
    const std::size_t type = suggested_type(numbers, rest, is_table, 0);
    if (type != as_integer && type != as_real && type != as_decimal) return;
    const auto exceeds_real = [](const SampledField::Value& value) { return value.text.size() > 15; };
    const bool is_exact =
        type == as_decimal || (type == as_integer && std::ranges::any_of(numbers.values, exceeds_real));
    const std::string sql = concat(is_exact ? "DECIMAL" : "REAL", " FORMAT 'spreadsheet'");
    column.chosen = trials.choices.size();
    trials.choices.push_back({sql, sql});
    notes.push_back(concat("column ", column.name, " has ", people_count_of(trials.rows - rest.rows, "error value"),
                           ", such as ", plain_text(error->text, is_table),
                           ", which FORMAT 'spreadsheet' reads as missing"));
}

bool names_version(const std::string& label) {
    return has_name_word(label, {"version", "ver", "release", "firmware"});
}

// Says whether numbers such as 1.10 are versions. The column's name may say so. Unless it speaks of an amount, it is
// also enough that all are short, and that 1.10 occurs beside 1.1.
bool are_versions(const SampledField& field) {
    if (has_name_word(field.label, {"price", "amount", "cost", "total", "fee", "tax", "rate", "value"})) return false;
    bool has_point = false, has_twins = false;
    for (const SampledField::Value& value : field.values) {
        const std::string& text = value.text;
        const std::size_t point = text.find('.');
        if (point == text.npos) continue;
        if (point > 2 || text.size() > point + 3 || !is_digit(text[0])) return false;
        has_point = true;
        has_twins = has_twins || (text.ends_with('0') && text[point + 1] != '0' &&
                                  field.places.contains(text.substr(0, text.size() - 1)));
    }
    return has_twins || (has_point && names_version(field.label));
}

// Keeps a column as text if its type would change what the values mean, and tells of years that may be misread.
void check_meaning(const SampledField& field, bool is_table, bool has_doubtful_century, ProposedColumn& column,
                   std::vector<std::string>& notes) {
    if (column.chosen == as_real && is_table && are_versions(field)) {
        column.chosen = as_text;
        notes.push_back(concat("column ", column.name,
                               " is TEXT, because its values look like versions, and as a REAL 1.10 would be 1.1"));
    }
    if (column.chosen != as_time || !has_doubtful_century) return;
    const bool is_past = has_name_word(field.label, {"birth", "birthday", "birthdate", "born", "dob"});
    if (is_past) column.chosen = as_text;
    notes.push_back(concat("column ", column.name, is_past ? " is TEXT, because it" : "",
                           " has years of two digits, and a TIMESTAMP reads 00 to 68 as 2000 to 2068, which puts some "
                           "in the future. If they are in the past, write the years with four digits"));
}

// Tells of a TEXT column whose values look like durations, like times in an unknown layout, or like numbers with units.
void note_why_text(const SampledField& field, bool is_table, const ProposedColumn& column,
                   std::vector<std::string>& notes) {
    static const TextPattern date(R"(^\D{0,12}(\d+[-/. ]\w+[-/. ,]+\d+.{1,3}\d:\d\d|\d+,? \d{4}\b.{0,5}\d:\d\d|)"
                                  R"(\d{1,4}[-/](?:\d\d?|\pL{3,9})[-/]\d{2,4}$|[0-3]\d\.[01]\d\.\d\d$))");
    static const TextPattern year(R"((?:^|\D)((?:19|20)\d\d|1\d{9}|1\d{12})(?:\D|$))");
    static const TextPattern quantity(R"(^((?:-?\d[\d,]*[.,]\d+ ?|\d+ )\pL{1,3}|P(?:\d+D)?T[\d.HMS]+)$)");
    static const TextPattern integer(R"(^(0|-?[1-9]\d*)$)");
    static const TextPattern amount(R"(^-?(0|[1-9]\d*)(\.\d+)?$)");
    const auto has_point = [](const std::string& text) { return text.find('.') != std::string::npos; };
    const auto is_huge = [](const std::string& text) { return !number_from<std::int64_t>(text); };
    const std::vector<std::string> texts = present_texts(field, is_table);
    const std::string& first = texts.at(0);
    if (first.size() > time_bytes_max) return;
    const auto all_match = [&texts](const TextPattern& pattern) {
        return std::ranges::all_of(texts, [&](const std::string& text) { return pattern.find(text).has_value(); });
    };
    const auto long_duration = std::ranges::find_if(
        texts, [](const std::string& text) { return is_written_duration(text) && leading_number<int>(text) >= 24; });
    const bool has_hours = is_written_duration(first) && long_duration != texts.end();
    const auto has_unit = [](const std::string& text) {
        return std::ranges::any_of(text, is_ascii_letter) && is_digit(text[0]) && parse_interval(text).has_value();
    };
    if (has_hours || std::ranges::all_of(texts, has_unit))
        notes.push_back(concat("column ", column.name, " is TEXT, and has values such as ",
                               has_hours ? *long_duration : first, "; ", duration_advice));
    else if (date.find(first) || (names_time(field.label) && all_match(year)))
        notes.push_back(concat("column ", column.name, " is TEXT, although \"", first,
                               "\" looks like a time. To read it as one, declare a TIMESTAMP with a FORMAT"));
    else if (all_match(integer) && std::ranges::any_of(texts, is_huge))
        notes.push_back(concat("column ", column.name,
                               " is TEXT, because some of its numbers do not fit in 64 bits. It sorts as text, so 9 "
                               "comes after 10. If they are quantities, declare it as DECIMAL or REAL"));
    else if (all_match(quantity))
        notes.push_back(concat("column ", column.name, " is TEXT, because values such as \"", first,
                               "\" have a unit or other letters. To read a number in them, add a column with MATCH"));
    else if (all_match(amount) && std::ranges::any_of(texts, has_point) && !are_versions(field) &&
             !names_version(field.label))
        notes.push_back(concat("column ", column.name, " is TEXT, because its numbers are in quotes, such as \"", first,
                               "\". It sorts as text, so 9.5 comes after 10.5. If they are quantities, declare ",
                               column.name, " REAL"));
}

// Whether the numbers may be a spreadsheet's dates, which count days. If the column's name suggests a time, they may
// lie between 1970 and 2099. Otherwise they must be in tabular data, and span at most ten years from 2000 to 2039,
// because few other columns stay in so narrow a range.
bool may_be_serial_dates(const SampledField& field, bool is_table) {
    double least = 1e9, most = 0;
    for (const std::string& text : present_texts(field, is_table)) {
        least = std::min(least, leading_number<double>(text));
        most = std::max(most, leading_number<double>(text));
    }
    if (names_time(field.label)) return least >= 25'569 && most < 73'051;
    return is_table && least >= 36'526 && most < 51'136 && most - least < 3'653 &&
           !has_name_word(field.label, {"id", "no", "number", "code", "amount", "price", "total", "salary", "port"});
}

// Tells of values that may mean more than their type says.
void note_other_readings(const SampledField& field, const Trials& trials, bool is_table, const ProposedColumn& column,
                         std::vector<std::string>& notes) {
    if (trials.rows == 0 || field.label == "message") return;
    if (column.chosen == as_text) note_why_text(field, is_table, column, notes);
    if ((column.chosen == as_integer || column.chosen == as_real) && may_be_serial_dates(field, is_table))
        notes.push_back(concat("column ", column.name, " has numbers such as ", present_texts(field, is_table)[0],
                               ". If they are a spreadsheet's dates, declare it as TIMESTAMP FORMAT 'excel'"));
}

std::string date_in_words(std::int64_t ms) {
    constexpr std::string_view months = "JanFebMarAprMayJunJulAugSepOctNovDec";
    std::string day = format_rfc3339(ms);
    if (!day.ends_with('Z')) return day;  // an offset has moved it out of the years 0 to 9999
    return concat(leading_number<int>(day.substr(8)), " ",
                  months.substr(3 * (leading_number<std::size_t>(day.substr(5)) - 1), 3), " ", day.substr(0, 4));
}

}  // namespace

std::vector<std::string> present_texts(const SampledField& field, bool is_table) {
    std::vector<std::string> texts;
    for (const SampledField::Value& value : field.values)
        if (std::string text = plain_text(value.text, is_table); !is_absent(text, is_table))
            texts.push_back(std::move(text));
    return texts;
}

std::string snake_name(std::string_view label) {
    constexpr std::size_t name_bytes = 60;
    std::string name;
    for (std::size_t at = 0; at < label.size();) {
        const std::size_t size = std::max<std::size_t>(1, utf8_length(label.data() + at, label.size() - at));
        const char c = label[at];
        // Characters that begin with C2 or E2 are signs, such as ° and €.
        const bool is_letter = size == 1 ? is_letter_or_digit(c) : c != '\xC2' && c != '\xE2';
        const bool begins_word = c >= 'A' && c <= 'Z' && at > 0 && label[at - 1] >= 'a' && label[at - 1] <= 'z';
        if ((!is_letter || begins_word) && !name.empty() && name.back() != '_') name += '_';
        if (is_letter) name += folded_name(label.substr(at, size));
        at += size;
    }
    name.resize(cut_utf8(name, name_bytes).size());
    if (name.ends_with('_')) name.pop_back();
    return name;
}

TimeFormats time_formats_of(const SampledField& field, bool is_table) {
    constexpr std::size_t leading_words_max = 3;
    std::size_t leading_words = 0;  // such as "pending", above the first time
    std::vector<std::string> texts;
    for (const SampledField::Value& value : field.values) {
        std::string text = plain_text(value.text.substr(0, 2 * time_bytes_max), is_table);
        if (is_absent(text, is_table)) continue;
        const bool may_be_time = text.size() <= time_bytes_max && std::ranges::any_of(text, is_digit);
        if (texts.size() == leading_words && !may_be_time && ++leading_words > leading_words_max) return {};
        texts.push_back(std::move(text));
    }
    if (texts.size() == leading_words) return {};
    std::swap(texts[0], texts[leading_words]);
    const std::string& first = texts[0];
    const std::optional<TimeLayout> layout = first.size() <= time_bytes_max ? time_layout_of(first) : std::nullopt;
    if (!layout || (layout->may_be_code && !names_time(field.label))) return {};
    const std::string zone = abbreviated_zone(texts);
    const auto read_freely = static_cast<std::size_t>(
        std::ranges::count_if(texts, [](const std::string& text) { return parse_time(text).has_value(); }));
    TimeFormats formats{layout->day_first, layout->month_first, DateOrder::unknown, "", false, zone};
    const std::size_t by_day = times_read(texts, formats.day_first, zone);
    if (formats.day_first == formats.month_first) return by_day > read_freely ? formats : TimeFormats();
    std::size_t by_month = times_read(texts, formats.month_first, zone);
    const std::size_t most = std::max(by_day, by_month);
    if (most == 0 || most < read_freely) return {};
    if (layout->is_dotted && by_day == most) by_month = 0;
    if (layout->is_dotted && read_freely == most && by_month == 0) formats.day_first.clear();
    if (by_day != by_month) formats.order = by_day == most ? DateOrder::day_first : DateOrder::month_first;
    if (by_day < most) formats.day_first = formats.month_first;
    if (by_month < most) formats.month_first = formats.day_first;
    formats.ordered_date = first;
    formats.reads_all = most == texts.size();
    if (times_read(texts, layout->year_first, zone) >= most) formats.year_first = layout->year_first;
    return formats;
}

void try_types(const SampledField& field, const SampledValues& sampled, const TimeFormats& formats, DateOrder order,
               const Sample& sample, ProposedColumn& column, std::vector<std::string>& notes) {
    const std::int64_t now_ms = sample.now_ms;
    const bool is_table = sampled.table.has_value();
    const std::string& format = order == DateOrder::month_first ? formats.month_first : formats.day_first;
    const auto rule = rule_of(format, formats.zone);
    Trials trials(field, sampled, rule);
    trials.run();
    const auto stated = std::ranges::find(trials.choices, field.stated_type, &TypeChoice::type);
    const bool is_stated = stated != trials.choices.end() && stated->rejected == 0;
    column.chosen = is_stated ? static_cast<std::size_t>(stated - trials.choices.begin())
                              : suggested_type(field, trials, is_table, 0);
    if (column.chosen == as_text && !is_stated) try_without_errors(field, sampled, trials, column, notes);
    if (const std::size_t nearly = nearest_type(field, trials, is_table);
        column.chosen == as_text && nearly != as_text && !is_stated)
        notes.push_back(concat("column ", column.name, " is TEXT, because ", trials.choices[nearly].type,
                               " would reject ", people_count(trials.choices[nearly].rejected), " of its ",
                               people_count(trials.rows), " values, such as \"", trials.choices[nearly].first_rejected,
                               "\""));
    else if (!is_stated)
        note_other_readings(field, trials, is_table, column, notes);
    if (column.chosen == as_time && !formats.zone.empty())
        notes.push_back(concat("the times of column ", column.name, " have an abbreviation, which is read as one of ",
                               formats.zone, ". If it means another zone, change the ZONE"));
    if (column.chosen == as_time && !formats.year_first.empty())
        notes.push_back(concat("the last number of dates such as ", formats.ordered_date, " in column ", column.name,
                               " is read as the year. If the year comes first, declare it with FORMAT '",
                               formats.year_first, "'"));
    column.zone = formats.zone;
    const bool has_doubtful_century = format.find("%y") != format.npos && trials.latest_ms > now_ms + whole_day_ms;
    if (!is_stated) check_meaning(field, is_table, has_doubtful_century, column, notes);
    if (trials.shapes.has_microseconds) trials.choices[as_time].sql += "(6)";
    if (const std::string& written = field.yearless_format.empty() ? format : field.yearless_format; !written.empty())
        trials.choices[as_time].sql += " FORMAT '" + written + "'";
    column.choices = std::move(trials.choices);
    column.values = trials.rows;
    column.time_format = format;
    if (trials.latest_ms > now_ms + usual_future_ms)
        column.future_days = (trials.latest_ms - now_ms) / whole_day_ms + 1;
    for (const std::string& value : field.first_rows) {
        const std::string text = plain_text(value, is_table);
        column.first_values.emplace_back(cut_utf8(text, shown_value_bytes));
        const bool is_settled = order != DateOrder::unknown || formats.order != DateOrder::unknown;
        const auto ms = rule && !formats.ordered_date.empty() && is_settled ? rule->read(text) : std::nullopt;
        if (ms) column.first_dates.push_back(date_in_words(*ms));
    }
}

}  // namespace weir::record

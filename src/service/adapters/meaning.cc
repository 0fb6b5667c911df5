#include "adapters/meaning.h"

#include "base/encodings.h"
#include "base/json.h"
#include "base/number_text.h"
#include "base/text.h"
#include "record/exact_number.h"
#include "record/subtypes.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <utility>

namespace weir::adapters {
namespace {

enum class Verdict : std::uint8_t { same, rounded, unknown, different };

Domain domain_of(const Column& column) {
    if (column.subtype == record::Subtype::date) return Domain::date;
    if (column.subtype == record::Subtype::time) return Domain::time_of_day;
    if (column.subtype == record::Subtype::interval) return Domain::duration;
    constexpr std::array by_type{Domain::text,    Domain::number,  Domain::number, Domain::number,
                                 Domain::boolean, Domain::instant, Domain::json,   Domain::bytes};
    return by_type.at(static_cast<std::size_t>(column.type));
}

// If a column of the domain `to` cannot hold this column's values, returns their kind for a message. Otherwise returns
// null. Text and JSON can spell a value of any type, so for them the target accepts or refuses each value.
const char* misfitting_kind(const Column& column, Domain to) {
    if (to == Domain::text || to == Domain::label || to == Domain::json) return nullptr;
    const bool is_calendar = to == Domain::instant || to == Domain::date;
    const bool is_counted = to == Domain::number || to == Domain::boolean;
    switch (domain_of(column)) {
        case Domain::number:  // the unit of a time follows from the number's size, but that of a duration does not
            return is_counted || is_calendar ? nullptr : "a number";
        case Domain::boolean:
            return is_counted ? nullptr : "a BOOLEAN";
        case Domain::instant:
            if (column.subtype == record::Subtype::microseconds) return is_calendar ? nullptr : "a TIMESTAMP(6)";
            return is_calendar || to == Domain::number ? nullptr : "a TIMESTAMP";
        case Domain::date:
            return is_calendar ? nullptr : "a DATE";
        case Domain::time_of_day:
            return to == Domain::time_of_day || to == Domain::duration ? nullptr : "a TIME";
        case Domain::duration:
            return to == Domain::duration || to == Domain::number ? nullptr : "an INTERVAL";
        case Domain::bytes:
            return to == Domain::bytes ? nullptr : "a BLOB";
        default:
            return nullptr;
    }
}

// Returns the value as a number. A time or a duration counts milliseconds.
std::optional<record::ExactNumber> quantity_of(Domain domain, const store::Value& value) {
    using record::ExactNumber;
    if (value.type == store::ValueType::integer) return ExactNumber(value.integer);
    if (value.type == store::ValueType::real) return ExactNumber::of_real(value.real);
    const std::string_view text = value.text;
    if (domain == Domain::instant || domain == Domain::date) {
        const std::optional<std::int64_t> us = record::parse_microseconds(text);
        return us ? std::optional(ExactNumber(*us, -3)) : std::nullopt;
    }
    if (domain == Domain::time_of_day) {
        const std::optional<ExactNumber> seconds = text.size() > 6 ? ExactNumber::parse(text.substr(6)) : std::nullopt;
        if (!seconds) return std::nullopt;
        const std::int64_t minutes = leading_number<std::int64_t>(text) * 60 + leading_number<int>(text.substr(3));
        return (ExactNumber(minutes * 60) + *seconds) * ExactNumber(1000);
    }
    return ExactNumber::parse(text == "true" ? "1" : text == "false" ? "0" : text);
}

Verdict compare_numbers(const record::ExactNumber& own, const std::optional<record::ExactNumber>& read,
                        const TargetType& to) {
    using record::ExactNumber;
    if (!read) return Verdict::different;
    const ExactNumber excess = own - *read, distance = excess.sign() < 0 ? -excess : excess;
    if (excess.sign() == 0) return Verdict::same;
    bool is_near = to.places && (distance - ExactNumber(1, -*to.places)).sign() < 0;
    if (to.domain == Domain::date) is_near = excess.sign() > 0 && (distance - ExactNumber(86'400)).sign() < 0;
    if (to.significant_bits > 0) {
        is_near = distance.real() <= std::ldexp(std::abs(own.real()), 1 - to.significant_bits) +
                                         double{std::numeric_limits<float>::denorm_min()};
    }
    return is_near ? Verdict::rounded : Verdict::different;
}

Verdict verdict_of(bool is_same) {
    return is_same ? Verdict::same : Verdict::different;
}

// Columns of a fixed width pad their text with spaces, or drop those at its end.
std::string_view without_padding(std::string_view text) {
    return text.substr(0, text.find_last_not_of(' ') + 1);
}

// Compares as doubles, because a target may print a large double with more digits than its shortest form has.
bool spells_real(const store::Value& value, std::string_view read) {
    return value.type == store::ValueType::real && number_from<double>(read) == value.real;
}

Verdict compare_as_text(Domain from, const store::Value& value, std::string_view read) {
    if (spells_real(value, without_padding(read))) return Verdict::same;
    if (value.type == store::ValueType::blob) return value.text == read ? Verdict::same : Verdict::unknown;
    if (!value.is_number()) return verdict_of(without_padding(value.text) == without_padding(read));
    const std::optional<record::ExactNumber> own = quantity_of(from, value);
    if (!own) return Verdict::unknown;
    return compare_numbers(*own, quantity_of(from, store::Value::of(without_padding(read))), {});
}

Verdict compare_as_json(Domain from, const store::Value& value, std::string_view read) {
    const nlohmann::json theirs = nlohmann::json::parse(read, nullptr, false);
    if (theirs.is_discarded()) return Verdict::unknown;  // a number is beyond a double
    if (value.type == store::ValueType::text) {
        const nlohmann::json own = nlohmann::json::parse(value.text, nullptr, false);
        if (!own.is_discarded()) return verdict_of(own == theirs);
    }
    return compare_as_text(from, value, theirs.is_string() ? theirs.get_ref<const std::string&>() : read);
}

Verdict compare_meanings(const Column& column, const store::Value& value, const TargetType& to,
                         std::optional<std::string_view> read) {
    const Domain from = domain_of(column);
    if (value.type == store::ValueType::null) return verdict_of(!read);
    const bool is_parsed = from == Domain::json && to.domain != Domain::json && to.domain != Domain::text;
    if (is_parsed || to.domain == Domain::other || misfitting_kind(column, to.domain) != nullptr)
        return Verdict::unknown;
    std::optional<record::ExactNumber> own;
    switch (to.domain) {
        case Domain::text:
        case Domain::label:
            return read ? compare_as_text(from, value, *read) : Verdict::different;
        case Domain::json:
            if (value.type == store::ValueType::real && !std::isfinite(value.real)) return Verdict::unknown;
            return read ? compare_as_json(from, value, *read) : Verdict::different;
        case Domain::bytes:  // a text may be an encoding of the bytes, such as hex
            return read == value.text ? Verdict::same : from == Domain::bytes ? Verdict::different : Verdict::unknown;
        case Domain::uuid:
            if (!record::uuid_of_text(value.text)) return Verdict::unknown;
            return verdict_of(read && record::uuid_of_text(value.text) == record::uuid_of_text(*read));
        case Domain::number:
        case Domain::boolean:
            if (spells_real(value, read.value_or(""))) return Verdict::same;
            own = quantity_of(from, value);
            break;
        default:  // only the target knows the unit of a number, and the zone of a text
            if (from != Domain::text && from != Domain::number) own = quantity_of(from, value);
            if (own) own = *own * record::ExactNumber(1, -3);
    }
    return own ? compare_numbers(*own, record::ExactNumber::parse(read.value_or("")), to) : Verdict::unknown;
}

const std::string& present_name_of(const Column& column) {
    return column.new_name.empty() ? column.name : column.new_name;
}

// A table that is altered later loses what its owner has given up, and an older sink keeps the form of its output.
bool must_keep_all(const Sink& sink) {
    return sink.created_in >= since::sinks_refuse_losses && sink.known_columns->empty();
}

std::string selection_advice(const Sink& sink, const std::string& columns) {
    return concat("and use RESUME SINK ", sink.name, ". If you mean that, let the sink read a ",
                  sink.relation.kind == Relation::Kind::events ? "derived stream" : "materialized view", " of SELECT ",
                  columns, " FROM ", in_sql_quotes(sink.relation_name, '"'));
}

}  // namespace

Status check_columns_meet(const Sink& sink, const std::vector<std::size_t>& lacked,
                          const std::vector<std::string>& unfilled) {
    if (lacked.empty() || unfilled.empty() || !must_keep_all(sink)) return {};
    std::vector<std::string> kept, lost;
    for (std::size_t c = 0; c < sink.relation.columns.size(); c++) {
        const std::string& name = present_name_of(sink.relation.columns[c]);
        if (std::ranges::count(lacked, c) > 0)
            lost.push_back(name);
        else
            kept.push_back(in_sql_quotes(name, '"'));
    }
    return make_error(Errc::unsupported, "has no column for ", join_with(lost, ", "), ", and nothing fills its own ",
                      join_with(unfilled, ", "), ". Those values would be lost, so rename or add the columns ",
                      selection_advice(sink, kept.empty() ? "..." : join_with(kept, ", ")));
}

Result<std::string> check_pair(const Sink& sink, const Column& from, const std::string& name, const TargetType& to) {
    const char* const kind = misfitting_kind(from, to.domain);
    const bool rounds =
        from.subtype == record::Subtype::decimal && to.domain == Domain::number && to.places && *to.places < from.scale;
    if (rounds && must_keep_all(sink)) {
        std::vector<std::string> columns;
        for (const Column& column : sink.relation.columns) {
            const std::string quoted = in_sql_quotes(present_name_of(column), '"');
            columns.push_back(column.name != from.name
                                  ? quoted
                                  : concat("CAST(round(", quoted, ", ", *to.places, ") AS DECIMAL(38, ",
                                           std::max(*to.places, 0), ")) AS ", quoted));
        }
        return make_error(Errc::unsupported, "has the type ", to.name, " in the column ", name,
                          ", so its values would be rounded. Give it more places ",
                          selection_advice(sink, join_with(columns, ", ")));
    }
    if (rounds) return concat("the column ", name, " has the type ", to.name, ", so its values are rounded");
    if (kind == nullptr) return std::string();
    // This is only a warning, because the number may really be seconds.
    if (domain_of(from) == Domain::number && to.domain == Domain::duration)
        return concat("the column ", name, " has the type ", to.name, ", which reads a number as seconds. If ",
                      present_name_of(from), " has milliseconds, cast it to INTERVAL in a derived stream or a view");
    const std::string text = concat("has the type ", to.name, " in the column ", name, ", where ", kind,
                                    " would be refused or misread. Change that type, or cast ", present_name_of(from),
                                    " in a derived stream or a view");
    if (sink.created_in < since::sinks_refuse_misread_types) return "the table " + text;
    return make_error(Errc::unsupported, text, ". Then use RESUME SINK ", sink.name);
}

bool MeaningCheck::agrees(const Column& from, const store::Value& value, const TargetType& to,
                          std::optional<std::string_view> read) {
    const Verdict verdict = compare_meanings(from, value, to, read);
    if (verdict == Verdict::rounded) note(from, "compared only as exactly as the type " + to.name + " holds values");
    if (verdict == Verdict::unknown) note(from, "compared only after the sink's own conversion to the type " + to.name);
    if (verdict == Verdict::different)
        note(from, "values change their meaning in the type " + to.name + ", so their rows count as changed");
    return verdict != Verdict::different;
}

void MeaningCheck::note_uncompared(const Column& column, const std::string& why) {
    note(column, "not compared, because " + why);
}

void MeaningCheck::note(const Column& column, const std::string& text) {
    columns_[text].insert(present_name_of(column));
}

std::vector<std::string> MeaningCheck::take_notes() {
    std::vector<std::string> notes;
    for (const auto& [text, names] : std::exchange(columns_, {}))
        notes.push_back(concat(names.size() == 1 ? "column " : "columns ",
                               join_with(std::vector(names.begin(), names.end()), ", "), ": ", text));
    return notes;
}

}  // namespace weir::adapters

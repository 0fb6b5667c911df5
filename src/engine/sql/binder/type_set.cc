#include "sql/binder/type_set.h"

#include "sql/rewrite.h"

#include <array>
#include <utility>

namespace weir::sql::binder {
namespace {

constexpr auto named_sets = std::to_array<std::pair<std::string_view, TypeSet>>({
    {"INTEGER", of::integer},
    {"REAL", of::real},
    {"TEXT", of::text},
    {"BOOLEAN", of::boolean | of::spelled},
    {"TIMESTAMP", of::timestamp},
    {"DATE", of::date},
    {"TIME", of::clock},
    {"INTERVAL", of::interval},
    {"JSON", of::json},
    {"BLOB", of::blob},
    {"ANY", of::any},
    {some_json, of::any},
    {some_time, of::instant | of::timely | of::unsure},
    {some_number, of::number | of::computed},
    {some_text, of::text | of::computed},
    {some_date, of::date | of::computed},
    {some_duration, of::interval | of::computed},
    {real_duration, of::interval | of::real | of::computed},
    {some_condition, of::condition},
    {some_document, of::json | of::computed},
});

}  // namespace

Measure TypeSet::measure() const {
    if (has(of::stamp | of::instant)) return Measure::time;
    if (has(of::date)) return Measure::date;
    if (has(of::interval)) return Measure::duration;
    return is_number() ? Measure::number : Measure::other;
}

TypeSet set_of(types::Type type) {
    return set_named(types::name_of(type));
}

TypeSet set_named(std::string_view name) {
    for (const auto& [known, set] : named_sets)
        if (known == name) return set;
    return of::unknown;
}

std::string_view name_of(TypeSet set) {
    const auto either = [set](std::string_view stored, std::string_view computed) {
        return set.has(of::computed) ? computed : stored;
    };
    if (set.is(of::stamp)) return "TIMESTAMP";
    if (set.is_time()) return some_time;
    const bool is_loose = set.has(of::unsure);  // the early rules named such a set after one of its types
    if (set.has(of::date) && (is_loose || set.is(of::date))) return either("DATE", some_date);
    if (set.has(of::interval) && (is_loose || set.is_number()))
        return set.has(of::real) ? real_duration : either("INTERVAL", some_duration);
    if (set.is(of::json)) return either("JSON", some_document);
    if (set.is_json()) return some_json;
    if (set.is(of::boolean)) return either("BOOLEAN", some_condition);
    if (set.is(of::integer | of::boolean)) return "INTEGER";
    if (set.is(of::real) && !set.has(of::wide)) return "REAL";
    if (set.is_number() || set.is(of::instant)) return some_number;
    if (set.is_text()) return either("TEXT", some_text);
    if (set.is(of::clock)) return "TIME";
    if (set.is(of::date | of::clock | of::text | of::moment | of::literal) && !set.is(of::literal)) return some_text;
    return set.is(of::blob) ? "BLOB" : "";
}

}  // namespace weir::sql::binder

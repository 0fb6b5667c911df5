// TimescaleDB's functions, whose arguments can have names: time_bucket(), time_bucket_gapfill(), locf() and
// interpolate().
#include "pgsql/detail/translator.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace weir::pgsql::detail {
namespace {

// Puts each argument in the place of its parameter. One that is left out is NULL. Nothing: they do not fit.
std::optional<Values> in_places(const Values& args, std::initializer_list<std::string_view> parameters) {
    Values placed(parameters.size());
    std::vector<bool> is_given(parameters.size());
    for (std::size_t i = 0; i < args.size(); ++i) {
        std::size_t place = i;
        if (!args[i].argument_name.empty())
            place =
                static_cast<std::size_t>(std::ranges::find(parameters, args[i++].argument_name) - parameters.begin());
        if (place >= placed.size() || i == args.size() || is_given[place]) return std::nullopt;
        is_given[place] = true;
        placed[place] = args[i];
    }
    return placed;
}

bool is_left_out(const Value& value) {
    return value.sql == "NULL" && value.parameter == 0;
}

// Whether time_bucket() or time_bucket_gapfill() has a zone, by its name or as its third argument.
bool has_zone_argument(const Values& args) {
    if (std::ranges::count(args, "timezone", &Value::argument_name) > 0) return true;
    if (args.size() < 3 || !args[2].argument_name.empty() || !args[0].argument_name.empty()) return false;
    const std::string text = args[2].constant.value_or("");
    return category_of(args[2].type) == 'S' ||
           (args[2].type == Type::unknown && !text.empty() && text[0] >= 'A' && !has_word("now today yesterday", text));
}

}  // namespace

std::optional<Value> Translator::bucket_call(const Expr& expr, Values& args) {
    if (expr.text == "time_bucket" && args.size() > 3) return zoned_bucket(args);
    if (expr.text == "time_bucket_gapfill") return gapfill_bucket(args);
    if (expr.text == "interpolate" && args.size() == 1 && category_of(args[0].type) == 'N') {
        const Type type = args[0].type;
        return convert(made("interpolate(" + args[0].sql + ")", is_integer(type) ? Type::float8 : type), type);
    }
    const auto placed =
        expr.text == "locf" ? in_places(args, {"value", "prev", "treat_null_as_missing"}) : std::nullopt;
    if (!placed) return std::nullopt;
    const Values& given = *placed;
    return made(
        fill("locf($1, $2, $3)", {given[0].sql, is_left_out(given[1]) ? "NULL" : convert(given[1], given[0].type).sql,
                                  is_left_out(given[2]) ? "false" : coerce(given[2], Type::boolean).sql}),
        given[0].type);
}

std::optional<Value> Translator::gapfill_bucket(const Values& args) {
    const bool has_zone = has_zone_argument(args);
    std::optional<Values> placed = has_zone ? in_places(args, {"bucket_width", "ts", "timezone", "start", "finish"})
                                            : in_places(args, {"bucket_width", "ts", "start", "finish"});
    if (!placed || !is_moment((*placed)[1].type)) return std::nullopt;
    Values& given = *placed;
    const Type type = given[1].type == Type::timestamp && !has_zone ? Type::timestamp : Type::timestamptz;
    for (std::size_t i = 0; i < given.size(); ++i)
        if (!is_left_out(given[i]))
            given[i] = coerce(given[i], i == 0 ? Type::interval : i == 2 && has_zone ? Type::text : type);
    if (view_ && !has_zone && type == Type::timestamptz) given.insert(given.begin() + 2, text_value("UTC"));
    return made("time_bucket_gapfill(" + joined(given) + ")", type);
}

// With only one of a zone, an origin and an offset, it returns nothing, and leaves that as the third of `args`.
std::optional<Value> Translator::zoned_bucket(Values& args) {
    const bool has_zone = has_zone_argument(args);
    const auto placed = in_places(args, {"bucket_width", "ts", "timezone", "origin", "offset"});
    if (!placed || (!has_zone && !is_left_out((*placed)[2]))) return std::nullopt;
    const Value &origin = (*placed)[3], &shift = (*placed)[4];
    if (!is_left_out(origin) && (has_zone || !is_left_out(shift)))
        return lack(origin.token, "0A000",
                    "an origin is not supported beside a zone or an offset: give only an offset");
    args = {(*placed)[0], (*placed)[1]};
    if (!is_left_out(origin)) args.push_back(is_moment(origin.type) ? origin : coerce(origin, Type::timestamptz));
    if (has_zone) args.push_back(coerce((*placed)[2], Type::text));
    if (!is_left_out(shift)) args.push_back(coerce(shift, Type::interval));
    if (args.size() <= 3) return std::nullopt;
    const Value size = coerce(args[0], Type::interval), time = coerce(args[1], Type::timestamptz);
    const Value &zone = args[2], &offset = args[3];
    if (has_months(offset)) return lack(shift.token, "0A000", "an offset of months is not supported");
    // Days start at the same local time, also when the clock changes.
    if (counts_days(size))
        return made(utc(fill("(bucket($1 - $3, $2) + $3)", {local(time.sql, zone), size.sql, offset.sql}), zone),
                    Type::timestamptz);
    return made(fill("(bucket($1 - $3, $2, $4) + $3)", {time.sql, size.sql, offset.sql, zone.sql}), Type::timestamptz);
}

}  // namespace weir::pgsql::detail

#include "binder/clauses/gap_filling.h"

#include "base/concat.h"
#include "binder/clauses/time_bounds.h"

#include <string_view>
#include <utility>

namespace weir::sql {
namespace {

// The value in the nearest row up to this one that passes the test and has a value.
std::string nearest_value(const FilledRows& rows, std::string_view test, std::string_view value, bool looks_ahead) {
    return concat("last_value(CASE WHEN ", test, " THEN ", value, " END) IGNORE NULLS OVER (",
                  rows.keys.empty() ? "" : "PARTITION BY ", rows.keys, " ORDER BY ", rows.bucket,
                  looks_ahead ? " DESC" : "", " ROWS UNBOUNDED PRECEDING)");
}

std::string is_group_test(const FilledRows& rows) {
    return concat(rows.marker, " IS NOT NULL AND ", rows.bucket, " IS NOT NULL");
}

// The value of the nearest group, also if that is NULL.
std::string value_of_nearest(const FilledRows& rows, const std::string& value, bool looks_ahead) {
    const std::string is_group = is_group_test(rows);
    return concat("CASE WHEN ", nearest_value(rows, is_group, concat("(", value, ") IS NOT NULL"), looks_ahead),
                  " THEN ", nearest_value(rows, is_group, value, looks_ahead), " END");
}

}  // namespace

bool is_gapfill_call(const syntax::Expr& expr) {
    return expr.is_call("time_bucket_gapfill");
}

bool is_fill_call(const syntax::Expr& expr) {
    return expr.is_call("locf") || expr.is_call("interpolate");
}

Result<GapBuckets> gap_buckets(const syntax::Tree& tree, const syntax::Expr& call, const syntax::Expr* where,
                               const std::function<bool(const syntax::Expr&)>& is_time) {
    const std::size_t count = call.args.size();
    if (count < 2 || count > 5)
        return tree.error(call.token, "write time_bucket_gapfill(size, time [, zone] [, start, finish])");
    TimeBounds given, range = time_bounds_in(tree, where, is_time);
    for (std::size_t i = count - 2; count >= 4 && i < count; ++i)
        if (call.args[i]->bare().kind != syntax::Kind::null) given.limit(tree, *call.args[i], i + 2 == count, false);
    if (!given.start.empty()) range.start = std::move(given.start);
    if (!given.finish.empty()) range.finish = std::move(given.finish);
    if (range.start.empty() || range.finish.empty())
        return tree.error(call.token,
                          concat("time_bucket_gapfill() needs a ", range.start.empty() ? "start" : "finish",
                                 ": limit its time on both sides in WHERE, as in ts >= now() - INTERVAL '1 day' AND "
                                 "ts < now(), or give the start and the finish as its last arguments"));
    const std::string_view size = tree.text(call.args[0]->span);
    const syntax::Kind kind = call.args[0]->bare().kind;
    const bool may_be_text = kind == syntax::Kind::string || kind == syntax::Kind::parameter;
    const std::string step = may_be_text ? concat("CAST(", size, " AS INTERVAL)") : std::string(size);
    const std::string zone = count % 2 == 1 ? concat(", ", tree.text(call.args[2]->span)) : "";
    const auto bucket = [&](std::string_view time) { return concat("bucket(", time, ", ", size, zone, ")"); };
    // A change of the clock moves the series against the buckets. Its copy an hour later meets those that it skips.
    const auto series = [&](std::string_view shift) {
        return concat("SELECT ", bucket(concat("\"gap time\"", shift)), " AS \"gap bucket\" FROM generate_series(",
                      bucket(range.start), ", ", range.finish, " + INTERVAL '1 hour', ", step, zone,
                      ") AS \"gap time\"");
    };
    return GapBuckets{bucket(tree.text(call.args[1]->span)),
                      concat("SELECT * FROM (", series(""), " UNION ALL ", series(" + INTERVAL '1 hour'"),
                             ") WHERE \"gap bucket\" < ", range.finish)};
}

std::string carried_value(const FilledRows& rows, const std::string& value, const std::string& before,
                          bool skips_nulls) {
    const std::string is_group = is_group_test(rows);
    if (skips_nulls) return concat("coalesce(", nearest_value(rows, is_group, value, false), ", ", before, ")");
    return concat("CASE WHEN ", nearest_value(rows, is_group, "1", false), " IS NULL THEN ", before, " ELSE ",
                  value_of_nearest(rows, value, false), " END");
}

std::string interpolated_value(const FilledRows& rows, const std::string& value) {
    const std::string is_group = is_group_test(rows), now = concat("epoch_ms(", rows.bucket, ")");
    const std::string earlier = value_of_nearest(rows, value, false), since = nearest_value(rows, is_group, now, false);
    return concat("CASE WHEN ", rows.marker, " IS NOT NULL THEN ", value, " ELSE ", earlier, " + (",
                  value_of_nearest(rows, value, true), " - ", earlier, ") * 1.0 * (", now, " - ", since, ") / (",
                  nearest_value(rows, is_group, now, true), " - ", since, ") END");
}

}  // namespace weir::sql

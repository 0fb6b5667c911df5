#include "binder/aggregates.h"

#include "base/semantics_rules.h"
#include "binder/rewrite.h"
#include "record/subtypes.h"

namespace weir::sql {
namespace {

bool is_statistic(AggregateKind kind) {
    return is_quantile(kind) || is_spread(kind);
}

// Says whether the aggregate computes with its values, and so gets the milliseconds of a TIMESTAMP(6).
bool cuts_microseconds(AggregateKind kind, std::string_view argument) {
    return argument == record::microseconds_type && kind != AggregateKind::percentile_disc &&
           (kind == AggregateKind::sum || kind == AggregateKind::avg || is_statistic(kind));
}

}  // namespace

std::string aggregate_type(AggregateKind kind, const std::string& given, int semantics) {
    if (gives_hll(kind)) return "BLOB";
    std::string argument = cuts_microseconds(kind, given) ? "TIMESTAMP" : given;
    if (given == "TIME" && semantics >= since::time_of_day &&
        (kind == AggregateKind::sum || kind == AggregateKind::avg))
        argument = "INTERVAL";
    if (const auto digits =
            old_decimal_named(argument) ? old_decimal_named(argument) : record::DecimalType::named(argument)) {
        if (kind == AggregateKind::sum) return record::DecimalType{0, digits->scale}.name();
        if (kind == AggregateKind::avg) return record::DecimalType().name();
        return is_statistic(kind) ? "REAL" : argument;
    }
    const bool is_number =
        argument == "INTEGER" || argument == "REAL" || argument == some_total || is_days_type(argument);
    const bool is_duration = argument == some_duration || (semantics >= since::typed_expressions &&
                                                           (argument == "INTERVAL" || argument == real_duration));
    const bool gives_real =
        kind == AggregateKind::avg || (is_statistic(kind) && kind != AggregateKind::percentile_disc);
    if (is_duration && keeps_duration(kind)) return std::string(gives_real ? real_duration : argument);
    if (gives_real && is_days_type(argument) && keeps_duration(kind)) return std::string(real_days);
    if (gives_real)
        return semantics >= since::typed_expressions && is_mean(kind) && argument == "TIMESTAMP" ? argument : "REAL";
    if (kind == AggregateKind::percentile_disc && (argument == "TIMESTAMP" || argument == record::microseconds_type))
        return argument;
    if (kind != AggregateKind::sum && kind != AggregateKind::percentile_disc) return argument;
    if (semantics >= since::typed_expressions && (argument == "BOOLEAN" || argument == some_condition))
        return "INTEGER";
    return is_number ? argument : std::string(some_number);
}

std::string computed_aggregate_type(AggregateKind kind, const std::string& type, int semantics) {
    if (kind == AggregateKind::sum && type == "INTEGER" && semantics >= since::corrected_results)
        return std::string(some_total);
    return type == "TEXT" && semantics >= since::typed_expressions ? std::string(some_text) : type;
}

AggregateArguments aggregate_arguments(AggregateKind kind, std::string_view value_type, std::string_view second_type,
                                       int semantics) {
    using enum AggregateKind;
    if (kind == arg_max || kind == arg_min) return {.order = sort_function(second_type, semantics)};
    if (kind == min || kind == max)
        return {.order = sort_function(value_type, semantics).empty() ? "" : "weir_json_key"};
    const bool sums = kind == sum || kind == avg;
    if (kind == hll_merge) return {.convert = "weir_sketch"};
    // Sketches of different columns are merged, so equal values need one hash, however their types hold them.
    if (kind == hll && is_decimal_type(value_type)) return {.convert = "weir_hll_decimal"};
    if (kind == hll && value_type == record::microseconds_type) return {.convert = "weir_hll_us"};
    if (!sums && !is_statistic(kind)) return {};
    if (sums && value_type == "TIME" && semantics >= since::time_of_day) return {.convert = "weir_since_midnight"};
    if (cuts_microseconds(kind, value_type)) return {.convert = "weir_us_floor"};
    if (value_type == record::microseconds_type) return {};
    if (is_decimal_type(value_type)) return {.convert = sums ? "" : "weir_exact_real", .is_exact = sums};
    if (sums && old_decimal_named(value_type)) return {.convert = "weir_exact", .is_exact = true};
    return {.may_be_text = value_type != "INTEGER" && value_type != "REAL" && value_type != some_total &&
                           !is_days_type(value_type)};
}

std::string_view sort_function(std::string_view type, int semantics) {
    // Before SEMANTICS 5, flows sort a declared JSON column as text.
    const bool is_json =
        type == some_json || type == some_document || (type == "JSON" && semantics >= since::json_by_value);
    return is_json && semantics >= since::json_order ? "weir_json_order" : "";
}

bool is_mean(AggregateKind kind) {
    return kind == AggregateKind::avg || kind == AggregateKind::approx_quantile ||
           kind == AggregateKind::percentile_cont;
}

bool counts_rows(AggregateKind kind) {
    return kind == AggregateKind::count_star || kind == AggregateKind::count || kind == AggregateKind::count_distinct;
}

bool keeps_duration(AggregateKind kind) {
    return !counts_rows(kind) && !gives_hll(kind) && kind != AggregateKind::var_samp && kind != AggregateKind::var_pop;
}

}  // namespace weir::sql

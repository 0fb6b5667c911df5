#include "types/functions.h"

#include "base/concat.h"
#include "base/semantics_rules.h"
#include "types/words.h"

#include <algorithm>
#include <utility>

namespace weir::types {
namespace {

// What other databases call our functions.
constexpr Alias alias_rows[] = {
    {"today", 0, "weir_date(now())", "today's date in UTC"},
    {"yesterday", 0, "weir_date(ago('1d'))", "yesterday's date in UTC"},
    {"todate to_date", 1, "weir_date($1)", "the same as a::date"},
    {"todatetime", 1, "weir_timestamp($1)", "the same as a::timestamp"},
    {"tostartofminute", 1, "bucket($1, '1m')"},
    {"tostartoffiveminutes", 1, "bucket($1, '5m')"},
    {"tostartofhour", 1, "bucket($1, '1h')"},
    {"tostartofday", 1, "bucket($1, '1d')"},
    {"tomonday", 1, "weir_date(bucket($1, '1w'))", "the date of the week's Monday"},
    {"tostartofmonth", 1, "weir_date(bucket($1, '1mo'))", "the date of the month's first day"},
    {"tostartofinterval", 2, "bucket($1, $2)"},
    {"time_bucket date_trunc datetrunc", 2, "bucket($2, $1)"},
    {"time_bucket date_trunc datetrunc", 3, "bucket($2, $1, $3)"},
    {"extract datepart", 2, "date_part($1, $2)"},
    {"strptime try_strptime to_timestamp", 2, "weir_read_time($1, $2)",
     "the time that text a says in the format b: '%d.%m.%Y %H:%M' or 'DD.MM.YYYY HH24:MI'"},
    {"to_date", 2, "weir_date(weir_read_time($1, $2))", "the date that text a says in the format b, as for strptime"},
    {"datediff", 3, "date_diff($1, $2, $3)"},
    {"timezone", 2, "weir_local($2, $1)", "the same as b AT TIME ZONE a"},
    {"year toyear", 1, "date_part('year', $1)"},
    {"month tomonth", 1, "date_part('month', $1)"},
    {"week toisoweek", 1, "date_part('week', $1)"},
    {"day todayofmonth", 1, "date_part('day', $1)"},
    {"isodow todayofweek", 1, "date_part('isodow', $1)"},
    {"hour tohour", 1, "date_part('hour', $1)"},
    {"minute tominute", 1, "date_part('minute', $1)"},
    {"epoch tounixtimestamp", 1, "date_part('epoch', $1)"},
    {"if", 3, "iif($1, $2, $3)"},
    {"tostring", 1, "CAST($1 AS TEXT)"},
    {"toint32 toint64", 1, "CAST($1 AS INTEGER)"},
    {"tofloat64", 1, "CAST($1 AS REAL)"},
    {"char_length character_length", 1, "length($1)"},
    {"strpos position", 2, "instr($1, $2)"},
    {"btrim", 1, "trim($1)"},
    {"btrim", 2, "trim($1, $2)"},
    {"left", 2, "weir_left($1, $2)", "the first b characters of a"},
    {"right", 2, "weir_right($1, $2)", "the last b characters of a"},
    {"startswith", 2, "starts_with($1, $2)"},
    {"endswith", 2, "ends_with($1, $2)"},
    {"regexp_matches match", 2, "regexp_like($1, $2)"},
    {"regexp_substr", 2, "regexp_extract($1, $2)"},
    {"json_extract_string json_extract_path_text jsonb_extract_path_text jsonextractstring", 2, "(($1) ->> ($2))"},
    {"jsonb_array_length", 1, "json_array_length($1)"},
    {"count_if countif", 1, "count(CASE WHEN $1 THEN 1 END)"},
    {"sumif", 2, "sum(CASE WHEN $2 THEN $1 END)"},
    {"avgif", 2, "avg(CASE WHEN $2 THEN $1 END)"},
    {"uniq uniqexact approx_count_distinct", 1, "count(DISTINCT $1)"},
    {"bool_and every", 1, "min(NOT NOT ($1))"},
    {"bool_or", 1, "max(NOT NOT ($1))"},
    {"any_value", 1, "min($1)"},
    {"argmax max_by", 2, "arg_max($1, $2)"},
    {"argmin min_by", 2, "arg_min($1, $2)"},
    {"stddev stddevsamp", 1, "stddev_samp($1)"},
    {"stddevpop", 1, "stddev_pop($1)"},
    {"variance varsamp", 1, "var_samp($1)"},
    {"quantile_cont", 2, "percentile_cont($1, $2)"},
    {"quantile quantile_disc", 2, "percentile_disc($1, $2)"},
    {"string_agg", 2, "group_concat($1, $2)"},
    {"array_agg json_agg jsonb_agg grouparray", 1, "json_group_array($1)"},
};

std::string_view result_name(Gives gives) {
    if (gives.rule == Rule::fixed) return name_of(gives.type);
    if (gives.rule == Rule::numeric) return "a number";
    return gives.rule == Rule::mean ? "REAL, or a time" : "as its input";
}

// Whether new flows may call all the functions in an alias's form.
bool is_for_flows(std::string_view form) {
    constexpr std::string_view name_letters = "abcdefghijklmnopqrstuvwxyz_";
    for (std::size_t open = form.find('('); open != std::string_view::npos; open = form.find('(', open + 1)) {
        const std::size_t begin = form.substr(0, open).find_last_not_of(name_letters) + 1;
        const Function* called = find_function(form.substr(begin, open - begin), 1);
        if (called != nullptr && called->flows >= Flows::never) return false;
    }
    return true;
}

Listed listed_alias(const Alias& alias, std::string_view name) {
    std::string arguments, form(alias.form);
    for (std::size_t i = 0; i < alias.arguments; ++i) {
        const std::string letter(1, static_cast<char>('a' + i)), mark = concat("$", i + 1);
        arguments += (i == 0 ? "" : ", ") + letter;
        for (std::size_t at = form.find(mark); at != std::string::npos; at = form.find(mark))
            form.replace(at, mark.size(), letter);
    }
    std::string help = alias.help.empty() ? "the same as " + form : std::string(alias.help);
    return {std::string(name), concat(name, "(", arguments, ")"), "alias", "", is_for_flows(alias.form),
            std::move(help)};
}

}  // namespace

const Function* find_function(std::string_view name, std::size_t arguments) {
    static const std::vector<const Function*> by_name = [] {
        std::vector<const Function*> all;
        for (const Function& function : all_functions())
            all.push_back(&function);
        std::ranges::stable_sort(all, {}, &Function::name);
        return all;
    }();
    const auto first = std::ranges::lower_bound(by_name, name, {}, &Function::name);
    for (auto row = first; row != by_name.end() && (*row)->name == name; ++row)
        if ((*row)->parameters.accepts(arguments)) return *row;
    return first != by_name.end() && (*first)->name == name ? *first : nullptr;
}

bool is_allowed(const Function& function, int semantics, bool in_flow) {
    if (function.flows == Flows::rounded) return !in_flow || semantics >= since::query_functions;
    if (function.flows >= Flows::never || (function.kind != Kind::scalar && !in_flow)) return false;
    return semantics >= static_cast<int>(function.flows);
}

const Alias* find_alias(std::string_view name, std::size_t arguments) {
    for (const Alias& row : alias_rows)
        if (row.arguments == arguments && has_word(row.names, name)) return &row;
    return nullptr;
}

std::vector<Listed> list_functions() {
    constexpr auto kinds = std::to_array<std::string_view>({"scalar", "aggregate", "window", "table"});
    std::vector<Listed> list;
    for (const Function& f : all_functions()) {
        if (f.help.empty()) continue;
        list.push_back({std::string(f.name), concat(f.name, "(", f.arguments, ")"),
                        kinds[static_cast<std::size_t>(f.kind)], result_name(f.gives), f.flows < Flows::never,
                        std::string(f.help)});
    }
    // It is replaced by its conditions before a query runs, so it has no row.
    list.push_back({"search", "search(text [, column, ...])", "scalar", "BOOLEAN", true,
                    "whether the row matches a search, such as 'level:error timeout'; never NULL"});
    for (const Alias& alias : alias_rows)
        for (std::string_view names = alias.names; !names.empty();)
            list.push_back(listed_alias(alias, take_word(names)));
    std::ranges::stable_sort(list, {}, &Listed::name);
    return list;
}

}  // namespace weir::types

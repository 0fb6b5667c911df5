#include "sql/detail/spellings.h"

#include <span>
#include <string>

namespace weir::sql {
namespace {

struct Spelling {
    std::string_view names;  // with a space before and after each
    std::size_t arguments;
    std::string_view form;
};

constexpr Spelling call_spellings[] = {
    {" today ", 0, "weir_date(now())"},
    {" yesterday ", 0, "weir_date(ago('1d'))"},
    {" todate ", 1, "weir_date($1)"},
    {" todatetime ", 1, "weir_timestamp($1)"},
    {" tostartofminute ", 1, "bucket($1, '1m')"},
    {" tostartoffiveminutes ", 1, "bucket($1, '5m')"},
    {" tostartofhour ", 1, "bucket($1, '1h')"},
    {" tostartofday ", 1, "bucket($1, '1d')"},
    {" tomonday ", 1, "weir_date(bucket($1, '1w'))"},
    {" tostartofmonth ", 1, "weir_date(bucket($1, '1mo'))"},
    {" tostartofinterval ", 2, "bucket($1, $2)"},
    {" time_bucket date_trunc datetrunc ", 2, "bucket($2, $1)"},
    {" time_bucket date_trunc datetrunc ", 3, "bucket($2, $1, $3)"},
    {" extract datepart ", 2, "date_part($1, $2)"},
    {" datediff ", 3, "date_diff($1, $2, $3)"},
    {" timezone ", 2, "weir_local($2, $1)"},
    {" year toyear ", 1, "date_part('year', $1)"},
    {" month tomonth ", 1, "date_part('month', $1)"},
    {" week toisoweek ", 1, "date_part('week', $1)"},
    {" day todayofmonth ", 1, "date_part('day', $1)"},
    {" isodow todayofweek ", 1, "date_part('isodow', $1)"},
    {" hour tohour ", 1, "date_part('hour', $1)"},
    {" minute tominute ", 1, "date_part('minute', $1)"},
    {" epoch tounixtimestamp ", 1, "date_part('epoch', $1)"},
    {" if ", 3, "iif($1, $2, $3)"},
    {" tostring ", 1, "CAST($1 AS TEXT)"},
    {" toint32 toint64 ", 1, "CAST($1 AS INTEGER)"},
    {" tofloat64 ", 1, "CAST($1 AS REAL)"},
    {" char_length character_length ", 1, "length($1)"},
    {" strpos position ", 2, "instr($1, $2)"},
    {" btrim ", 1, "trim($1)"},
    {" btrim ", 2, "trim($1, $2)"},
    {" left ", 2, "weir_left($1, $2)"},
    {" right ", 2, "weir_right($1, $2)"},
    {" startswith ", 2, "starts_with($1, $2)"},
    {" endswith ", 2, "ends_with($1, $2)"},
    {" regexp_matches match ", 2, "regexp_like($1, $2)"},
    {" regexp_substr ", 2, "regexp_extract($1, $2)"},
    {" json_extract_string json_extract_path_text jsonb_extract_path_text jsonextractstring ", 2, "(($1) ->> ($2))"},
    {" jsonb_array_length ", 1, "json_array_length($1)"},
    {" count_if countif ", 1, "count(CASE WHEN $1 THEN 1 END)"},
    {" sumif ", 2, "sum(CASE WHEN $2 THEN $1 END)"},
    {" avgif ", 2, "avg(CASE WHEN $2 THEN $1 END)"},
    {" uniq uniqexact approx_count_distinct ", 1, "count(DISTINCT $1)"},
    {" bool_and every ", 1, "min(NOT NOT ($1))"},
    {" bool_or ", 1, "max(NOT NOT ($1))"},
    {" any_value ", 1, "min($1)"},
    {" argmax max_by ", 2, "arg_max($1, $2)"},
    {" argmin min_by ", 2, "arg_min($1, $2)"},
    {" stddev stddevsamp ", 1, "stddev_samp($1)"},
    {" stddevpop ", 1, "stddev_pop($1)"},
    {" variance varsamp ", 1, "var_samp($1)"},
    {" quantile_cont ", 2, "percentile_cont($1, $2)"},
    {" quantile quantile_disc ", 2, "percentile_disc($1, $2)"},
    {" string_agg ", 2, "group_concat($1, $2)"},
    {" array_agg json_agg jsonb_agg grouparray ", 1, "json_group_array($1)"},
};

constexpr Spelling cast_spellings[] = {
    {" integer int bigint smallint tinyint int2 int4 int8 int16 int32 int64 uint8 uint16 uint32 uint64 signed "
     "unsigned mediumint hugeint ubigint uinteger ",
     1, "CAST($1 AS INTEGER)"},
    {" real float float4 float8 float32 float64 double ", 1, "CAST($1 AS REAL)"},
    {" numeric decimal ", 1, "weir_decimal($1)"},
    {" text varchar char character nvarchar string clob uuid nchar native varying varchar2 nvarchar2 "
     "tinytext mediumtext longtext ",
     1, "CAST($1 AS TEXT)"},
    {" blob bytea tinyblob mediumblob longblob ", 1, "CAST($1 AS BLOB)"},
    {" boolean bool ", 1, "weir_boolean($1)"},
    {" timestamp timestamptz datetime datetime64 ", 1, "weir_timestamp($1)"},
    {" date ", 1, "weir_date($1)"},
    {" time ", 1, "time($1)"},
    {" interval ", 1, "weir_interval($1)"},
    {" json jsonb ", 1, "($1)"},
};

constexpr Spelling missing_functions[] = {
    {" to_char formatdatetime date_format toyyyymm ", 0, "strftime('%Y-%m-%d %H:%M', ts)"},
    {" to_date strptime parsedatetimebesteffort make_date ", 0, "CAST(x AS DATE) or CAST(x AS TIMESTAMP)"},
    {" date_bin tostartofweek ", 0, "bucket(ts, '15m'), or bucket(ts, '1w') for weeks from Monday"},
    {" age ", 0, "a - b, which is milliseconds, or date_diff('day', b, a)"},
    {" date_add date_sub dateadd adddays subtractdays ", 0, "ts + INTERVAL '1 day'"},
    {" any ", 0, "x IN (a, b) or x IN (SELECT ...)"},
    {" multiif ", 0, "CASE WHEN a THEN b ELSE c END"},
    {" rollup cube ", 0, "one query for each level, joined by UNION ALL"},
    {" unnest jsonb_array_elements json_array_elements arrayjoin ", 0, "FROM s, json_each(payload->'$.items')"},
    {" generate_series ", 0, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10)"},
    {" json_build_object jsonb_build_object ", 0, "json_object('name', value)"},
};

std::string_view spelled(std::span<const Spelling> table, std::string_view name, std::size_t arguments) {
    const std::string word = " " + std::string(name) + " ";
    for (const Spelling& spelling : table)
        if (spelling.arguments == arguments && spelling.names.find(word) != std::string_view::npos)
            return spelling.form;
    return {};
}

}  // namespace

std::string_view call_form(std::string_view name, std::size_t arguments) {
    return spelled(call_spellings, name, arguments);
}

std::string_view cast_form(std::string_view type) {
    return spelled(cast_spellings, type, 1);
}

std::string_view instead_of(std::string_view name) {
    return spelled(missing_functions, name, 0);
}

}  // namespace weir::sql

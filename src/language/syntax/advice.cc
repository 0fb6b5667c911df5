#include "syntax/advice.h"

#include "base/check.h"
#include "base/concat.h"

#include <algorithm>

namespace weir::syntax {
namespace {

struct Advice {
    // Without `title`, the names of functions. With it, alternative forms of some syntax, which | separates. In a form,
    // _ is any token, `name` is any name, and a last ... is everything up to the error.
    std::string_view what;
    std::string_view title;
    std::string_view sql;
    std::string_view note = {};
    std::optional<Dialect> only = {};  // the other dialect has it, or lacks what `sql` needs
};

constexpr std::string_view a_function;
constexpr Dialect only_own = Dialect::weir, only_port = Dialect::postgres;

constexpr Advice advice_rows[] = {
    // Times
    {"formatdatetime date_format toyyyymm", a_function, "strftime('%Y-%m-%d %H:%M', ts)"},
    {"parsedatetimebesteffort", a_function, "CAST(day AS TIMESTAMP)"},
    {"make_date", a_function, "CAST(printf('%04d-%02d-%02d', 2026, x, y) AS DATE)", "", only_own},
    {"tostartofweek", a_function, "bucket(ts, '1w')", "Its weeks begin on Monday"},
    {"date_bin", a_function, "date_bin('15 minutes', ts, TIMESTAMP '2024-01-01')", "It needs a constant origin",
     only_own},
    {"age", a_function, "a - b", "That is milliseconds, and date_diff('day', b, a) counts days", only_own},
    {"date_add date_sub dateadd adddays subtractdays", a_function, "ts + INTERVAL '1 day'"},
    {"timestampdiff timestamp_diff", a_function, "date_diff('second', b, a)", "The earlier time comes first"},
    {"now64 mz_now", a_function, "now()"},
    {") overlaps", "OVERLAPS", "start1 < end2 AND start2 < end1"},
    {"year to|day to|hour to|minute to", "a range of an interval's fields", "INTERVAL '1 day 2 hours'"},
    // Series and metrics
    {"earliest", a_function, "first(x, ts)"},
    {"latest", a_function, "last(x, ts)"},
    {"latest_by_offset", a_function, "last(x)", "It goes by the event time and skips NULLs"},
    {"earliest_by_offset", a_function, "first(x)", "It goes by the event time and skips NULLs"},
    {"time_bucket_gapfill", a_function, "time_bucket_gapfill('1h', ts)",
     "Only a query fills gaps. A view stores time_bucket('1h', ts)"},
    {"locf interpolate", a_function, "locf(avg(x))",
     "It and interpolate() need a query that groups by time_bucket_gapfill()"},
    {"rate irate", a_function, "counter_rate(value)", "Group by bucket(event_time, '1m')"},
    {"increase", a_function, "counter_increase(value)"},
    {"histogram_quantile", a_function, "histogram_percentile(0.99)", "It needs no rate() and no GROUP BY le"},
    {"sample by", "SAMPLE BY", "GROUP BY time_bucket('1h', ts)"},
    {"latest on", "LATEST ON", "SELECT DISTINCT ON (y) y, x FROM t ORDER BY y, ts DESC"},
    // Text and numbers
    {"to_number", a_function, "regexp_replace(price, '[^0-9.-]', '', 'g')::numeric",
     "It reads a decimal point, and drops other separators and currency signs"},
    {"regexp_match", a_function, "substring(s FROM '([a-z]+)')", "It gives the first group of the match", only_own},
    {"array_append ( ...", "array_append()", "json_insert(doc -> 'items', '$[#]', x)", "An array is JSON here",
     only_own},
    {"regexp_match ( ...", "regexp_match()", "substring(s FROM '([a-z]+)')", "It gives the first group of the match",
     only_own},
    {"regexp_matches", a_function, "FROM t, json_each(regexp_extract_all(s, '[a-z]+'))",
     "It gives a row for each match", only_own},
    {"regexp_split_to_table string_to_table", a_function, "FROM t, unnest(regexp_extract_all(s, '[^,]+')) AS part",
     "The pattern matches the parts, so empty parts are left out"},
    {"regexp_split_to_array", a_function, "regexp_extract_all(s, '[^,]+')",
     "The pattern matches the parts. The result is a JSON array without empty parts"},
    {"similar to|similar _ escape|not similar", "SIMILAR TO", "s ~ '^(ab|cd).*$'", "LIKE also works"},
    {"placing _ from", "overlay()", "substr(s, 1, 1) || 'new' || substr(s, 5)"},
    {"gen_random_uuid uuid_generate_v4", a_function, "lower(hex(randomblob(16)))",
     "That gives 32 random hexadecimal digits"},
    {"multiif", a_function, "CASE WHEN x > 1 THEN 'many' ELSE 'one' END"},
    {"between symmetric", "BETWEEN SYMMETRIC", "ts BETWEEN least(a, b) AND greatest(a, b)"},
    {"between asymmetric", "BETWEEN ASYMMETRIC", "ts BETWEEN a AND b"},
    // Arrays and JSON
    {"any", a_function, "x IN (1, 2)", "For one value of a group, write min(x)", only_own},
    {"unnest jsonb_array_elements json_array_elements arrayjoin", a_function, "FROM t, json_each(doc -> 'items')", "",
     only_own},
    {"json_build_object jsonb_build_object", a_function, "json_object('name', x)", "", only_own},
    {"array_append", a_function, "json_insert(doc -> 'items', '$[#]', x)", "An array is JSON here", only_own},
    {"string_to_array", a_function, "regexp_extract_all(s, '[^,]+')",
     "The pattern matches the parts. The result is a JSON array without empty parts", only_own},
    {":: _ []|as _ []", "the type of an array", "json_array(x, y)", "An array is JSON here", only_own},
    {"text::array", a_function, "string_to_array(trim(list, '{}'), ',')::int[]", "", only_port},
    {"jsonb_set", a_function, "json_set(doc, '$.a', 'true'::jsonb)",
     "Without the cast, the value is a string. The missing objects of the path are created"},
    {"jsonb-key", a_function, "json_remove(doc, '$.a')"},
    {") as _ ( _ name|) _ ( _ name", "jsonb_to_recordset(), or another alias with the types of columns,",
     "SELECT (e.value ->> 'n')::int AS n FROM t, jsonb_array_elements(doc -> 'rows') AS e"},
    {"( variadic|, variadic", "VARIADIC", "concat(x, y)", "Each element is an argument of its own"},
    {") . *", "(x).*", "t.*", "", only_port},
    {"rows from (", "ROWS FROM", "FROM unnest(ARRAY[1, 2], ARRAY[3])", "", only_port},
    // Groups and sets
    {"percentile_cont ( array|percentile_disc ( array", "an array of percentiles",
     "percentile_cont(0.5) WITHIN GROUP (ORDER BY x)", "Each percentile needs a call of its own", only_own},
    {"rollup cube", a_function, "SELECT y, count(*) FROM t GROUP BY y UNION ALL SELECT NULL, count(*) FROM t",
     "Each level has a SELECT of its own", only_own},
    {"grouping sets|by distinct", "GROUPING SETS or GROUP BY DISTINCT", "GROUP BY ROLLUP (y, x)",
     "For other sets, write one query for each, joined by UNION ALL"},
    {"by ( )", "an empty grouping set", "SELECT count(*) FROM t", "It needs no GROUP BY"},
    {"intersect all|except all", "INTERSECT ALL or EXCEPT ALL",
     "SELECT x, row_number() OVER (PARTITION BY x) FROM t EXCEPT SELECT y, row_number() OVER (PARTITION BY y) FROM t",
     "The numbers keep equal rows apart"},
    {"using <|using >", "ORDER BY with USING", "ORDER BY x DESC"},
    {"fetch first", "FETCH FIRST", "LIMIT 10", "", only_own},
    {"tablesample", "TABLESAMPLE", "WHERE random() < 0.1"},
    {") search _ first|) cycle", "SEARCH or CYCLE",
     "WITH RECURSIVE r(n, path) AS (SELECT 1, '/1/' UNION ALL SELECT n % 3 + 1, path || (n % 3 + 1) || '/' FROM r "
     "WHERE strpos(path, '/' || (n % 3 + 1) || '/') = 0) SELECT n FROM r ORDER BY path",
     "The path gives the order, and ends a cycle"},
    {"select public . name (|, public . name (|( public . name (|where public . name (|and public . name (",
     "a function of the schema public", "string_agg(s, ', ' ORDER BY s)",
     "That is an example. There are no user-defined functions, so put what yours computes in its place. For a function "
     "of an extension, leave out the schema"},
    // Statements
    {"( insert into|( delete from|( update _ set", "a change within a query", "DELETE FROM u WHERE id = 1",
     "Each change is a statement of its own"},
    {"create temp|create temporary|create local|create global|into temp|into temporary", "a temporary table or view",
     "WITH recent AS (SELECT * FROM t WHERE x > 1) SELECT count(*) FROM recent",
     "To keep rows for later statements, create a table with a PRIMARY KEY, and fill it with INSERT ... SELECT"},
    {"into _ from|into table", "SELECT INTO",
     "CREATE TABLE kept (id INTEGER PRIMARY KEY, x INTEGER); INSERT INTO kept SELECT id, x FROM t"},
};

// Cuts the front of `text` up to `separator`, which goes too.
std::string_view take_part(std::string_view& text, char separator) {
    const std::string_view front = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(front.size() + 1, text.size()));
    return front;
}

std::string advice_text(const Advice& row) {
    return concat("write ", row.sql, row.note.empty() ? "" : ". ", row.note);
}

// The lexer of PostgreSQL's dialect quotes some keywords.
bool begins_with_form(std::span<const Token> tokens, std::string_view form) {
    for (const Token& token : tokens) {
        const std::string_view word = take_part(form, ' ');
        if (word.empty() || word == "...") return true;
        const bool is_its_name = token.is_name() && (word == "name" || same_word(token_value(token), word));
        if (!is_its_name && word != token.text && word != "_") return false;
    }
    return false;
}

}  // namespace

std::string advice_on(std::string_view name, Dialect dialect) {
    for (const Advice& row : advice_rows)
        for (std::string_view names = row.what; row.title.empty() && !names.empty();)
            if (take_part(names, ' ') == name && row.only.value_or(dialect) == dialect) return advice_text(row);
    return {};
}

std::string advice_on_quotes(std::string_view statement, std::string_view name) {
    const Result<std::vector<Token>> read = tokenize(statement);
    return read ? advice_on_quotes(read.value(), name) : "";
}

std::string advice_on_quotes(std::span<const Token> tokens, std::string_view name) {
    bool is_in_list = false;
    for (std::size_t t = 1; t < tokens.size(); ++t) {
        const Token& before = tokens[t - 1];
        is_in_list = before.is_one_of({"IN", "VALUES"}) || (is_in_list && !before.is_one_of({"SELECT", "FROM"}));
        const bool follows_test = before.is("=") || before.is("<>") || before.is("!=") || before.is("<") ||
                                  before.is(">") || before.is("<=") || before.is(">=") ||
                                  before.is_one_of({"LIKE", "ILIKE", "THEN", "ELSE", "BETWEEN"});
        if ((follows_test || is_in_list) && tokens[t].text.starts_with('"') && token_value(tokens[t]) == name)
            return "double quotes make a name, so write a text in single quotes: " + quote_string(name);
    }
    return {};
}

std::optional<MissingSyntax> missing_syntax(std::span<const Token> tokens, std::size_t stop, Dialect dialect) {
    CHECK(stop < tokens.size());
    constexpr std::size_t reach = 6;  // the parser may have taken the first words for names
    constexpr std::size_t call_reach = 40;
    for (std::size_t first = stop - std::min(stop, call_reach); first <= stop; ++first) {
        for (const Advice& row : advice_rows) {
            if (row.title.empty() || row.only.value_or(dialect) != dialect) continue;
            for (std::string_view forms = row.what; !forms.empty();) {
                const std::string_view form = take_part(forms, '|');
                if ((first + reach >= stop || form.ends_with("...")) && begins_with_form(tokens.subspan(first), form))
                    return MissingSyntax{first, concat(row.title, " is not supported: ", advice_text(row))};
            }
        }
    }
    return std::nullopt;
}

}  // namespace weir::syntax

// What the SQL functions share: how they are registered, read their arguments, and warn. Private to store/.
#pragma once

#include "base/warning.h"
#include "store/detail/sqlite.h"
#include "store/functions.h"

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::store::detail {

// Values that a statement could not use. Owner: the connection's thread.
class ValueWarnings {
  public:
    enum class Kind : std::uint8_t { number, time, boolean, seconds, rows, digits };
    // Only the first value of each kind is kept.
    void add(Kind kind, std::string_view value);
    const Warnings& all() const { return all_; }
    bool has(Kind kind) const { return (seen_ >> static_cast<unsigned>(kind) & 1) != 0; }
    void clear() { *this = {}; }

  private:
    unsigned seen_ = 0;  // a bit for each kind
    Warnings all_;
};

struct SourceRegistry;
// The user data of the aggregates of queries. They spill where the sources do, and leave their errors there.
struct AggregateContext : ValueWarnings {
    SourceRegistry* registry = nullptr;
    std::map<std::int64_t, bool> spells_as_text = {};  // by the column of weir_one_spelling()
};

struct ScalarFunction {
    const char* name;
    int arguments;  // -1: any number
    void (*call)(sqlite3_context*, int, sqlite3_value**);
};

// `user_data` outlives the connection. For warn() it is the ValueWarnings; null: nobody reads them. `more_flags`: those
// of sqlite3_create_function(). A function's variant NAME_quietly (types/function_rows.cc) is registered with it.
Status register_scalars(sqlite3* db, std::span<const ScalarFunction> functions, void* user_data = nullptr,
                        int more_flags = 0);

// For a function that was registered with its ValueWarnings as user data.
void warn(sqlite3_context* context, ValueWarnings::Kind kind, std::string_view value);
void fail_with(sqlite3_context* context, std::string_view message, Reason reason = {});
void give_string(sqlite3_context* context, std::string_view text);
void give_made(sqlite3_context* context, const Result<std::string>& text);  // or its error
std::size_t made_bytes_limit(sqlite3_context* context);                     // of a text or blob

bool has_null(int count, sqlite3_value** arguments);
// Of a number the text that SQLite writes, of a blob its bytes. Valid until the function returns.
std::string_view argument_text(sqlite3_value* value);
// Without the quotes that a JSON column and `->` leave around a string.
std::string_view unquoted(std::string_view text);
Value said_number(std::string_view text);  // NULL: it says no number
// A number, or the number that all of a text says. Anything else is NULL, with a warning unless it was NULL.
Value number_argument(sqlite3_context* context, sqlite3_value* value);

// What `make` (a Result<T>) makes of the text of argument `index`. It is kept from row to row while the argument is a
// constant. Null: `make` failed, and the function's result is its error.
template <class T, class Make>
std::shared_ptr<const T> compiled_argument(sqlite3_context* context, sqlite3_value** arguments, int index, Make make) {
    using Held = std::shared_ptr<const T>;
    if (const auto* held = static_cast<const Held*>(sqlite3_get_auxdata(context, index))) return *held;
    auto made = make(argument_text(arguments[index]));
    if (!made) {
        fail_with(context, made.error().detail, made.error().reason);
        return nullptr;
    }
    Held held = std::make_shared<const T>(std::move(made).value());
    sqlite3_set_auxdata(context, index, new Held(held), [](void* old) { delete static_cast<Held*>(old); });
    return held;
}

// In the place of SQLite's, on a connection that runs nothing.
Status register_text_functions(sqlite3* db, int semantics);
Status register_json_functions(sqlite3* db);
// All scalar ones, in the place of the older ones with the same names.
Status register_common_functions(sqlite3* db, ValueWarnings* warnings, bool bad_time_is_null);
// What since::query_functions adds to them, except for mathematics.
Status register_query_functions(sqlite3* db, ValueWarnings* warnings);
Status register_exact_functions(sqlite3* db, ValueWarnings* warnings);
Status register_microsecond_functions(sqlite3* db, ValueWarnings* warnings, bool bad_time_is_null);
Status register_time_of_day_functions(sqlite3* db, ValueWarnings* warnings);
Status register_web_functions(sqlite3* db);
Status register_query_zone_functions(sqlite3* db);
Status register_byte_functions(sqlite3* db);
Status register_hll_functions(sqlite3* db);  // the scalar ones
Status register_canonical_forms(sqlite3* db, ValueWarnings* warnings);
Status register_json_predicates(sqlite3* db);
Status register_one_spelling(sqlite3* db, AggregateContext* shared);
Status register_later_string_functions(sqlite3* db);
Status register_to_char(sqlite3* db, ValueWarnings* warnings);
Status register_rounded_math(sqlite3* db);        // for stored expressions
Status register_quick_math(sqlite3* db);          // for queries
Status register_log_functions(sqlite3* db);       // for queries
Status register_metric_functions(sqlite3* db);    // for queries
Status register_postgres_functions(sqlite3* db);  // for queries
// For queries. `rows_max` is ReadLimits::series_rows_max of the statement that runs.
Status register_series_table(sqlite3* db, std::int64_t* rows_max);
Status register_once_table(sqlite3* db);  // for queries
// `bad_time_is_null`: see register_functions().
Status register_time_functions(sqlite3* db, ValueWarnings* warnings, bool bad_time_is_null);
Status register_value_functions(sqlite3* db, ValueWarnings* warnings);
Status register_string_functions(sqlite3* db);
Status register_regex_functions(sqlite3* db);
Status register_search_functions(sqlite3* db);
Status register_text_search(sqlite3* db);                                    // a part of those
Status register_aggregate_functions(sqlite3* db, AggregateContext* shared);  // for queries

inline constexpr std::string_view numeric_overflow = "numeric overflow: a DECIMAL has at most 1000 digits";
// How every error about a regular expression begins.
inline constexpr std::string_view regex_fault = "regular expression: ";

}  // namespace weir::store::detail

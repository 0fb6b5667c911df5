// generate_series(first, last [, step [, zone]]) in FROM: integers, REALs or times, as in PostgreSQL. A time is
// milliseconds, or text that is a time. Its step is milliseconds, or text such as '1 month'. Rows are made as they are
// read, so the query's deadline and its limit of rows bound a series of any length. With a zone, the months and the
// whole days of a step follow its clock.
#include "record/calendar_interval.h"
#include "record/time.h"
#include "record/time_math.h"
#include "store/detail/function_table.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

namespace weir::store::detail {
namespace {

// The arguments are the first hidden columns. `value` is SQLite's name for the result.
constexpr const char* series_columns =
    "CREATE TABLE x(generate_series, weir_first HIDDEN, weir_last HIDDEN, weir_step HIDDEN, weir_zone HIDDEN, "
    "value HIDDEN)";
constexpr int series_arguments_max = 4;

struct SeriesTable : sqlite3_vtab {
    const std::int64_t* rows_max = nullptr;
};

struct SeriesCursor : sqlite3_vtab_cursor {
    bool is_real = false, is_over = true;
    std::int64_t row = 0;
    std::int64_t at = 0, last = 0;
    record::Interval step;
    std::optional<record::LocalClock> clock;
    double real_first = 0, real_last = 0, real_step = 0;

    bool is_at_end() const { return is_over; }
    std::int64_t row_id() const { return row; }
    double real() const { return real_first + static_cast<double>(row) * real_step; }
    void check_end() {
        // 0.1 * 3 is a little more than 0.3.
        constexpr double slack = 1e-9;
        if (is_real) is_over = !(static_cast<double>(row) <= (real_last - real_first) / real_step + slack);
        if (!is_real) is_over = step.months > 0 || step.ms > 0 ? at > last : at < last;
    }
};

int series_connect(sqlite3* db, void* rows_max, int, const char* const*, sqlite3_vtab** table, char**) {
    const int code = sqlite3_declare_vtab(db, series_columns);
    if (code != SQLITE_OK) return code;
    sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS);
    *table = new SeriesTable{{}, static_cast<const std::int64_t*>(rows_max)};
    return SQLITE_OK;
}

int series_fault(sqlite3_vtab* table, const char* message, Reason reason = {}) {
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = sqlite3_mprintf("generate_series() %s", message);
    return detail::result_code_of(reason);
}

int series_plan(sqlite3_vtab*, sqlite3_index_info* plan) {
    std::array<bool, series_arguments_max + 1> is_given{};
    for (int i = 0; i < plan->nConstraint; ++i) {
        const auto& constraint = plan->aConstraint[i];
        const int column = constraint.iColumn;
        if (column < 1 || column > series_arguments_max || constraint.op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
        if (constraint.usable == 0) return SQLITE_CONSTRAINT;  // it reads a table that must come first
        is_given[static_cast<std::size_t>(column)] = true;
        plan->aConstraintUsage[i] = {column, 1};
    }
    // SQLite also asks for a plan for each side of an OR, without the arguments. Such a plan must never win.
    const bool has_ends = is_given[1] && is_given[2];
    if (!has_ends)
        std::fill_n(plan->aConstraintUsage, plan->nConstraint, sqlite3_index_info::sqlite3_index_constraint_usage{});
    plan->estimatedCost = has_ends ? 100 : 1e50;
    plan->estimatedRows = 100;
    return SQLITE_OK;
}

// Text that says a number is that number.
Value series_argument(sqlite3_value* argument) {
    const Value value = value_of(argument);
    const Value number = value.type == ValueType::text ? said_number(value.text) : value;
    return number.type == ValueType::null ? value : number;
}

int series_begin(sqlite3_vtab_cursor* raw, int, const char*, int count, sqlite3_value** arguments) {
    auto& cursor = *static_cast<SeriesCursor*>(raw);
    cursor.is_over = true;
    cursor.row = 0;
    if (count < 2) return series_fault(raw->pVtab, "needs a first and a last value");
    if (has_null(count, arguments)) return SQLITE_OK;
    const Value first = series_argument(arguments[0]), last = series_argument(arguments[1]);
    const Value step = count > 2 ? series_argument(arguments[2]) : Value::of(std::int64_t{1});
    const auto has = [&](ValueType type) { return first.type == type || last.type == type || step.type == type; };
    const auto whole = [](const Value& end) {
        return end.type == ValueType::integer ? end.integer : record::parse_time(end.text);
    };
    cursor.is_real = has(ValueType::real) && !has(ValueType::text) && !has(ValueType::blob);
    if (cursor.is_real) {
        cursor.real_first = first.as_double();
        cursor.real_last = last.as_double();
        cursor.real_step = step.as_double();
    } else {
        const std::optional<std::int64_t> from = whole(first), to = whole(last);
        const std::optional<record::Interval> length =
            step.type == ValueType::integer ? record::Interval{0, step.integer} : record::parse_interval(step.text);
        if (!from || !to || !length || (has(ValueType::text) && count < 3))
            return series_fault(raw->pVtab, "takes numbers, or two times and a step such as INTERVAL '1 hour'");
        if ((length->months > 0 && length->ms < 0) || (length->months < 0 && length->ms > 0))
            return series_fault(raw->pVtab, "takes a step whose months and days have the same sign");
        cursor.clock.reset();
        if (count == series_arguments_max) {
            auto clock = record::LocalClock::of(std::string(argument_text(arguments[3])), record::sql_zone_table);
            if (!clock)
                return series_fault(raw->pVtab, concat("has a bad argument: ", clock.error().detail).c_str(),
                                    clock.error().reason);
            cursor.clock = std::move(clock).value();
        }
        cursor.at = *from;
        cursor.last = *to;
        cursor.step = *length;
    }
    if (cursor.is_real ? cursor.real_step == 0 : cursor.step == record::Interval{})
        return series_fault(raw->pVtab, "needs a step that is not zero");
    cursor.check_end();
    return SQLITE_OK;
}

// Returns the value after the present one. Nothing: it would be out of range.
std::optional<std::int64_t> stepped(const SeriesCursor& cursor) {
    constexpr std::int64_t series_day_ms = 86'400'000;
    const std::int64_t days_ms = cursor.clock ? cursor.step.ms / series_day_ms * series_day_ms : 0;
    std::int64_t at = cursor.at;
    if (cursor.step.months != 0 || days_ms != 0) {
        const std::int64_t shown = cursor.clock && record::is_calendar_time(at) ? cursor.clock->to_local(at) : at;
        const auto month =
            record::is_calendar_time(shown) ? record::add_months(shown, cursor.step.months) : std::nullopt;
        if (!month || __builtin_add_overflow(*month, days_ms, &at) || !record::is_calendar_time(at))
            return std::nullopt;
        if (cursor.clock) at = record::last_time_showing(*cursor.clock, at);
    }
    return __builtin_add_overflow(at, cursor.step.ms - days_ms, &at) ? std::nullopt : std::optional(at);
}

// Gap filling asks for an hour more than its range (binder/clauses/gap_filling.cc), which must not count against it.
bool is_series_too_long(const SeriesCursor& cursor, std::int64_t rows_max) {
    constexpr std::int64_t margin_ms = 3'600'000;
    if (rows_max == 0 || cursor.is_over || cursor.row <= rows_max) return false;
    return cursor.is_real || cursor.step.ms <= 0 || cursor.row > rows_max + margin_ms / cursor.step.ms;
}

int series_next(sqlite3_vtab_cursor* raw) {
    auto& cursor = *static_cast<SeriesCursor*>(raw);
    ++cursor.row;
    if (!cursor.is_real) {
        const std::optional<std::int64_t> next = stepped(cursor);
        cursor.at = next.value_or(0);
        cursor.is_over = !next;
    }
    if (!cursor.is_over) cursor.check_end();
    const std::int64_t rows_max = *static_cast<SeriesTable*>(raw->pVtab)->rows_max;
    if (!is_series_too_long(cursor, rows_max)) return SQLITE_OK;
    series_fault(raw->pVtab, concat("and gap filling are limited to ", rows_max,
                                    " buckets for this caller; use a shorter range or larger buckets")
                                 .c_str());
    return SQLITE_TOOBIG;
}

int series_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int column) {
    const auto& cursor = *static_cast<SeriesCursor*>(raw);
    if (column >= 1 && column <= series_arguments_max) return SQLITE_OK;
    set_result(context, cursor.is_real ? Value::of(cursor.real()) : Value::of(cursor.at));
    return SQLITE_OK;
}

constexpr sqlite3_module series_module =
    module_of<SeriesTable, SeriesCursor>(series_connect, series_plan, series_begin, series_next, series_column);

}  // namespace

Status register_series_table(sqlite3* db, std::int64_t* rows_max) {
    const int code = sqlite3_create_module_v2(db, "generate_series", &series_module, rows_max, nullptr);
    return status_of(db, code, "register generate_series");
}

}  // namespace weir::store::detail

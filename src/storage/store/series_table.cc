// generate_series(first, last [, step]) in FROM: integers, REALs or times, as in PostgreSQL. A time is milliseconds, or
// text that is a time. Its step is milliseconds, or text such as '1 month'. Rows are made as they are read, so the
// query's deadline and its limit of rows bound a series of any length.
#include "record/time.h"
#include "record/time_math.h"
#include "store/detail/function_table.h"

#include <array>
#include <cstdint>
#include <optional>

namespace weir::store::detail {
namespace {

// The arguments are the first hidden columns. `value` is SQLite's name for the result.
constexpr const char* series_columns =
    "CREATE TABLE x(generate_series, weir_first HIDDEN, weir_last HIDDEN, weir_step HIDDEN, value HIDDEN)";
constexpr int series_arguments_max = 3;

struct SeriesCursor : sqlite3_vtab_cursor {
    bool is_real = false, is_over = true;
    std::int64_t row = 0;
    std::int64_t at = 0, last = 0;
    record::Interval step;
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

int series_connect(sqlite3* db, void*, int, const char* const*, sqlite3_vtab** table, char**) {
    const int code = sqlite3_declare_vtab(db, series_columns);
    if (code != SQLITE_OK) return code;
    sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS);
    *table = new sqlite3_vtab{};
    return SQLITE_OK;
}

int series_fault(sqlite3_vtab* table, const char* message) {
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = sqlite3_mprintf("generate_series() %s", message);
    return SQLITE_ERROR;
}

int series_plan(sqlite3_vtab* table, sqlite3_index_info* plan) {
    std::array<bool, series_arguments_max + 1> is_given{};
    for (int i = 0; i < plan->nConstraint; ++i) {
        const auto& constraint = plan->aConstraint[i];
        const int column = constraint.iColumn;
        if (column < 1 || column > series_arguments_max || constraint.op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
        if (constraint.usable == 0) return SQLITE_CONSTRAINT;  // it reads a table that must come first
        is_given[static_cast<std::size_t>(column)] = true;
        plan->aConstraintUsage[i] = {column, 1};
    }
    if (!is_given[1] || !is_given[2]) return series_fault(table, "needs a first and a last value");
    plan->estimatedCost = 100;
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
    if (has_null(count, arguments)) return SQLITE_OK;
    const Value first = series_argument(arguments[0]), last = series_argument(arguments[1]);
    const Value step = count == series_arguments_max ? series_argument(arguments[2]) : Value::of(std::int64_t{1});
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
        if (!from || !to || !length || (has(ValueType::text) && count < series_arguments_max))
            return series_fault(raw->pVtab, "takes numbers, or two times and a step such as INTERVAL '1 hour'");
        if (length->months != 0 && length->ms != 0)
            return series_fault(raw->pVtab, "takes a step of months or of a fixed length, not of both");
        cursor.at = *from;
        cursor.last = *to;
        cursor.step = *length;
    }
    if (cursor.is_real ? cursor.real_step == 0 : cursor.step == record::Interval{})
        return series_fault(raw->pVtab, "needs a step that is not zero");
    cursor.check_end();
    return SQLITE_OK;
}

int series_next(sqlite3_vtab_cursor* raw) {
    auto& cursor = *static_cast<SeriesCursor*>(raw);
    ++cursor.row;
    if (!cursor.is_real && cursor.step.months != 0) {
        const auto next =
            record::is_calendar_time(cursor.at) ? record::add_months(cursor.at, cursor.step.months) : std::nullopt;
        cursor.at = next.value_or(0);
        cursor.is_over = !next;
    } else if (!cursor.is_real) {
        cursor.is_over = __builtin_add_overflow(cursor.at, cursor.step.ms, &cursor.at);
    }
    if (!cursor.is_over) cursor.check_end();
    return SQLITE_OK;
}

int series_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int column) {
    const auto& cursor = *static_cast<SeriesCursor*>(raw);
    if (column >= 1 && column <= series_arguments_max) return SQLITE_OK;
    set_result(context, cursor.is_real ? Value::of(cursor.real()) : Value::of(cursor.at));
    return SQLITE_OK;
}

constexpr sqlite3_module series_module =
    module_of<sqlite3_vtab, SeriesCursor>(series_connect, series_plan, series_begin, series_next, series_column);

}  // namespace

Status register_series_table(sqlite3* db) {
    const int code = sqlite3_create_module_v2(db, "generate_series", &series_module, nullptr, nullptr);
    return status_of(db, code, "register generate_series");
}

}  // namespace weir::store::detail

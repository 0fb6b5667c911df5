// weir_once(a, b, ...) in FROM: one row, whose hidden columns "value 1", "value 2" ... are its arguments. Behind a
// CROSS JOIN, SQLite computes the arguments once for each row of the tables before it. See binder/draws.h.
#include "store/detail/function_table.h"

#include <array>
#include <cstdint>
#include <memory>
#include <string>

namespace weir::store::detail {
namespace {

constexpr std::size_t once_arguments_max = 16;  // SQLite would compute any further ones again, to check them

struct OnceCursor : sqlite3_vtab_cursor {
    struct Free {
        void operator()(sqlite3_value* value) const { sqlite3_value_free(value); }
    };
    std::array<std::unique_ptr<sqlite3_value, Free>, once_arguments_max> values;
    bool is_over = true;

    bool is_at_end() const { return is_over; }
    static std::int64_t row_id() { return 0; }
};

int once_connect(sqlite3* db, void* /*user_data*/, int /*count*/, const char* const* /*arguments*/,
                 sqlite3_vtab** table, char** /*error*/) {
    std::string columns;
    for (std::size_t i = 1; i <= once_arguments_max; ++i)
        append_all(columns, i == 1 ? "" : ", ", "\"value ", i, "\" HIDDEN");
    const int code = sqlite3_declare_vtab(db, concat("CREATE TABLE x(", columns, ")").c_str());
    if (code != SQLITE_OK) return code;
    sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS);
    *table = new sqlite3_vtab{};
    return SQLITE_OK;
}

int once_plan(sqlite3_vtab* /*table*/, sqlite3_index_info* plan) {
    for (int i = 0; i < plan->nConstraint; ++i) {
        const auto& constraint = plan->aConstraint[i];
        if (constraint.iColumn < 0 || constraint.op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
        if (constraint.usable == 0) return SQLITE_CONSTRAINT;
        plan->aConstraintUsage[i] = {constraint.iColumn + 1, 1};
    }
    plan->estimatedCost = 1;
    plan->estimatedRows = 1;
    return SQLITE_OK;
}

int once_begin(sqlite3_vtab_cursor* raw, int /*plan*/, const char* /*plan_text*/, int count,
               sqlite3_value** arguments) {
    auto& cursor = *static_cast<OnceCursor*>(raw);
    for (int i = 0; i < count; ++i) {
        auto& value = cursor.values.at(static_cast<std::size_t>(i));
        value.reset(sqlite3_value_dup(arguments[i]));
        if (value == nullptr) return SQLITE_NOMEM;
    }
    cursor.is_over = false;
    return SQLITE_OK;
}

int once_next(sqlite3_vtab_cursor* raw) {
    static_cast<OnceCursor*>(raw)->is_over = true;
    return SQLITE_OK;
}

int once_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int column) {
    if (const auto& value = static_cast<OnceCursor*>(raw)->values.at(static_cast<std::size_t>(column)))
        sqlite3_result_value(context, value.get());
    return SQLITE_OK;
}

constexpr sqlite3_module once_module =
    module_of<sqlite3_vtab, OnceCursor>(once_connect, once_plan, once_begin, once_next, once_column);

}  // namespace

Status register_once_table(sqlite3* db) {
    return status_of(db, sqlite3_create_module_v2(db, "weir_once", &once_module, nullptr, nullptr),
                     "register weir_once");
}

}  // namespace weir::store::detail

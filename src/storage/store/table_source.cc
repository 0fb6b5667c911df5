// TableSource as SQLite's virtual table: pushes comparisons down in a form that a source cannot misread, and lets
// SQLite check all of them again.
#include "store/table_source.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "store/database.h"
#include "store/detail/kept_rows.h"
#include "store/detail/source_module.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <list>
#include <optional>
#include <utility>

namespace weir::store::detail {

namespace {

struct SourceTable : sqlite3_vtab {
    SourceRegistry* registry = nullptr;
    std::shared_ptr<TableSource> source;
    std::vector<ValueType> kinds;  // of each column's values, for handing comparisons down; null: unknown
};

// A plan's text, read once: a join asks for each row of the other table.
struct CursorPlan {
    const char* text = nullptr;
    std::vector<bool> used;
    std::vector<std::pair<int, int>> arguments;  // column and comparison
    std::vector<int> joined_by;
    std::vector<ValueRanges::Test> tests;
    bool is_by_key = false;
    Kept* kept = nullptr;  // of a join
};

struct SourceCursor : sqlite3_vtab_cursor {
    CursorPlan plan;
    std::vector<Value> joined_values, compared_values;
    std::unique_ptr<Scan> read;
    std::optional<KeptRows::Found> found;
    Scan* scan = nullptr;          // one of those two
    std::int64_t* pays = nullptr;  // counts the rows of `scan`
    bool at_end = true;

    bool is_at_end() const { return at_end; }
    std::int64_t row_id() const { return scan->row_id(); }
};

SourceTable& table_of(sqlite3_vtab_cursor* cursor) {
    return *static_cast<SourceTable*>(cursor->pVtab);
}

ValueType kind_of(std::string_view sql_type) {
    const std::string type = lower_ascii(sql_type);
    if (type == "integer" || type == "timestamp" || type == "boolean") return ValueType::integer;
    if (type == "real") return ValueType::real;
    if (type == "text" || type == "json") return ValueType::text;
    return type == "blob" ? ValueType::blob : ValueType::null;
}

int fail(SourceTable& table, Error error) {
    sqlite3_free(table.zErrMsg);
    table.zErrMsg = sqlite3_mprintf("%s", error.detail.c_str());
    table.registry->error = std::move(error);
    return SQLITE_ERROR;
}

// arguments: module, database, table, then those of USING.
int source_connect(sqlite3* db, void* user_data, int count, const char* const* arguments, sqlite3_vtab** out,
                   char** message) {
    auto* registry = static_cast<SourceRegistry*>(user_data);
    const std::size_t index = number_from<std::size_t>(count == 4 ? arguments[3] : "").value_or(SIZE_MAX);
    if (index >= registry->sources.size()) {
        *message = sqlite3_mprintf("no such source");
        return SQLITE_ERROR;
    }
    auto table = std::make_unique<SourceTable>();
    table->registry = registry;
    table->source = registry->sources[index];
    std::string sql = "CREATE TABLE source(";
    for (const SourceColumn& column : table->source->columns()) {
        append_all(sql, table->kinds.empty() ? "" : ", ", quote_name(column.name), " ", column.sql_type,
                   column.hidden ? " HIDDEN" : "");
        table->kinds.push_back(kind_of(column.sql_type));
    }
    sql += ")";
    const int code = sqlite3_declare_vtab(db, sql.c_str());
    if (code != SQLITE_OK) {
        *message = sqlite3_mprintf("%s", sqlite3_errmsg(db));
        return code;
    }
    // Readable from views too, although the schema is not trusted: a source only reads.
    sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS);
    *out = table.release();
    return SQLITE_OK;
}

std::optional<Comparison> comparison_of(unsigned char op) {
    constexpr unsigned char by_comparison[] = {SQLITE_INDEX_CONSTRAINT_EQ, SQLITE_INDEX_CONSTRAINT_GT,
                                               SQLITE_INDEX_CONSTRAINT_GE, SQLITE_INDEX_CONSTRAINT_LT,
                                               SQLITE_INDEX_CONSTRAINT_LE};
    const auto* found = std::ranges::find(by_comparison, op);
    if (found == std::end(by_comparison)) return std::nullopt;
    return static_cast<Comparison>(found - by_comparison);
}

// More values of one IN than these are not handed down: a scan of everything serves them all at once.
constexpr std::size_t listed_values_max = 65'536;
// What finding rows by the table's key costs, in rows of a scan.
constexpr double look_up_cost = 200.0;
// In a plan's text, in place of a Comparison: equals a value of another table.
constexpr int joined = 100;
constexpr int joined_by_key = 101;  // the same, and the source finds such rows by itself
constexpr int hinted_order = 110;   // plus a Comparison: the hint of an inequality

// Under NOCASE more texts are equal than a source knows.
bool compares_bytes(sqlite3_index_info* plan, int i) {
    return std::strcmp(sqlite3_vtab_collation(plan, i), "BINARY") == 0;
}

// Or of a function or parameter, whose value is not known yet either. A list's values come one by one, few of them.
bool is_of_another_table(sqlite3_index_info* plan, int i) {
    sqlite3_value* known = nullptr;
    return sqlite3_vtab_rhs_value(plan, i, &known) != SQLITE_OK && sqlite3_vtab_in(plan, i, -1) == 0;
}

// The comparisons that bind the table's key, one a column of it; empty: it is not bound.
std::vector<int> bound_key(const SourceTable& table, sqlite3_index_info* plan) {
    std::vector<int> bound;
    for (const int column : table.source->key()) {
        int by = -1;
        for (int i = 0; i < plan->nConstraint; ++i) {
            const auto& constraint = plan->aConstraint[i];
            if (constraint.usable == 0 || constraint.iColumn != column) continue;
            if (constraint.op != SQLITE_INDEX_CONSTRAINT_EQ || !compares_bytes(plan, i)) continue;
            if (by < 0 || sqlite3_vtab_in(plan, by, -1) != 0) by = i;  // one value rather than a list
        }
        if (by < 0) return {};
        bound.push_back(by);
    }
    return bound;
}

// The plan travels as text: the used columns as a mask, then "column,comparison" for each argument of xFilter. Its
// number says whether rows are found by the key.
int source_best_index(sqlite3_vtab* raw, sqlite3_index_info* plan) {
    const auto& table = *static_cast<SourceTable*>(raw);
    std::string text = std::to_string(plan->colUsed);
    const double all_rows = std::max(1.0, static_cast<double>(table.source->estimated_rows()));
    double rows = all_rows;
    int arguments = 0;
    bool joins = false;
    double keys = 0;  // how many different ones the joined columns have, if the source knows
    const auto hand_down = [&](int i, auto op) {
        plan->aConstraintUsage[i].argvIndex = ++arguments;
        plan->aConstraintUsage[i].omit = 0;
        text += concat(";", plan->aConstraint[i].iColumn, ",", static_cast<int>(op));
    };
    const std::vector<int> key = bound_key(table, plan);
    bool any_list = false;
    for (const int i : key) {
        // All values of an IN at once: one by one each would have a scan of its own.
        const bool is_list = sqlite3_vtab_in(plan, i, 1) != 0;
        any_list = any_list || is_list;
        if (!is_list && is_of_another_table(plan, i))
            hand_down(i, joined_by_key);
        else
            hand_down(i, is_list ? Comparison::one_of : Comparison::eq);
    }
    for (int i = 0; i < plan->nConstraint; ++i) {
        const auto& constraint = plan->aConstraint[i];
        const auto hint =
            constraint.op == SQLITE_INDEX_CONSTRAINT_MATCH ? table.source->hint_of(constraint.iColumn) : std::nullopt;
        if (hint) {
            if (constraint.usable == 0) return SQLITE_CONSTRAINT;  // SQLite cannot evaluate it in another plan
            joins = true;
            hand_down(i, *hint == Comparison::eq ? joined : hinted_order + static_cast<int>(*hint));
            plan->aConstraintUsage[i].omit = 1;
        }
        if (constraint.usable == 0 || constraint.iColumn < 0 || plan->aConstraintUsage[i].argvIndex > 0) continue;
        const auto op = comparison_of(constraint.op);
        if (key.empty() && op == Comparison::eq && compares_bytes(plan, i) && is_of_another_table(plan, i)) {
            joins = true;
            if (const std::int64_t distinct = table.source->distinct_values(constraint.iColumn); distinct > 0)
                keys = std::max(keys, 1.0) * static_cast<double>(distinct);
            hand_down(i, joined);
            continue;
        }
        if (!op || !table.source->can_prune(constraint.iColumn, *op) || !compares_bytes(plan, i)) continue;
        hand_down(i, *op);
        rows = std::max(1.0, rows / (*op == Comparison::eq ? 100.0 : 4.0));
    }
    const double read_cost = rows * 2.0;  // a decoded row costs more than one of SQLite's own
    plan->estimatedCost = read_cost;
    if (joins) {
        plan->idxNum = found_by_values;
        // Above what finding one costs, so that the smaller table of two is the one in memory.
        plan->estimatedCost =
            std::min({read_cost, 10.0 + rows * rows / 1e6, 10.0 + rows * std::pow(rows / 1e10, 0.25)});
        rows = std::max(1.0, rows / (keys > 0 ? keys : 100.0));
        if (keys > 0) plan->estimatedCost = std::min(read_cost, plan->estimatedCost + rows * 2.0);
    }
    plan->estimatedRows = static_cast<sqlite3_int64>(std::min(rows, 9e18));
    if (!key.empty()) {
        plan->idxNum = found_by_key;
        plan->estimatedRows = any_list ? 10 : 1;
        plan->estimatedCost = std::min(look_up_cost, all_rows);
    }
    plan->idxStr = sqlite3_mprintf("%s", text.c_str());
    plan->needToFreeIdxStr = 1;
    return plan->idxStr == nullptr ? SQLITE_NOMEM : SQLITE_OK;
}

// Makes a comparison fit the column's type without losing a row that SQLite would keep. Nothing: do not hand it down.
// `value` is not NULL.
std::optional<Constraint> fit(ValueType kind, int column, Comparison op, const Value& value) {
    constexpr double exact_max = 9007199254740992.0;  // 2^53
    if (value.type == kind) return Constraint{column, op, value};
    if (kind == ValueType::real && value.type == ValueType::integer) {
        if (std::fabs(static_cast<double>(value.integer)) >= exact_max) return std::nullopt;
        return Constraint{column, op, Value::of(static_cast<double>(value.integer))};
    }
    if (kind != ValueType::integer || value.type != ValueType::real || !(std::fabs(value.real) < exact_max))
        return std::nullopt;
    // c > 10.5 asks for more than c >= 10 gives; SQLite drops the rest.
    if (op == Comparison::gt || op == Comparison::ge)
        return Constraint{column, Comparison::ge, Value::of(static_cast<std::int64_t>(std::floor(value.real)))};
    if (op == Comparison::lt || op == Comparison::le)
        return Constraint{column, Comparison::le, Value::of(static_cast<std::int64_t>(std::ceil(value.real)))};
    if (std::floor(value.real) != value.real) return std::nullopt;
    return Constraint{column, op, Value::of(static_cast<std::int64_t>(value.real))};
}

// The values of an IN as one constraint; their texts live in `texts`. Nothing: one of them does not fit, or they are
// too many.
std::optional<Constraint> fit_list(ValueType kind, int column, sqlite3_value* list, std::list<std::string>& texts) {
    Constraint all{column, Comparison::one_of, {}};
    sqlite3_value* item = nullptr;
    for (int code = sqlite3_vtab_in_first(list, &item); code == SQLITE_OK; code = sqlite3_vtab_in_next(list, &item)) {
        const Value value = value_of(item);
        if (value.type == ValueType::null) continue;  // equals nothing
        auto fitted = fit(kind, column, Comparison::eq, value);
        if (!fitted || all.values.size() == listed_values_max) return std::nullopt;
        all.values.push_back(fitted->value);
        if (fitted->value.text.empty()) continue;
        all.values.back().text = texts.emplace_back(fitted->value.text);
    }
    return all;
}

int advance(SourceTable& table, SourceCursor& cursor) {
    Result<bool> more = cursor.scan->next();
    if (!more) return fail(table, std::move(more).error());
    cursor.at_end = !more.value();
    if (cursor.pays != nullptr) ++*cursor.pays;
    return SQLITE_OK;
}

std::string text_of(const std::vector<Constraint>& constraints) {
    std::string out;
    const auto put = [&out](const Value& value) {
        append_all(out, value.integer, ',', std::bit_cast<std::uint64_t>(value.real), ',', value.text.size(), ':',
                   value.text);
    };
    for (const Constraint& constraint : constraints) {
        out += concat(constraint.column, ",", static_cast<int>(constraint.op), ";");
        put(constraint.value);
        for (const Value& value : constraint.values)
            put(value);
    }
    return out;
}

Result<std::shared_ptr<const KeptRows>> keep_rows(SourceRegistry& registry, const CursorPlan& plan, Scan& scan) {
    sqlite3_uint64 seed = 0;
    sqlite3_randomness(sizeof seed, &seed);
    auto rows = std::make_shared<KeptRows>(plan.joined_by, plan.used, record::FingerprintKey{seed}, *registry.spill,
                                           plan.tests);
    std::size_t room = registry.kept_bytes_max;
    for (const auto& [name, other] : registry.kept)
        room -= other.rows ? std::min(room, other.rows->bytes()) : 0;
    TRY(rows->fill(scan, std::max(room, registry.kept_bytes_max / 16), registry.go_on));
    return std::shared_ptr<const KeptRows>(std::move(rows));
}

// Opens a scan of the source, or of its copy if it is always kept.
Result<std::unique_ptr<Scan>> open_rows_of(SourceTable& table, const std::vector<bool>& used,
                                           const std::vector<Constraint>& constraints) {
    if (table.source->keeping() != Keeping::always) return table.source->open_scan(used, constraints);
    Kept& copy = table.registry->kept[{table.source.get(), ""}];
    if (!copy.rows) {
        CursorPlan all;
        all.used.assign(used.size(), true);
        const std::unique_ptr<Scan> scan = TRY(table.source->open_scan(all.used, {}));
        copy.rows = TRY(keep_rows(*table.registry, all, *scan));
    }
    auto found = std::make_unique<KeptRows::Found>(copy.rows);
    found->find({});
    return std::unique_ptr<Scan>(std::move(found));
}

// Points the cursor to the kept rows that may have the values of a join. They are read when a plan comes again; where
// the source finds rows by itself, when that has cost as much as reading all. False: that is not so yet.
// Errors: what a scan can hit.
Result<bool> find_kept(SourceTable& table, SourceCursor& cursor, const std::vector<Constraint>& constraints) {
    const CursorPlan& plan = cursor.plan;
    Kept& kept = *plan.kept;
    if (!kept.rows && std::ranges::find(plan.joined_by, table.source->sorted_by()) != plan.joined_by.end()) {
        cursor.pays = &kept.rows_read;
        if (kept.rows_read <= table.source->estimated_rows()) return false;
    } else if (!kept.rows && (plan.arguments.empty() || table.source->keeping() == Keeping::when_asked_again)) {
        // Finding one row by the key costs as much as putting some hundred into the hash table.
        const auto rows = static_cast<std::uint64_t>(std::max<std::int64_t>(0, table.source->estimated_rows()));
        if (kept.asked++ < (plan.is_by_key ? std::max<std::uint64_t>(64, rows / 512) : 1)) return false;
    }
    if (kept.rows && !kept.is_unconstrained && text_of(constraints) != kept.constraints) {
        kept.is_unconstrained = true;
        kept.rows.reset();
        cursor.found.reset();
    }
    if (!kept.rows) {
        const std::unique_ptr<Scan> scan =
            TRY(open_rows_of(table, plan.used, kept.is_unconstrained ? std::vector<Constraint>() : constraints));
        kept.rows = TRY(keep_rows(*table.registry, plan, *scan));
        kept.constraints = text_of(constraints);
    }
    if (!cursor.found || cursor.found->rows() != kept.rows.get()) cursor.found.emplace(kept.rows);
    KeptRows::Found& found = cursor.found.value();
    found.find(cursor.joined_values, cursor.compared_values);
    cursor.scan = &found;
    return true;
}

CursorPlan read_plan(SourceTable& table, const char* text, int count) {
    CursorPlan plan;
    plan.text = text;
    const char* end = text + std::strlen(text);
    std::uint64_t mask = 0;
    const char* at = std::from_chars(text, end, mask).ptr;
    // The mask has one bit for every column from the 64th on.
    for (std::size_t c = 0; c < table.kinds.size(); ++c)
        plan.used.push_back((mask >> std::min<std::size_t>(c, 63) & 1) != 0);
    for (int i = 0; i < count; ++i) {
        auto& [column, number] = plan.arguments.emplace_back();
        at = std::from_chars(at + 1, end, column).ptr;
        at = std::from_chars(at + 1, end, number).ptr;
        if (number < joined) continue;
        plan.used[static_cast<std::size_t>(column)] = true;
        plan.is_by_key = number == joined_by_key;
        if (number >= hinted_order)
            plan.tests.push_back({column, static_cast<Comparison>(number - hinted_order)});
        else
            plan.joined_by.push_back(column);
    }
    const bool may_repeat_scan = count == 0 && table.source->keeping() == Keeping::at_once;
    if (!plan.joined_by.empty() || !plan.tests.empty() || may_repeat_scan)
        plan.kept = &table.registry->kept[{table.source.get(), text}];
    return plan;
}

int source_filter(sqlite3_vtab_cursor* raw, int, const char* text, int count, sqlite3_value** arguments) {
    auto& cursor = *static_cast<SourceCursor*>(raw);
    SourceTable& table = table_of(raw);
    cursor.scan = nullptr;
    cursor.read.reset();
    cursor.pays = nullptr;
    cursor.at_end = true;
    cursor.joined_values.clear();
    cursor.compared_values.clear();
    if (cursor.plan.text != text) cursor.plan = read_plan(table, text, count);  // a text lives as long as the statement
    const CursorPlan& plan = cursor.plan;

    std::vector<Constraint> constraints;
    std::list<std::string> texts;
    for (std::size_t i = 0; i < plan.arguments.size(); ++i) {
        const auto [column, number] = plan.arguments[i];
        if (number >= hinted_order) {
            cursor.compared_values.push_back(value_of(arguments[i]));
            continue;
        }
        if (number == joined || number == joined_by_key) {
            if (cursor.joined_values.emplace_back(value_of(arguments[i])).type == ValueType::null) return SQLITE_OK;
            continue;
        }
        const auto op = static_cast<Comparison>(number);
        const ValueType kind = table.kinds[static_cast<std::size_t>(column)];
        std::optional<Constraint> fitted;
        if (op == Comparison::one_of) {
            fitted = fit_list(kind, column, arguments[i], texts);
            if (fitted && fitted->values.empty()) return SQLITE_OK;
        } else {
            const Value value = value_of(arguments[i]);
            if (value.type == ValueType::null) return SQLITE_OK;  // no comparison with NULL is true: no rows
            fitted = fit(kind, column, op, value);
        }
        if (fitted) constraints.push_back(std::move(*fitted));
    }
    if (plan.kept != nullptr) {
        const auto found = find_kept(table, cursor, constraints);
        if (!found) return fail(table, found.error());
        if (found.value()) return advance(table, cursor);
        for (std::size_t i = 0; i < plan.joined_by.size(); ++i) {
            const int column = plan.joined_by[i];
            if (!plan.is_by_key && !table.source->can_prune(column, Comparison::eq)) continue;
            auto fitted =
                fit(table.kinds[static_cast<std::size_t>(column)], column, Comparison::eq, cursor.joined_values[i]);
            if (fitted) constraints.push_back(std::move(*fitted));
        }
    }
    auto scan = open_rows_of(table, plan.used, constraints);
    if (!scan) return fail(table, std::move(scan).error());
    cursor.read = std::move(scan).value();
    cursor.scan = cursor.read.get();
    return advance(table, cursor);
}

int source_next(sqlite3_vtab_cursor* raw) {
    return advance(table_of(raw), *static_cast<SourceCursor*>(raw));
}

int source_column(sqlite3_vtab_cursor* raw, sqlite3_context* context, int index) {
    // Copied: SQLite may keep a value beyond the row (a group's first text), and takes STATIC at its word.
    set_result(context, static_cast<SourceCursor*>(raw)->scan->column(index));
    return SQLITE_OK;
}

constexpr sqlite3_module source_module = [] {
    sqlite3_module module = module_of<SourceTable, SourceCursor>(source_connect, source_best_index, source_filter,
                                                                 source_next, source_column);
    module.xCreate = module.xConnect;
    module.xDestroy = module.xDisconnect;
    return module;
}();

}  // namespace

Status register_source_module(sqlite3* db, SourceRegistry* registry) {
    return status_of(db, sqlite3_create_module_v2(db, "weir_source", &source_module, registry, nullptr),
                     "register weir_source");
}

}  // namespace weir::store::detail

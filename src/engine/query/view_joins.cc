// Joins with views. SQLite makes an index for a join where none fits, but none over a table WITHOUT ROWID, as views'
// are: it would read the inner view once for each row of the outer table. So where its plan says so, the view's rows
// come from a source, which keeps them by the joined columns (store/detail/kept_rows.h). All others stay SQLite's own,
// with their index and its order. A customer's query always gets such a source, whose own statement has the filter.
#include "definitions/tables.h"
#include "query/catalog_reader.h"
#include "query/row_source.h"
#include "query/view_db.h"
#include "store/database.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::query {
namespace {

using store::Value;

constexpr std::string_view operators[] = {" = ", " > ", " >= ", " < ", " <= "};  // by store::Comparison

struct StoredView {
    std::string table;  // as SQL
    std::vector<store::SourceColumn> columns;
    int sorted_by = -1;
    std::int64_t rows = 0;
    std::optional<CustomerFilter> customers;
    std::vector<int> key;      // the columns of its index
    std::vector<int> indexed;  // the first columns of those that CREATE INDEX has made
};

// Returns the columns of the table's key index, or none if it has no such index.
Result<std::vector<int>> indexed_columns(store::Reader& reader, const std::string& table) {
    constexpr const char* select = "SELECT CAST(substr(name, 2) AS INTEGER) FROM pragma_index_info(?1) ORDER BY seqno";
    const std::string index = table + "_by_key";
    std::vector<int> columns;
    for (const OwnedRow& row : TRY(select_rows(reader, select, {Value::of(index)})))
        columns.push_back(static_cast<int>(row[0].integer));
    return columns;
}

class ViewScan final : public store::Scan {
  public:
    ViewScan(std::unique_ptr<store::Scan> rows, record::FingerprintKey key) : rows_(std::move(rows)), key_(key) {}
    Result<bool> next() override { return rows_->next(); }
    Value column(int index) override { return rows_->column(index + 1); }
    // The table has none. Two of a million rows share one in one of 30 million queries.
    std::int64_t row_id() override {
        return static_cast<std::int64_t>(record::fingerprint(key_, rows_->column(0).text).hi);
    }

  private:
    std::unique_ptr<store::Scan> rows_;
    record::FingerprintKey key_;
};

class ViewSource final : public store::TableSource {
  public:
    ViewSource(store::Reader& reader, StoredView view, record::FingerprintKey key)
        : reader_(reader), view_(std::move(view)), key_(key) {}
    const std::vector<store::SourceColumn>& columns() const override { return view_.columns; }
    bool can_prune(int column, store::Comparison) const override {
        return column == view_.sorted_by || (view_.customers && std::ranges::count(view_.key, column) > 0) ||
               std::ranges::count(view_.indexed, column) > 0;
    }
    int sorted_by() const override { return view_.sorted_by; }
    std::int64_t estimated_rows() const override { return view_.rows; }

    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>& used,
                                                   const std::vector<store::Constraint>& constraints) override {
        std::string sql = "SELECT _k";
        for (std::size_t c = 0; c < used.size(); ++c)
            sql += used[c] ? concat(", c", c) : ", NULL";
        sql += " FROM " + view_.table;
        std::vector<Value> values;
        if (view_.customers) {
            append_all(sql, " WHERE c", view_.customers->column, " IN (");
            for (const OwnedValue& customer : view_.customers->values) {
                values.push_back(borrow(customer));
                append_all(sql, values.size() == 1 ? "?" : ", ?", values.size());
            }
            sql += ')';
        }
        for (const store::Constraint& constraint : constraints) {
            values.push_back(constraint.value);
            append_all(sql, values.size() == 1 && !view_.customers ? " WHERE c" : " AND c", constraint.column,
                       operators[static_cast<std::size_t>(constraint.op)], '?', values.size());
        }
        return std::unique_ptr<store::Scan>(std::make_unique<ViewScan>(TRY(reader_.open_rows(sql, values)), key_));
    }

  private:
    store::Reader& reader_;
    StoredView view_;
    record::FingerprintKey key_;
};

// What EXPLAIN QUERY PLAN says of tables that are read again and again: rows (id, parent, -, detail), a parent first.
// The first table below a parent is the outermost loop.
class JoinPlan final : public store::RowSink {
  public:
    struct LookUp {
        std::string table;
        std::size_t bound = 0;  // columns of its index that equal something
        bool is_by_key = true;  // and not by an index of CREATE INDEX
    };
    std::vector<LookUp> look_ups;  // of SQLite's own tables
    int by_values = 0;             // of sources that keep rows for them

    bool columns(const std::vector<store::ResultColumn>&) override { return true; }
    bool row(const std::vector<Value>& values) override {
        const std::string_view detail = values[3].text;
        const std::int64_t id = values[0].integer, parent = values[1].integer;
        const bool repeats = repeating_.contains(parent);
        if (repeats || detail.starts_with("CORRELATED ")) repeating_.insert(id);
        const bool is_table = detail.starts_with("SCAN ") || detail.starts_with("SEARCH ");
        if (!is_table && !detail.starts_with("MULTI-INDEX OR")) return true;
        if (!has_outer_.insert(parent).second) repeating_.insert(id);
        if (!is_table || !repeating_.contains(id)) return true;
        if (detail.find(concat(" VIRTUAL TABLE INDEX ", store::found_by_values, ":")) != detail.npos) ++by_values;
        constexpr std::string_view schema = " main.";
        const std::size_t begin = detail.find(schema);
        if (begin == detail.npos) return true;
        LookUp look_up;
        look_up.table = detail.substr(begin + schema.size());
        look_up.table.resize(std::min(look_up.table.find(' '), look_up.table.size()));
        for (std::size_t at = detail.find("=?"); at != detail.npos; at = detail.find("=?", at + 1))
            ++look_up.bound;
        look_up.is_by_key = detail.find('#') == detail.npos;  // flow/row_indexes.h
        look_ups.push_back(std::move(look_up));
        return true;
    }

  private:
    std::set<std::int64_t> has_outer_, repeating_;
};

}  // namespace

Status CatalogReader::keep_joined_views(const std::string& sql, const std::vector<Value>& parameters) {
    std::map<std::string, const Table*> views;  // by the table that has their rows
    for (const auto& [name, table] : tables_) {
        if (table && table->kind == Kind::view) views.emplace(apply::view_table(table->object.id), &*table);
    }
    if (views.empty()) return {};
    JoinPlan plan;
    const auto explain = [&] {
        plan = {};
        return reader_.run("EXPLAIN QUERY PLAN " + sql, parameters, {}, plan).has_value();
    };
    if (!explain()) return {};  // what is wrong with the statement is said when it runs
    const int by_values_before = plan.by_values;
    // SQLite may turn the tables round at each step, so that it is another view that is looked up.
    std::vector<const Table*> kept;
    for (std::size_t at = 0; at < plan.look_ups.size();) {
        const JoinPlan::LookUp& look_up = plan.look_ups[at++];
        const auto view = views.find(look_up.table);
        if (view == views.end() || (!look_up.is_by_key && look_up.bound > 0)) continue;
        const std::vector<int> key = TRY(indexed_columns(reader_, look_up.table));
        if (!key.empty() && look_up.bound >= key.size()) continue;
        kept.push_back(view->second);
        views.erase(view);
        reader_.withdraw(kept.back()->shape.name);
        TRY(add_view_source(*kept.back()));
        if (!explain()) break;
        at = 0;
    }
    if (plan.by_values > by_values_before) return {};
    // There is nothing to find rows by, and SQLite reads them faster itself.
    for (const Table* view : kept) {
        reader_.withdraw(view->shape.name);
        TRY(add_view(*view));
    }
    return {};
}

Status CatalogReader::add_view_source(const Table& view) {
    const std::string table = apply::view_table(view.object.id);
    StoredView stored;
    stored.table = "main." + store::quote_name(table);
    constexpr const char* columns = "SELECT name, type FROM pragma_table_info(?1) WHERE name GLOB 'c*'";
    for (const OwnedRow& row : TRY(select_rows(reader_, columns, {Value::of(table)}))) {
        const std::size_t c = stored.columns.size();
        stored.columns.push_back({view.shape.columns[c].first, row[1].text});
        if (std::ranges::count(view.shape.indexed, view.shape.columns[c].first) > 0)
            stored.indexed.push_back(static_cast<int>(c));
    }
    stored.customers = TRY(customer_filter(view));
    stored.key = TRY(indexed_columns(reader_, table));
    // If the customer filter fixes the index's first column, the index also finds a value of the second column quickly.
    const bool is_by_customer =
        stored.customers && stored.key.size() > 1 && stored.key[0] == static_cast<int>(stored.customers->column);
    if (!stored.key.empty()) stored.sorted_by = stored.key[is_by_customer ? 1 : 0];
    const Value id = id_value(view.object.id);
    stored.rows = TRY(select_value(reader_, "SELECT row_count FROM main._views WHERE view = ?1", {id})).integer;
    return add_source(view.shape.name, view.shape.name,
                      std::make_shared<ViewSource>(reader_, std::move(stored), fingerprint_key_));
}

}  // namespace weir::query

#include "query/view_rows.h"

#include "definitions/flow_state.h"
#include "definitions/tables.h"
#include "query/catalog_reader.h"
#include "query/shown_values.h"
#include "query/view_db.h"
#include "store/database.h"
#include "store/reader.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

namespace weir::query {
namespace {

using store::Value;

constexpr std::size_t keys_of_statement = 64;

class ShardViewRows final : public ViewRows {
  public:
    ShardViewRows(os::Disk& disk, const std::string& shard_dir, std::unique_ptr<store::Reader> reader)
        : reader_(std::move(reader)), catalog_(*reader_, disk, shard_dir, {}) {}

    Result<ViewShape> shape(const std::string& name) override {
        return in_snapshot(*reader_, [&] { return shape_in_snapshot(name); });
    }

    Result<LogIndex> page(const ViewShape& view, bool begins, std::string_view after, const OnRow& on_row) override {
        return read_rows(view, [&]() -> Status {
            const std::string sql = select_of(view, begins ? "" : " WHERE _k > ?1") + " ORDER BY _k";
            Row values;
            ShownValues shown(view.columns);
            const auto each = [&](const Row& row) {
                values.assign(row.begin() + 1, row.end());
                return on_row(row[0].text, is_shown(values) ? &shown.of(values) : nullptr);
            };
            return reader_->query_while(sql, each, begins ? Row() : Row{Value::of_blob(after)});
        });
    }

    Result<LogIndex> rows(const ViewShape& view, const std::vector<std::string_view>& keys,
                          const OnRow& on_row) override {
        return read_rows(view, [&]() -> Status {
            bool goes_on = true;
            for (std::size_t at = 0; goes_on && at < keys.size(); at += keys_of_statement) {
                const std::size_t count = std::min(keys_of_statement, keys.size() - at);
                goes_on = TRY(rows_of(view, std::span(keys).subspan(at, count), on_row));
            }
            return {};
        });
    }

  private:
    Result<ViewShape> shape_in_snapshot(const std::string& name) {
        TRY(catalog_.begin());
        const sql::TableShape* found = catalog_.find(name);
        TRY(Status(catalog_.status()));
        Error none{Errc::not_found, "there is no view " + name};
        if (found == nullptr || !catalog_.is_view(name)) return none;
        ViewShape view;
        for (const auto& [column, type] : found->columns) {
            // The sinks of views before SEMANTICS 4 have made their tables with a number here.
            view.columns.push_back({column, type == sql::some_duration ? "" : sql::shown_type(type)});
            if (type == sql::some_number || type == sql::some_duration) view.numbers.push_back(column);
        }
        constexpr const char* object =
            "SELECT id, state, CAST(progress AS REAL), version FROM main._objects WHERE name = ?1";
        for (const OwnedRow& row : TRY(select_rows(*reader_, object, {Value::of(found->name)}))) {
            view.id = id_of(row[0].integer);
            view.version = row[3].integer;
            if (TRY(apply::FlowState::parse(row[1].text)).is_building())
                return make_error(Errc::building, "view ", name, " is being built (",
                                  static_cast<int>(row[2].real * 100), " %)");
        }
        if (view.id.is_null()) return none;
        return view;
    }

    std::string select_of(const ViewShape& view, const std::string& where) const {
        std::string sql = "SELECT _k";
        for (std::size_t i = 0; i < view.columns.size(); ++i)
            sql += concat(", c", i);
        return concat(
            sql, " FROM main.", store::quote_name(apply::view_table(view.id)), where,
            are_rows_held_ ? concat(" UNION ALL ", sql, " FROM main.", apply::held_table(view.id), where) : "");
    }

    Result<LogIndex> read_rows(const ViewShape& view, const std::function<Status()>& work) {
        return in_snapshot(*reader_, [&]() -> Result<LogIndex> {
            const auto now = TRY(
                select_rows(*reader_, "SELECT version, name FROM main._objects WHERE id = ?1", {id_value(view.id)}));
            if (now.empty()) return Error{Errc::not_found, "the view was dropped"};
            const auto is_same = [](const QueryColumn& a, const QueryColumn& b) {
                return a.name == b.name && a.type == b.type;
            };
            if (now[0][0].integer != view.version &&
                !std::ranges::equal(view.columns, TRY(shape_in_snapshot(now[0][1].text)).columns, is_same))
                return make_error(Errc::recovering, "the columns of ", now[0][1].text, " have changed: read it again");
            constexpr const char* held = "SELECT 1 FROM main._held_rows WHERE view = ?1 AND rows > 0";
            are_rows_held_ = view.has_held_rows && !TRY(select_rows(*reader_, held, {id_value(view.id)})).empty();
            filter_.reset();
            if (view.scope.has_customers()) {
                QueryRequest request;
                request.scope = view.scope;
                TRY(catalog_.begin(request));
                filter_ = TRY(catalog_.filter_of_view(now[0][1].text));
            }
            TRY(work());
            return read_applied(*reader_);
        });
    }

    bool is_shown(const Row& values) const { return !filter_ || filter_->keeps(values[filter_->column]); }

    // False: the caller wants no more.
    Result<bool> rows_of(const ViewShape& view, std::span<const std::string_view> keys, const OnRow& on_row) {
        std::string where = " WHERE _k IN (";
        Row parameters;
        for (const std::string_view key : keys) {
            parameters.push_back(Value::of_blob(key));
            append_all(where, '?', parameters.size(), parameters.size() < keys.size() ? ", " : ")");
        }
        std::set<std::string_view> missing(keys.begin(), keys.end());
        Row values;
        ShownValues shown(view.columns);
        bool goes_on = true;
        const auto each = [&](const Row& row) {
            missing.erase(row[0].text);
            values.assign(row.begin() + 1, row.end());
            goes_on = on_row(row[0].text, is_shown(values) ? &shown.of(values) : nullptr);
            return goes_on;
        };
        TRY(reader_->query_while(select_of(view, where), each, parameters));
        for (auto key = missing.begin(); goes_on && key != missing.end(); ++key)
            goes_on = on_row(*key, nullptr);
        return goes_on;
    }

    std::unique_ptr<store::Reader> reader_;
    CatalogReader catalog_;
    std::optional<CustomerFilter> filter_;  // of the present read
    bool are_rows_held_ = false;            // the same
};

}  // namespace

Result<std::unique_ptr<ViewRows>> ViewRows::open(os::Disk& disk, const std::string& shard_dir) {
    return std::unique_ptr<ViewRows>(std::make_unique<ShardViewRows>(disk, shard_dir, TRY(open_view_db(shard_dir))));
}

}  // namespace weir::query

#include "query/look_ups.h"

#include "base/check.h"
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/row_source.h"
#include "query/shown_values.h"
#include "query/view_db.h"
#include "query/wire.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::query {
namespace {

class FoundRows final : public store::RowSink {
  public:
    explicit FoundRows(ShownValues& shown) : shown_(shown) {}
    bool columns(const std::vector<store::ResultColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        for (const store::Value& value : values)
            bytes += value.text.size() + sizeof(OwnedValue);
        if (bytes > LookUps::bytes_max) return false;
        std::ranges::transform(shown_.of(values), rows.emplace_back(values.size()).begin(), own);
        return true;
    }

    OwnedRows rows;
    std::size_t bytes = 0;

  private:
    ShownValues& shown_;
};

// Whether each value of such a column has one form, so that SQLite compares and sorts it as a query does.
bool has_one_form(const std::string& type) {
    return type == "INTEGER" || type == "BOOLEAN" || type == "REAL" || type == "TEXT" || type == sql::some_text ||
           type == sql::some_uuid || type == "DATE" || type == sql::some_date || type.starts_with("TIMESTAMP") ||
           record::DecimalType::named(type);
}

bool is_same_scope(const sql::StreamScope& a, const sql::StreamScope& b) {
    return a == b && a.is_for_no_customer() == b.is_for_no_customer() && a.has_customers() == b.has_customers() &&
           (!a.has_customers() || a.customers() == b.customers());
}

class StoredLookUps final : public LookUps {
  public:
    StoredLookUps(std::string shard_dir, os::Disk& disk, Clock& clock)
        : shard_dir_(std::move(shard_dir)), disk_(disk), clock_(clock) {}

    Status begin(const record::Stream& relation, const sql::StreamScope& scope,
                 const std::weak_ptr<const void>& catalog) override {
        CHECK(present_ == nullptr);
        if (!catalog_) {
            opened_.clear();
            reader_ = TRY(store::Reader::open(shard_dir_ + "/view.db", [this] { return clock_.monotonic_us(); }));
            TRY(reader_->query_internal("PRAGMA cache_size=-1024", [](const auto&) {}));
            catalog_ = std::make_unique<CatalogReader>(*reader_, disk_, shard_dir_, record::FingerprintKey{});
        }
        Status opened = reader_->begin_snapshot();
        if (opened) opened = choose(relation, scope, catalog);
        if (opened) return {};
        end();
        if (ends_worker(opened.error().code)) catalog_.reset();  // the next one opens the file anew
        return opened;
    }

    Result<OwnedRows> find(const LookUp& look_up, std::span<const OwnedValue> values, std::int64_t limit) override {
        CHECK(present_ != nullptr);
        const sql::TableShape& shape = present_->shape;
        const std::optional<CustomerFilter>& customers = present_->customers;
        CHECK(values.size() == look_up.compared.size());
        const auto name = [&shape](std::size_t column) { return sql::quoted_name(shape.columns.at(column).first); };
        bool is_plain = true;
        std::string text = "SELECT * FROM " + sql::quoted_name(shape.name) + " WHERE 1";
        for (const std::size_t column : look_up.compared) {
            append_all(text, " AND ", name(column), " = ?");
            is_plain = is_plain && has_one_form(shape.columns[column].second);
        }
        std::vector<store::Value> parameters(values.size());
        std::ranges::transform(values, parameters.begin(), borrow);
        if (customers) {
            append_all(text, " AND ", name(customers->column), " IN (");
            for (const OwnedValue& customer : customers->values) {
                text += &customer == customers->values.data() ? "?" : ", ?";
                parameters.push_back(borrow(customer));
            }
            text += ')';
        }
        for (const LookUp::Sort& sort : look_up.order) {
            append_all(text, &sort == look_up.order.data() ? " ORDER BY " : ", ", name(sort.column),
                       sort.is_descending ? " DESC" : "", sort.has_nulls_first ? " NULLS FIRST" : " NULLS LAST");
            is_plain = is_plain && has_one_form(shape.columns[sort.column].second);
        }
        if (!is_plain) return Error{Errc::unsupported, "a column's values have several forms"};
        text += " LIMIT ?";
        parameters.push_back(store::Value::of(limit));
        FoundRows found(present_->shown);
        TRY(reader_->run(text, parameters, {.rows_max = INT32_MAX, .steps_max = steps_max, .will_come_again = true},
                         found));
        if (found.bytes > bytes_max) return Error{Errc::too_large, "the rows have too many bytes"};
        return std::move(found.rows);
    }

    void end() override {
        reader_->end_snapshot();
        present_ = nullptr;
    }

  private:
    struct Opened {
        sql::StreamScope scope;
        OwnedValue version;  // see version_of()
        sql::TableShape shape;
        std::optional<CustomerFilter> customers;
        ShownValues shown;
    };

    // view.db may be ahead of the caller's catalog.
    Result<OwnedValue> version_of(const std::string& name) {
        const std::string select = "SELECT id || ' ' || version || ' ' || state FROM main._objects WHERE name = ?1";
        return select_value(*reader_, select, {store::Value::of(name)});
    }

    Status choose(const record::Stream& relation, const sql::StreamScope& scope,
                  const std::weak_ptr<const void>& catalog) {
        const std::shared_ptr<const void> definitions = catalog.lock();
        if (definitions == nullptr || definitions != definitions_.lock() || opened_.size() >= opened_max) {
            opened_.clear();
            reader_->clear_names();
            definitions_ = catalog;
        }
        OwnedValue version = TRY(version_of(relation.name));
        auto known = opened_.find(relation.name);
        if (known == opened_.end() || known->second.version.text != version.text ||
            !is_same_scope(known->second.scope, scope)) {
            opened_.erase(relation.name);
            reader_->withdraw(relation.name);
            known = opened_.emplace(relation.name, TRY(open(relation, scope, std::move(version)))).first;
        }
        present_ = &known->second;
        return {};
    }

    Result<Opened> open(const record::Stream& relation, const sql::StreamScope& scope, OwnedValue version) {
        QueryRequest scoped;
        scoped.scope = scope;
        TRY(catalog_->begin(scoped));
        std::optional<CustomerFilter> customers = TRY(catalog_->add_unfiltered_view(relation.name));
        const sql::TableShape* shape = catalog_->find(relation.name);
        const record::StreamPtr stored = catalog_->stream_named(relation.name);
        const std::span<const record::Column> columns(relation.schema.columns);
        const bool is_same = relation.view ? std::ranges::equal(shape->columns, columns.first(columns.size() - 1), {},
                                                                &TableColumns::value_type::first, &record::Column::name)
                                           : stored->id == relation.id && stored->version == relation.version;
        if (!is_same) return Error{Errc::conflict, "the definition has changed"};
        std::vector<QueryColumn> types;
        types.reserve(shape->columns.size());
        for (const auto& column : shape->columns)
            types.push_back({{}, sql::shown_type(column.second)});
        return Opened{scope, std::move(version), *shape, std::move(customers), ShownValues(types)};
    }

    static constexpr std::size_t opened_max = 32;
    const std::string shard_dir_;
    os::Disk& disk_;
    Clock& clock_;
    std::unique_ptr<store::Reader> reader_;
    std::unique_ptr<CatalogReader> catalog_;  // refers to reader_
    std::weak_ptr<const void> definitions_;
    std::map<std::string, Opened> opened_;  // by name, for those definitions
    Opened* present_ = nullptr;             // null: there is no snapshot
};

}  // namespace

std::unique_ptr<LookUps> LookUps::make(std::string shard_dir, os::Disk& disk, Clock& clock) {
    return std::make_unique<StoredLookUps>(std::move(shard_dir), disk, clock);
}

}  // namespace weir::query

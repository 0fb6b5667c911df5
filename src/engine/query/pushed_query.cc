// Adds the tables that a statement from sql::push_down() reads: scans in the place of streams, and the rows of the
// subqueries that run on their own.
#include "base/ascii.h"
#include "definitions/tables.h"
#include "query/catalog_reader.h"
#include "query/explain.h"
#include "query/pushed_table.h"
#include "query/scan/passed_keys.h"
#include "query/view_db.h"
#include "types/functions.h"

#include <algorithm>
#include <utility>

namespace weir::query {
namespace {

// Whether equal arguments give equal results throughout a query. With two arguments, min() and max() do. subtype()
// and match() do not depend on values alone.
bool is_stable_scalar(std::string_view name) {
    const types::Function* function = types::find_function(name, 2);
    return function != nullptr && function->kind == types::Kind::scalar && name != "subtype" && name != "match" &&
           function->flows != types::Flows::chance;
}

// Lives as long as the tables do.
struct PushedQuery {
    sql::Pushdown plan;
    PushedContext context;
    std::vector<std::shared_ptr<TermEvaluator>> scans = {};
    bool is_explained = false;  // nothing is read then

    Status pass_keys_of(const std::string& subquery) const {
        return is_explained ? Status() : pass_keys(plan, subquery, scans, context);
    }
    Status prepare() const {
        for (const auto& scan : scans)
            TRY(TermEvaluator::check_lookups_pay(scan));
        TRY(pass_keys_of(""));
        for (const auto& scan : scans)
            TRY(scan->read_lookups());
        return {};
    }
};

class SubqueryTable final : public store::TableSource {
  public:
    SubqueryTable(std::shared_ptr<const PushedQuery> query, const sql::PushedSubquery& subquery,
                  const std::vector<store::ResultColumn>& columns, std::int64_t rows)
        : query_(std::move(query)), subquery_(subquery), shown_(columns.size() - subquery.hints.size()), rows_(rows) {
        for (const store::ResultColumn& column : columns)
            columns_.push_back({column.name, column.declared_type, columns_.size() >= shown_});
    }

    const std::vector<store::SourceColumn>& columns() const override { return columns_; }
    std::int64_t estimated_rows() const override { return rows_; }
    store::Keeping keeping() const override { return store::Keeping::always; }
    std::optional<store::Comparison> hint_of(int column) const override {
        if (column < static_cast<int>(shown_)) return std::nullopt;
        return comparison_of(subquery_.hints[static_cast<std::size_t>(column) - shown_]);
    }
    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>&,
                                                   const std::vector<store::Constraint>&) override {
        if (!std::exchange(has_passed_keys_, true)) TRY(query_->pass_keys_of(subquery_.name));
        return std::unique_ptr<store::Scan>(std::make_unique<Rows>(TRY(query_->context.open_rows(subquery_.sql))));
    }

  private:
    class Rows final : public store::Scan {
      public:
        explicit Rows(std::unique_ptr<store::Scan> rows) : rows_(std::move(rows)) {}
        Result<bool> next() override {
            ++number_;
            return rows_->next();
        }
        store::Value column(int index) override { return rows_->column(index); }
        std::int64_t row_id() override { return number_; }

      private:
        std::unique_ptr<store::Scan> rows_;
        std::int64_t number_ = 0;
    };

    std::shared_ptr<const PushedQuery> query_;
    const sql::PushedSubquery& subquery_;
    std::size_t shown_;  // columns before the hints
    std::int64_t rows_;
    std::vector<store::SourceColumn> columns_;
    bool has_passed_keys_ = false;
};

// The names of the tables whose keys may reach a scan directly.
std::vector<std::string> key_sources_of(const sql::Pushdown& plan, std::size_t scan) {
    std::vector<std::string> names;
    for (const sql::KeyPass& pass : plan.passes)
        if (const std::string& name = plan.keyed[pass.from.table].name;
            plan.keyed[pass.to.table].scan == scan && std::ranges::count(names, name) == 0)
            names.push_back(name);
    return names;
}

// Returns the first column of each index of a table or view.
Result<std::vector<int>> first_indexed_columns(store::Reader& reader, ObjectId view) {
    constexpr const char* select =
        "SELECT CAST(substr(c.name, 2) AS INTEGER) FROM pragma_index_list(?1) i, pragma_index_info(i.name) c "
        "WHERE c.seqno = 0 AND c.name GLOB 'c*'";
    const std::string table = apply::view_table(view);
    std::vector<int> columns;
    for (const OwnedRow& row : TRY(select_rows(reader, select, {store::Value::of(table)})))
        columns.push_back(static_cast<int>(row[0].integer));
    return columns;
}

}  // namespace

std::optional<PushOptions> options_after(const sql::Pushdown& failed) {
    if (failed.has_lookups) return PushOptions{.allows_lookups = false, .allows_merging = failed.is_merged};
    return failed.is_merged ? std::optional(PushOptions{.allows_merging = false}) : std::nullopt;
}

std::optional<std::int64_t> CatalogReader::stored_rows(const std::string& name) {
    if (const auto stream = stream_rows_.find(name); stream != stream_rows_.end())
        return stream->second->estimated_rows();
    if (!is_view(name)) return std::nullopt;
    const store::Value id = id_value(table_named(name)->object.id);
    const auto rows = select_value(reader_, "SELECT row_count FROM main._views WHERE view = ?1", {id});
    return rows ? std::optional(rows.value().integer) : std::nullopt;
}

Result<std::optional<sql::Pushdown>> CatalogReader::push_down(const sql::RewrittenQuery& query,
                                                              const std::vector<store::Value>& parameters,
                                                              PushOptions options) {
    for (const std::string& name : std::exchange(pushed_names_, {}))
        reader_.withdraw(name);
    for (const std::weak_ptr<TermEvaluator>& earlier : std::exchange(pushed_scans_, {}))
        if (const auto scan = earlier.lock()) scan->forget_rows();
    const auto stream = [this](const std::string& name) -> std::optional<sql::PushdownCatalog::Stream> {
        const auto rows = stream_rows_.find(name);
        if (rows == stream_rows_.end()) return std::nullopt;
        const std::int64_t count = rows->second->estimated_rows();
        return {{count, rows->second->key(), count < scan_options_.rows_min}};
    };
    const auto is_large = [this](const std::string& name) {
        return stored_rows(name).value_or(-1) >= scan_options_.rows_min;
    };
    const auto table = [&](const std::string& name) -> std::optional<sql::PushdownCatalog::Stream> {
        if (!is_view(name) || !is_large(name)) return std::nullopt;
        const Result<std::vector<int>> indexed = first_indexed_columns(reader_, table_named(name)->object.id);
        if (!indexed) return std::nullopt;
        return {{.rows = stored_rows(name).value_or(0), .key = indexed.value(), .is_table = true}};
    };
    if (std::ranges::none_of(query.tables, is_large)) {
        if (lower_ascii(query.sql).find("join") == std::string::npos) return std::optional<sql::Pushdown>();
        options.notes = nullptr;
    }
    auto plan =
        sql::push_down(query.sql, {[this](std::string_view name) { return find(name); }, stream, is_stable_scalar,
                                   [this](const std::string& name) { return stored_rows(name); },
                                   options.allows_lookups, options.allows_merging, options.notes, table});
    // The authoriser sees the user's statement, and not the parts that scans evaluate.
    if (!plan || !compile_query(reader_, query.sql, parameters)) return std::optional<sql::Pushdown>();
    if (TRY(add_pushed_tables(*plan, query, parameters))) return plan;
    const std::optional<PushOptions> simpler = options_after(*plan);
    return simpler ? push_down(query, parameters, *simpler) : std::optional<sql::Pushdown>();
}

Result<bool> CatalogReader::add_pushed_tables(const sql::Pushdown& plan, const sql::RewrittenQuery& query,
                                              const std::vector<store::Value>& parameters) {
    const auto has_groups = [](const sql::PushedScan& scan) {
        return scan.mode != sql::PushedScan::Mode::rows || scan.top || !scan.source.empty();
    };
    const auto grouping = static_cast<std::size_t>(std::ranges::count_if(plan.scans, has_groups));
    // The keys take their memory before the groups do, and then leave only the lists of rows.
    const auto pushed = std::make_shared<PushedQuery>(PushedQuery{
        plan, {&reader_, parameters, scan_options_.threads, scan_options_.group_bytes_max / 2, &met_damage_}});
    pushed->context.block_bytes_max = scan_options_.block_bytes_max;
    pushed->context.spill = scan_options_.spill;
    pushed->context.open_thread_reader = scan_options_.open_thread_reader;
    pushed->is_explained = notes_ != nullptr;
    PushedContext context = pushed->context;
    // All lookups together get half of what groups get. A KeyTable holds less than 4 GiB.
    const auto looking_up = static_cast<std::size_t>(
        std::ranges::count_if(plan.scans, [](const sql::PushedScan& scan) { return !scan.lookups.empty(); }));
    context.lookup_bytes_max =
        std::min<std::size_t>(scan_options_.group_bytes_max / 2 / std::max<std::size_t>(looking_up, 1), INT32_MAX);
    context.group_bytes_max = scan_options_.group_bytes_max / std::max<std::size_t>(grouping, 1);
    context.make_evaluator = [this](const sql::PushedScan& scan,
                                    const PushedContext& given) -> Result<std::shared_ptr<TermEvaluator>> {
        StreamTableParts parts;
        parts.fingerprint_key = fingerprint_key_;
        if (!scan.reads_table) parts = TRY(parts_of_stream(scan.stream));
        if (!scan.reads_table && parts.is_mostly_gaps() && scan.join_keys.empty())
            return Error{Errc::unsupported, "most offsets of the stream are gaps"};
        const std::int64_t table_rows = scan.reads_table ? stored_rows(scan.stream).value_or(0) : 0;
        return TermEvaluator::make(std::move(parts), scan, given, table_rows);
    };
    for (const sql::PushedScan& scan : plan.scans) {
        const auto evaluator = context.make_evaluator(scan, context);
        for (const sql::PushedScan* each : scan.with_those_below())
            pushed_names_.insert(pushed_names_.end(), {each->name, each->name + " inputs"});
        // A stream may have a column with one of the names that were made up.
        if (!evaluator || !add_source(scan.name, scan.stream,
                                      make_pushed_table(evaluator.value(), key_sources_of(plan, pushed->scans.size()))))
            return false;
        pushed->scans.push_back(evaluator.value());
        pushed_scans_.push_back(evaluator.value());
    }
    std::int64_t rows = 1;  // nobody knows those of a subquery
    for (const std::string& name : plan.subqueries.empty() ? std::vector<std::string>() : query.tables)
        rows = std::max(rows, stored_rows(name).value_or(0));
    for (const sql::PushedSubquery& subquery : pushed->plan.subqueries) {
        pushed_names_.push_back(subquery.name);
        TRY(keep_joined_views(subquery.sql, context.parameters_of(subquery.sql)));
        // This also shows the authoriser that its names mean nothing else outside of the statement.
        const auto columns = context.compile(subquery.sql);
        if (!columns || !reader_.add_source(subquery.name,
                                            std::make_shared<SubqueryTable>(pushed, subquery, columns.value(), rows)))
            return false;
    }
    for (const sql::PushedScan& scan : plan.scans) {
        for (const sql::PushedScan::Lookup& lookup : scan.lookups) {
            TRY(keep_joined_views(lookup.sql, context.parameters_of(lookup.sql)));
            if (!context.compile(lookup.sql)) return false;
        }
    }
    pass_keys_ = [pushed] { return pushed->prepare(); };
    return true;
}

}  // namespace weir::query

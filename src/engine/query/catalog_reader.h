// What the names in a query stand for, read from view.db inside the query's snapshot: streams as scans of their
// segments, views and late rows as SQL over the internal tables, dead letters, system tables. Owner: the worker's main
// thread.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "base/warning.h"
#include "binder/rewrite.h"
#include "definitions/customer_rows.h"
#include "definitions/flow_state.h"
#include "os/disk.h"
#include "os/task_pool.h"
#include "pushdown/pushdown.h"
#include "query/customer_filter.h"
#include "query/pool.h"
#include "query/stream_table.h"
#include "record/fingerprint.h"
#include "record/stream.h"
#include "sql/flow_doubts.h"
#include "sql/joined_row.h"
#include "sql/view_statements.h"
#include "store/reader.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::query {

class TermEvaluator;

// What a search found in a stream's sample when it was last tried (near_misses.cc).
struct PastTrial {
    std::int64_t began_ms = 0, found = 0;
    std::map<std::int64_t, std::int64_t> ends = {};  // by partition: the offset up to which it has searched
};
using PastTrials = std::map<std::string, PastTrial>;

// See sql::PushdownCatalog.
struct PushOptions {
    bool allows_lookups = true, allows_merging = true;
    std::vector<std::string>* notes = nullptr;
};
// Returns the options for a simpler plan than `failed`: first without lookups, then without merged subqueries. Returns
// nullopt if there is no simpler plan.
std::optional<PushOptions> options_after(const sql::Pushdown& failed);

class CatalogReader {
  public:
    // All outlive this object. `fingerprint_key`: of the shard's log.
    CatalogReader(store::Reader& reader, os::Disk& disk, std::string shard_dir, record::FingerprintKey fingerprint_key)
        : reader_(reader), disk_(disk), shard_dir_(std::move(shard_dir)), fingerprint_key_(fingerprint_key) {}

    // Behind begin_snapshot(): forgets the query before and reads the applied index. Of `request` it takes
    // the tables, the scope and the leader. Errors: io, corrupt.
    Status begin(const QueryRequest& request = {});
    LogIndex applied() const { return applied_; }

    // A name's columns; null: there is none, or status() says what went wrong. Valid until begin().
    const sql::TableShape* find(std::string_view name);
    const Status& status() const { return status_; }
    bool is_view(std::string_view name);  // or a table; not late rows
    // The definition of the stream that has this name, or of the one that the view of this name reads; null: none.
    record::StreamPtr stream_named(std::string_view name);

    // From here to begin(): scans read nothing and write into `notes` what they would read, "access: ...".
    void explain_into(std::vector<std::string>* notes) { notes_ = notes; }

    // What EXPLAIN VIEW says, line by line. Errors: not_found, corrupt, io.
    Result<std::vector<std::string>> explain_view(std::string_view name);

    // Hands the names to the reader. Errors: building (a view that is not ready), forbidden (a relation is closed to
    // the scope's customers, or needs one), corrupt, io. Without `reads_rows`, the query may only be compiled.
    // With the query's `text`, it leaves out the costly columns that this does not read.
    Status add_tables(const std::vector<std::string>& names, bool reads_rows = true, std::string_view text = {});
    // Like add_tables(), for the view of a short read, but adds the rows of all customers. The caller must apply the
    // returned filter.
    Result<std::optional<CustomerFilter>> add_unfiltered_view(std::string_view name);
    Result<std::optional<CustomerFilter>> filter_of_view(std::string_view name);  // only that filter

    // Behind add_tables(): a statement that leaves more of the work to scans, whose tables are added too. Nothing:
    // there is none, or SQLite refuses the query. The parameters' texts must outlive the query. A second call
    // takes the tables of the first away.
    Result<std::optional<sql::Pushdown>> push_down(const sql::RewrittenQuery& query,
                                                   const std::vector<store::Value>& parameters,
                                                   PushOptions options = {});
    // The ReadLimits::prepare of that statement, which reduces the streams of its joins and reads its lookups. It can
    // be taken once.
    std::function<Status()> take_preparation() { return std::exchange(pass_keys_, {}); }
    bool met_damaged_column_file() const { return met_damage_; }      // since begin()
    Result<StreamTableParts> parts_of_stream(std::string_view name);  // Errors: not_found, corrupt, io

    // Where the query joins a stream on a JSON member, behind add_tables(): a text that looks the member up. If that
    // text fails, the query's own can still be run.
    Result<std::optional<std::string>> look_up_members(const std::string& query);
    // Behind add_tables(), for the text that will run: views in which a join looks rows up without an index keep them
    // for it. Errors: corrupt, io.
    Status keep_joined_views(const std::string& sql, const std::vector<store::Value>& parameters);

    // A warning for each of these that the sample of its stream does not have. Errors: corrupt, io.
    Result<Warnings> unknown_members(const std::vector<sql::Member>& members, std::string_view query = {});
    // A notice for each of these columns that does not read a sampled member of its own name. Errors: corrupt, io.
    Result<Warnings> unread_members(const std::vector<sql::Member>& bare_columns);

    // Call it after the query has run. Returns a warning for each stream in which the query's time range reaches events
    // that MIN has cut.
    Warnings cut_warnings() const;

    // Returns at most one near_miss for each search of a query that has run (near_misses.cc). It removes from
    // `query.members` the fields whose terms do match. It runs statements, so it replaces the reader's warnings.
    Warnings near_misses(sql::RewrittenQuery& query, std::string_view zone, std::int64_t deadline_us);

    // Returns those doubts about a query's names (binder/names.h) that the samples confirm. Errors: corrupt, io.
    Result<Warnings> name_doubts(std::string_view query, bool is_stored);

    // Returns a doubt for each of these TEXT columns whose first rows have only numbers. Call it after add_tables().
    // It runs statements, so it replaces the reader's warnings.
    Warnings numbers_in_text(const std::vector<sql::Member>& columns, const store::ReadLimits& limits);
    // The same for the doubts of binder/samples.h. `of_values` are the warnings of the query's run.
    Warnings sample_doubts(const sql::RewrittenQuery& query, const Warnings& of_values,
                           const store::ReadLimits& limits);
    Warnings key_doubts(const sql::RewrittenQuery& query, const store::ReadLimits& limits);

    // A query over streams of more bytes than these leaves the page cache as it was (os::File::read_aside).
    void set_cached_bytes_max(std::uint64_t bytes) { cached_bytes_max_ = bytes; }

    struct ScanOptions {
        os::TaskPool* threads = nullptr;                  // may be null; outlives this object
        std::int64_t rows_min = 2'000;                    // SQLite reads a smaller stream in the time that a plan takes
        std::size_t group_bytes_max = 128 * limits::mib;  // of a query
        std::size_t block_bytes_max = 128 * limits::mib;  // of the blocks that the threads of one scan hold
        store::SpillSpace* spill = nullptr;               // for groups; outlives this object. Null: they never spill
        // Opens a reader without tables for a scan thread, which calls it. Empty: only the query's own thread evaluates
        // expressions in SQLite.
        std::function<Result<std::unique_ptr<store::Reader>>()> open_thread_reader = {};
    };
    void set_scan_options(const ScanOptions& options) { scan_options_ = options; }

    void set_counters(std::shared_ptr<ScanCounters> counters) { counters_ = std::move(counters); }  // for tests

  private:
    enum class Kind : std::uint8_t { stream, view, dead_letters, late, system, server };
    struct Object {  // a row of _objects
        ObjectId id;
        std::string name;
        bool is_view = false;
        ObjectId stream;  // of a view
        std::uint32_t version = 0;
        std::string statement;
        std::int64_t created_at_ms = 0;
        apply::FlowState state;
        double progress = 0;
    };
    struct ViewShape {
        record::StreamPtr stream;
        std::string statement;
        sql::TableShape shape;
    };
    struct KeptDoubts {
        sql::FlowDoubts of_definition, of_names;
    };
    struct Table {
        Kind kind = Kind::stream;
        sql::TableShape shape = {};
        record::StreamPtr stream = {};  // of a stream or dead letters, or what a view reads
        Object object = {};
        bool shows_keys = false;  // apply::keys_suffix
    };

    const Table* table_named(std::string_view name);  // as find()
    Result<std::optional<Table>> look_up(std::string_view name);
    Result<std::optional<Table>> look_up_with_keys(std::string_view name);
    Result<std::optional<Object>> visible_object(std::string_view name);
    Result<std::optional<Object>> object_where(const std::string& condition, store::Value parameter);
    Result<record::StreamPtr> stream_of(const Object& object);
    Result<Table> table_of(Object object);
    std::vector<sql::TimeBucket> buckets_of_view(const sql::CreateView& view, const record::Stream& stream);
    Result<sql::TableShape> shape_of_view(const sql::CreateView& view, const record::Stream& stream);
    Result<sql::FindStream> sources_of(const sql::CreateView& view);
    Result<bool> is_in_scope(ObjectId id);
    // customer_filter.cc. Call it before any read of a table's rows. Returns nullopt if the scope may read all rows.
    // Errors: forbidden, corrupt, io.
    Result<std::optional<CustomerFilter>> customer_filter(const Table& table);
    Result<apply::CustomerAccess> customer_access(ObjectId id);
    // These three apply definitions/customer_rows.h to the scope. The last one is for sys.fields and sys.views.
    Result<bool> hides_customer_rows(ObjectId id, apply::Shown shown);
    Status check_customer_rows(const Table& table, apply::Shown shown = apply::Shown::rows);
    Status hide_quoted_values(const std::string& system_table, OwnedRows& rows);
    // doubts.cc. A query calls forget_outdated_doubts() before its first doubts_of_flow().
    Status forget_outdated_doubts();
    Result<std::vector<std::string>> doubts_of_flow(const std::string& name);
    // explain_view.cc
    Result<std::vector<std::string>> explain_state(std::string_view name);
    Status explain_rows(ObjectId id, const sql::CreateView& view, std::vector<std::string>& lines);
    Result<std::vector<std::string>> explain_flow(const Table& table);
    Status explain_joins(ObjectId id, const std::vector<sql::Join>& joins, std::vector<std::string>& lines);
    Status add(const Table& table);
    Status decide_caching(const std::vector<std::string>& names);
    Result<StreamTableParts> parts_of(const Table& table);
    std::optional<std::int64_t> stored_rows(const std::string& name);  // of what was added; pushed_query.cc
    // False: the plan cannot be used.
    Result<bool> add_pushed_tables(const sql::Pushdown& plan, const sql::RewrittenQuery& query,
                                   const std::vector<store::Value>& parameters);
    Status add_view(const Table& table);
    Status add_sql_view(const Table& table);  // without a filter
    Status add_with_keys(const Table& table);
    Status add_system_table(const std::string& name);
    Result<OwnedRows> plain_views_in_scope(const std::string& select);
    Result<OwnedRows> column_rows();  // of sys.columns, in column_list.cc
    Status add_view_source(const Table& view);
    // `shown`: what EXPLAIN calls it.
    Status add_source(const std::string& name, const std::string& shown, std::shared_ptr<store::TableSource> source);
    Status add_rows(const std::string& name, const TableColumns& columns, OwnedRows rows);

    store::Reader& reader_;
    os::Disk& disk_;
    std::string shard_dir_;
    record::FingerprintKey fingerprint_key_;
    std::vector<std::string>* notes_ = nullptr;
    std::uint64_t cached_bytes_max_ = UINT64_MAX;
    ScanOptions scan_options_;
    bool aside_ = false, met_damage_ = false;  // of the present query
    LogIndex applied_;
    Status status_;
    std::map<std::string, std::optional<Table>, std::less<>> tables_;         // by the name that was asked for
    std::map<std::string, std::shared_ptr<store::TableSource>> stream_rows_;  // added, by the stream's name
    std::map<ObjectId, std::shared_ptr<CutWatch>> cut_watches_;               // of the present query; some are null
    std::function<Status()> pass_keys_;
    std::vector<std::string> pushed_names_;                   // of the tables that push_down() has added
    std::vector<std::weak_ptr<TermEvaluator>> pushed_scans_;  // which those tables own
    std::vector<TableRows> server_tables_;
    sql::StreamScope scope_;
    std::string leader_;
    bool is_admin_ = false;
    std::int64_t now_ms_ = 0;
    // Parsed definitions, kept from query to query: by id, checked by version, or by what they were made of.
    std::unordered_map<ObjectId, record::StreamPtr> streams_;
    std::unordered_map<ObjectId, ViewShape> view_shapes_;
    std::map<std::string, KeptDoubts> flow_doubts_;  // by the flow's name
    bool reads_flow_doubts_ = true;                  // the query reads that column of sys.views, which binds every flow
    std::uint32_t doubts_checksum_ = 0;              // of all definitions, when those doubts were found
    PastTrials past_trials_;
    std::shared_ptr<ScanCounters> counters_;
};

// A result's columns with their types: what the text told (RewrittenQuery::column_types) stands before what SQLite
// knows.
std::vector<QueryColumn> columns_of(const std::vector<store::ResultColumn>& columns,
                                    const std::vector<std::string>& told_types,
                                    std::span<const sql::TimeBucket> buckets = {});

}  // namespace weir::query

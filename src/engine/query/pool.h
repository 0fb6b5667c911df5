// User SQL in worker processes of the same binary: spawned (never forked) at the first query, niced, killed at the
// deadline and with the server. A worker opens the shard's view.db read-only and preads the segments; one query = one
// SQLite snapshot = one applied index.
//
// Thread-safe. A call blocks its (pool) thread until the result is whole or the deadline has passed.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "base/warning.h"
#include "binder/time_bucket.h"
#include "query/query_log.h"
#include "query/tables.h"
#include "record/fingerprint.h"
#include "sql/stream_scope.h"
#include "store/value.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace weir::query {

struct SpillBudget;

struct QueryRequest {
    std::string sql;                     // one SELECT; names and times as users write them
    std::vector<OwnedValue> parameters;  // a REAL may have all digits that were sent as its text
    std::int64_t timeout_ms = 10'000;
    std::int64_t rows_max = limits::sql_rows_all;
    std::int64_t now_ms = 0;           // what now() means
    std::int64_t append_ms = 0;        // the append clock's time, by which partitions are idle
    std::vector<TableRows> tables;     // that the caller brings; the pool adds the server tables that `sql` names
    sql::StreamScope scope = {};       // other streams do not exist for this query
    std::string leader = {};           // what system tables show as a stream's leader
    bool is_admin = false;             // of all streams: it may read sys.audit
    std::string time_zone = {};        // of the query (binder/typing/time_zone.h); empty: UTC
    bool wants_buckets = false;        // in the result's columns
    std::int64_t series_rows_max = 0;  // see store::ReadLimits
    // Of the stored SQL that `sql` was made from (bindings.h).
    struct Binding {
        std::string view;  // empty: the query itself
        std::string encoded;
    };
    std::vector<Binding> bindings = {};
    bool has_exact_parameters = false;  // see sql::Argument
    bool wants_identities = false;      // in the summary
    // If bit N is set, has_exact_parameters does not apply to parameter N, counted from 0.
    std::uint64_t amount_parameters = 0;
    bool searches_added_digits = false;  // only version 0.9 sends this flag, and it is ignored
    bool wants_near_misses = false;      // of its searches (near_misses.cc)
    // After limits::sql_first_rows, the timeout grows by limits::sql_long_result_ms.
    bool extends_timeout = false;
    bool refuses_doubts = false;  // it fails for the doubts that base/doubts.h refuses in a query
    bool is_for_change = false;   // its warnings also have the doubts that only count in a change
};

struct QueryColumn {
    std::string name;
    std::string
        type;  // "TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP", "JSON", "BLOB", "DECIMAL(12, 2)"; "": unknown
    sql::TimeBucket bucket = {};
};

struct QuerySummary {
    LogIndex applied_index;  // the index that was read
    bool truncated = false;
    std::int64_t rows = 0;
    Warnings warnings = {};                    // where the answer may not be what the query's author meant
    std::vector<std::string> identities = {};  // as in sql::TableShape, if it reads or describes one table
};

// A value of a row above 1 MiB, or a slice of one: nobody here holds such a row whole. Each column's come in order. A
// text is cut between its characters, a blob between groups of three bytes.
struct RowPart {
    std::size_t column = 0;
    store::Value value;
    bool begins = true;    // with the value's beginning
    bool ends = true;      // with its end
    bool is_json = false;  // a JSON column's, and the whole of it is valid
};

// Receives the result as it comes, on the calling thread. Return false to stop (the query is cancelled).
class ResultSink {
  public:
    virtual ~ResultSink() = default;
    virtual bool columns(const std::vector<QueryColumn>& columns) = 0;
    // Values in the columns' order; TIMESTAMP columns carry epoch ms as integer: the sink formats. A DECIMAL is the
    // text of its digits, and a TIMESTAMP(6) is RFC 3339. Text is borrowed.
    virtual bool row(const std::vector<store::Value>& values) = 0;
    // Who asks for no such rows gets none.
    virtual bool part(const RowPart& /*part*/) { return false; }
    // Asked now and then while a query waits or computes: false stops it, as if row() had said so.
    virtual bool wanted() { return true; }
    virtual void spilled(std::uint64_t /*bytes*/) {}  // the query's spill file has grown to this size
};

struct PoolOptions {
    std::string program = "/proc/self/exe";
    std::string shard_dir;
    record::FingerprintKey fingerprint_key;  // of the shard's log: events are looked up by their ids
    std::uint32_t workers_max = 2;
    std::uint32_t waiting_max = 64;  // above: overloaded
    std::uint64_t worker_memory_bytes = 512ull << 20;
    std::uint32_t worker_threads = 0;    // that scan for one query. 0: one for each core, up to 16
    std::shared_ptr<SpillBudget> spill;  // null: sorts and joins must fit into a worker's memory
    std::int64_t grace_ms = 300;         // between the worker's own deadline, which it sees itself, and SIGKILL
    std::vector<ServerTable> server_tables;
    std::function<void()> on_damaged_column_file;  // on the thread of the query that met one; may be empty
    std::function<void(ObjectId stream, bool searches_text)> on_scan;  // the same when it begins to scan a stream
    std::function<void(const Error&)> on_damage;                       // the same for any other damaged file
};

class Pool {
  public:
    static std::unique_ptr<Pool> make(PoolOptions options);
    virtual ~Pool() = default;  // kills the workers
    // Errors: invalid_argument (position), not_found, forbidden, deadline, too_large (memory or spill space),
    // overloaded, building, cancelled (the sink stopped it; its worker is killed), shutting_down, io and corrupt (the
    // worker crashed or talked nonsense; the next query gets another one).
    virtual Result<QuerySummary> run(const QueryRequest& request, ResultSink& sink) = 0;
    virtual void stop() = 0;  // refuses new queries, kills what runs
    // While on: what runs goes on, new queries wait (waiting_max and their own deadlines bound that). For the moment
    // that SQLite's log needs without a reader. Does not block; a pool without workers of its own has nothing to hold.
    virtual void hold(bool /*on*/) {}
    virtual bool held() const { return false; }
    // Lets workers go that nobody uses; the next query gets a new one.
    virtual void rest() {}
    // Queries that have a worker or are getting one; those that wait do not count. At 0 under hold(true) no worker has
    // a snapshot open.
    virtual std::uint32_t running() const { return 0; }
    virtual std::span<const ServerTable> server_tables() const { return {}; }
    virtual std::shared_ptr<SpillBudget> spill_budget() const { return nullptr; }
    // Filled by the caller of run(), which knows whose query it is and which queries are its own.
    QueryLog& log() { return log_; }

  private:
    QueryLog log_;
};

// The child's whole life: speaks the pool's protocol on file descriptor `fd` until it closes. Its spill file, if it
// has one, is `fd` + 1. Returns the exit code.
int worker_main(int fd, const std::string& shard_dir);

}  // namespace weir::query

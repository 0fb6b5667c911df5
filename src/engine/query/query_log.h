// Users' queries on this node, in memory: those that run, the last ones that ended, and the last slow or failed ones,
// which a flood of quick queries does not push out. It is the table sys.query_log, and what CANCEL QUERY acts on.
//
// Thread-safe. The number of running queries is bounded by the threads that run them.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "query/tables.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

namespace weir::query {

// Who runs a query, looks at the log, or cancels.
struct Asker {
    std::string key;        // its name; "": the server has no keys
    std::string client;     // address and port
    bool sees_all = false;  // otherwise only the queries of the same key
    bool is_gone = false;   // its key has been removed or changed since
};

class QueryLog {
    struct Record {
        std::int64_t id = 0;
        Asker asker;
        std::string sql;
        std::int64_t started_at_ms = 0;
        std::int64_t started_us = 0, ended_us = 0;  // monotonic
        std::int64_t rows = 0;
        const char* state = "running";
        std::string error = {};
        std::int64_t spilled_bytes = 0;
    };
    struct Active {
        Record record;
        std::atomic<std::int64_t> rows{0};
        std::atomic<bool> is_cancelled{false};
        std::string cancelled_by;
    };

  public:
    static constexpr std::string_view table_name = "sys.query_log";
    // How the web page's own queries begin. They are kept apart, so that an open page does not push out the users'.
    static constexpr std::string_view page_mark = "/* page */";
    static constexpr std::size_t ended_max = 100;  // of each of the three kinds
    static constexpr std::size_t text_bytes_max = 4096;
    static constexpr std::int64_t slow_us = 1'000'000;

    // One query, listed as running until end(). Owner: the thread that runs the query. The log and the clock outlive
    // it.
    class Running {
      public:
        // `arrived_us`: when the request came, by the monotonic clock. The wait for a thread counts as its time.
        Running(QueryLog& log, Clock& clock, Asker asker, std::string_view sql, std::int64_t arrived_us);
        ~Running();
        Running(const Running&) = delete;
        Running& operator=(const Running&) = delete;

        void count_row() { active_->rows.fetch_add(1, std::memory_order_relaxed); }
        void note_spilled(std::uint64_t bytes);
        bool is_cancelled() const { return active_->is_cancelled.load(); }
        // Records the outcome, and logs a line if the query timed out. Returns `outcome`, except that the error of a
        // query stopped by CANCEL QUERY says who cancelled it. Call it once.
        Status end(Status outcome);

      private:
        QueryLog& log_;
        Clock& clock_;
        std::list<Active>::iterator active_;
        bool has_ended_ = false;
    };

    // The queries that `asker` may see, as of now.
    TableRows table(const Asker& asker, Clock& clock) const;
    // The query stops when its thread next looks. Errors: not_found (also for a query that `asker` may not see).
    Status cancel(std::int64_t id, const Asker& asker);
    // A later key with this name does not see the queries so far.
    void disown(std::string_view key);

  private:
    mutable std::mutex mutex_;
    std::int64_t next_id_ = 1;
    std::list<Active> running_;
    std::deque<Record> quick_, quick_of_page_, notable_;  // oldest first
};

}  // namespace weir::query

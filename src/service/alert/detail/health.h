// What built-in alerts look at. It is read in the server's own process, so an idle server needs no query worker.
// Followers read it too, so that a new leader already has the recent past.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/disk_trend.h"
#include "alert/detail/limit_trends.h"
#include "base/ids.h"
#include "base/result.h"
#include "catalog/flow_faults.h"
#include "catalog/health.h"
#include "cluster/state.h"
#include "definitions/flow_state.h"
#include "query/flow_shares.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::alert {

// In checks.
inline constexpr std::size_t rate_checks = 6;    // the span over which shares of events are measured
inline constexpr std::size_t trend_checks = 30;  // the span of the disk's trend, and of http2_refusals

inline constexpr std::size_t tally_checks = 90;  // the longest span of a Tally

// A counter of this process at the last checks, for each object.
struct Tally {
    std::deque<std::map<std::string, double>> totals{1};  // newest first; the initial, empty entry counts as zero

    void add(std::map<std::string, double> next);
    double rise(const std::string& object, std::size_t from_checks_ago, std::size_t to_checks_ago = 0) const;
};

// The counts of one check.
struct Counts {
    struct Stream {
        std::string name;
        std::int64_t received = 0, dead_lettered = 0;
        std::int64_t last_event_ms = 0;              // 0: there was none, or senders do not decide it
        std::vector<std::int64_t> end_offsets = {};  // by partition
    };
    struct View {
        std::string name;
        apply::FlowState state;
        std::int64_t seen = 0, late = 0;
        std::int64_t omitted = 0, without_partner = 0;  // the second are among the first
    };
    std::map<std::int64_t, Stream> streams;  // by id
    std::map<std::int64_t, View> views;
};

struct TypeChange {
    std::string stream, field, from, to;
};

// A consumer group on one stream, a sink or a source.
struct Consumer {
    enum class Kind : std::uint8_t { group, sink, source } kind = Kind::group;
    std::string name, relation;
    std::int64_t lag_ms = 0;
    double retain_used = 0;                       // share of RETAIN or MAX, or of the time that the disk can hold
    std::string error = {};                       // why a connector is retrying or stopped
    std::int64_t dead_letters = 0;                // of a sink
    std::int64_t slot_bytes = 0, slot_limit = 0;  // of a PostgreSQL source
    std::string connection = {};
    std::int64_t errors = 0;                      // of a source: the skipped files and records that nobody has accepted
    std::int64_t held_bytes = 0, held_limit = 0;  // of a lossless sink
    bool is_paused = false;
    std::int64_t missed = 0;   // the records that were removed before a group committed them, or a sink wrote them
    std::int64_t skipped = 0;  // see query::GroupPosition
    std::vector<std::string> fills = {};  // of a source: its streams and tables
    std::int64_t held_ms = 0;             // how far a sink's backlog reaches back beyond RETAIN
    bool is_lossless = false;
};

inline constexpr std::int64_t old_transaction_ms = 15 * 60'000;

struct Health {
    std::int64_t now_ms = 0;
    std::string node;
    Reloadable reloadable;
    cluster::ClusterState cluster;
    std::vector<cluster::ClusterState> leaderless;           // other shards, if this is the first one that has a leader
    std::deque<std::pair<std::int64_t, double>> free_bytes;  // with their monotonic ms; oldest first
    std::deque<double> logged_bytes;                         // by this node, at the same times
    std::deque<std::pair<std::int64_t, LogIndex>> unapplied;  // what was committed at these times, and is not visible
    std::int64_t query_lag_ms = 0;
    std::deque<double> http2_refusals{0};  // the count at the start and at each check; oldest first
    Tally elections, overloads, refused_keys, throttled_keys, dropped_syslog, archive_gaps, slowed_requests;
    std::optional<query::FlowShare> heavy_flow;
    std::optional<ShardId> held;  // this shard, while it is on hold
    std::string undelivered;      // why a message of this node has waited for longer than alerts.lag

    // The events of a stream since its last silence.
    struct Activity {
        std::int64_t first_ms = 0, last_ms = 0, longest_gap_ms = 0;
    };
    std::map<std::int64_t, Activity> activity;
    std::deque<Counts> counts;  // oldest first
    LimitTrends limits;
    std::optional<DiskTrend> disk_trend;  // read from its file by the first check
    std::optional<DiskForecast> disk_forecast;
    // The flows whose results have waited for longer than alerts.lag.
    struct Wait {
        catalog::AwaitedPartition awaited;
        std::string flow, text;
        bool is_repeated = false;  // the previous check also found it
    };
    std::map<ObjectId, Wait> waits;
    std::map<std::string, std::string> failed_refreshes;  // why, by view
    std::vector<std::pair<std::string, double>> largest;  // such as "table users", with its bytes; the largest first
    // The removal of deleted, dropped or expired data from this node's files.
    struct Cleanup {
        std::string step;  // "": it has nothing to do
        double waited_ms = 0, needed_bytes = 0;
        bool is_for_deletion = false;
    };
    Cleanup cleanup;

    // Only on the leader.
    std::int64_t log_ahead_ms = 0;  // the append clock minus the wall clock
    std::vector<TypeChange> type_changes;
    std::vector<Consumer> consumers;
    struct Shortened {  // a stream with MIN that has lost events to free disk space
        std::int64_t kept_ms = 0, retain_ms = 0, min_ms = 0;
    };
    std::map<std::string, Shortened> shortened;
    // The disk space that the server and other files use on this node. Measured only while a stream is shortened.
    double server_bytes = 0, others_bytes = 0;
    std::map<std::string, std::string> exposed_streams;  // what a visitor can do through a public key, by stream
    // Why a relation is closed to customers although its definition opens it, by relation.
    std::map<std::string, std::string> closed_relations;
    std::vector<catalog::Fault> incomplete;                        // without the relations that only read one of them
    std::map<std::string, std::string> used_connections;           // with one user each, such as "sink out"
    std::map<std::string, std::int64_t> old_transactions;          // their age, by transactional id
    std::optional<std::map<std::string, std::string>> sql_faults;  // of the last statement::SqlReview

    void add(Counts next);
};

// Returns the part of the health that needs no earlier checks, as a key with `scope` sees it. Any thread.
Health current_health(const Parts& parts, const sql::StreamScope& scope);
void read_node_health(const Parts& parts, Health& health);
// Errors: those of reading view.db and the journals.
Status read_shard_health(const Parts& parts, bool leads, Health& health);

}  // namespace weir::alert

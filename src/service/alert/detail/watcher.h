// The thread that owns the states of alerts: on the leader those of the shard, and on every node its own.
//
// A message of the shard is sent only once the log has it, so a new leader repeats it with the same id and never
// invents a second one. A node's own alerts are about the very things that stop the log. They are sent from memory,
// and written when that is possible, for other nodes to show and for the next start.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/built_in.h"
#include "alert/detail/delivery.h"
#include "alert/detail/health.h"
#include "alert/detail/job.h"
#include "alert/detail/model.h"
#include "alert/detail/transitions.h"
#include "log/entry.h"
#include "os/bell.h"
#include "os/snapshot.h"
#include "statement/stored_sql.h"

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace weir::alert {

class Watcher {
  public:
    using Texts = std::map<std::string, std::string>;

    // Any thread.
    explicit Watcher(const Parts& parts);
    ~Watcher() { stop(); }
    void start();
    void stop();
    void wake() { bell_->ring(); }
    const std::atomic<bool>& is_stopping() const { return is_stopping_; }
    // The encoded states that do not wait for the log, by their names in it.
    std::shared_ptr<const Texts> unlogged() const { return unlogged_.get(); }
    // Null before the first check.
    std::shared_ptr<const DiskForecast> disk_forecast() const { return disk_forecast_.get(); }

  private:
    enum class Write : std::uint8_t { none, under_way, done, failed };
    using Flag = std::shared_ptr<std::atomic<bool>>;

    struct Retry {
        std::int64_t at_us = 0;     // the earliest time of the next attempt
        std::int64_t delay_us = 0;  // 0: the last attempt needs no retry
    };
    struct Tracked {
        const BuiltIn* built_in = nullptr;  // neither this nor a definition: the alert, or its node, is gone
        std::optional<Definition> definition;
        Silences silences;
        State state;
        bool is_dirty = false;                 // the log may have another state
        bool has_fired = false;                // in this process
        bool is_current = true;                // what its last check read
        std::map<std::string, Retry> retries;  // by recipient
        std::int64_t revision = 0;
        std::shared_ptr<std::atomic<Write>> write = std::make_shared<std::atomic<Write>>(Write::none);
        std::int64_t last_took_us = 0;  // of its query
        // Monotonic times.
        std::int64_t write_at_us = 0;
        std::int64_t check_at_us = 0, early_check_at_us = 0;  // the second applies if a view has changed
        std::int64_t resolve_at_us = 0;                       // nothing resolves before it
        Flag has_view_changed = std::make_shared<std::atomic<bool>>(false);

        bool is_of_node() const { return built_in != nullptr && built_in->subject == Subject::own_node; }
        bool is_gone() const { return built_in == nullptr && !definition; }
    };
    struct Check {
        Definition definition;
        std::int64_t began_us = 0;
        std::unique_ptr<Job<QueryOutcome>> job;
    };
    struct Sending {
        std::string state_name, message_id;
        std::vector<std::string> recipients;
        std::unique_ptr<Delivery> delivery = nullptr;
    };
    struct Pause {
        std::int64_t until_us = 0;
        connection::Connection of;  // a change of its settings ends the pause
    };

    void run();
    void step();
    void reconcile();
    void watch_views();
    void take(Tracked& alert, const std::vector<Finding>& findings, std::int64_t for_ms, bool may_resolve = true);
    void check_built_in(Tracked& alert, const Health& health);
    void check_urgent();
    void begin_reading();
    void finish_reading();
    std::string overdue_delivery() const;
    void log_flow_faults();
    void review_stored_sql(bool is_built_in_due);
    void finish_check();
    void begin_check();
    void finish_deliveries();
    void note_delivery(Tracked& alert, const Sending& sending, const DeliveryOutcome& attempt);
    std::optional<std::pair<std::int64_t, Sending>> due_sending(const std::string& name, Tracked& alert);
    void begin_deliveries();
    void follow_log(const std::string& name, Tracked& alert);
    void store(const std::string& name, Tracked& alert);
    void propose(Tracked& alert, const log::Section& section);
    bool has_come(std::int64_t at_us);

    const Parts& parts_;
    const std::shared_ptr<os::Bell> bell_ = std::make_shared<os::Bell>();
    std::atomic<bool> is_stopping_{false};
    os::Snapshot<Texts> unlogged_{std::make_shared<const Texts>()};
    os::Snapshot<DiskForecast> disk_forecast_{nullptr};
    const feed::SubscriberId subscriber_;
    const obs::Counter checks_ok_, checks_failed_, delivered_, failed_, dropped_;

    // Owner: the thread weir-alerts.
    std::int64_t now_us_ = 0, wake_at_us_ = 0, built_in_checked_us_ = 0, urgent_at_us_ = 0;
    Moment moment_;
    Reloadable reloadable_;
    bool leads_ = false;
    std::shared_ptr<const catalog::CatalogSnapshot> catalog_;
    std::map<std::string, Tracked> tracked_;  // by the name of the state
    std::multimap<ObjectId, Flag> watched_;
    std::set<std::string> dropped_silences_;  // of alerts that are gone; proposed under this leadership
    Health health_;                           // belongs to reading_ while that exists
    std::unique_ptr<Job<bool>> reading_;      // true: it has also read the shard's health, as the leader
    std::optional<Texts> sql_faults_;
    std::optional<Check> check_;
    std::unique_ptr<Job<statement::SqlReview>> review_;
    std::optional<std::uint32_t> reviewed_;  // review_checksum() at the last review; empty: a review is due
    std::int64_t review_at_us_ = 0;
    std::map<std::string, Sending> sending_;  // by connection
    std::map<std::string, Pause> paused_;     // by connection, after Retry-After or a refused login
    std::jthread thread_;
};

}  // namespace weir::alert

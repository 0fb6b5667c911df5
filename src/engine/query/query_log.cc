#include "query/query_log.h"

#include "base/check.h"
#include "base/utf8.h"
#include "obs/log.h"

#include <algorithm>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t logged_sql_bytes_max = 500;

bool may_see(const Asker& asker, const Asker& owner) {
    return asker.sees_all || (asker.key == owner.key && !owner.is_gone);
}

const char* state_of(const Status& outcome) {
    if (outcome) return "done";
    if (outcome.error().code == Errc::deadline) return "timed_out";
    return outcome.error().code == Errc::cancelled ? "cancelled" : "failed";
}

}  // namespace

QueryLog::Running::Running(QueryLog& log, Clock& clock, Asker asker, std::string_view sql, std::int64_t arrived_us)
    : log_(log), clock_(clock) {
    Record record{.asker = std::move(asker),
                  .sql = std::string(cut_utf8(sql, text_bytes_max)),
                  .started_at_ms = clock.wall_ms() - (clock.monotonic_us() - arrived_us) / 1000,
                  .started_us = arrived_us};
    const std::lock_guard lock(log_.mutex_);
    record.id = log_.next_id_++;
    active_ = log_.running_.emplace(log_.running_.end());
    active_->record = std::move(record);
}

QueryLog::Running::~Running() {
    CHECK(has_ended_);
}

void QueryLog::Running::note_spilled(std::uint64_t bytes) {
    const std::lock_guard lock(log_.mutex_);
    active_->record.spilled_bytes = static_cast<std::int64_t>(bytes);
}

Status QueryLog::Running::end(Status outcome) {
    CHECK(!has_ended_);
    has_ended_ = true;
    const std::int64_t now_us = clock_.monotonic_us();
    std::unique_lock lock(log_.mutex_);
    if (!outcome && outcome.error().code == Errc::cancelled && is_cancelled())
        outcome = make_error(Errc::cancelled, "the query was cancelled by ", active_->cancelled_by);
    Record record = std::move(active_->record);
    record.ended_us = now_us;
    record.rows = active_->rows.load();
    record.state = state_of(outcome);
    if (!outcome) record.error = cut_utf8(outcome.error().detail, text_bytes_max);
    log_.running_.erase(active_);
    std::deque<Record>& quick = record.sql.starts_with(page_mark) ? log_.quick_of_page_ : log_.quick_;
    std::deque<Record>& kept = outcome && now_us - record.started_us < slow_us ? quick : log_.notable_;
    if (kept.size() == ended_max) kept.pop_front();
    kept.push_back(record);
    lock.unlock();
    if (!outcome && outcome.error().code == Errc::deadline)
        obs::log(obs::Level::warning, "query_timed_out",
                 {{"id", std::to_string(record.id)},
                  {"key", record.asker.key},
                  {"peer", record.asker.client},
                  {"elapsed_ms", std::to_string((now_us - record.started_us) / 1000)},
                  {"rows", std::to_string(record.rows)},
                  {"sql", std::string(cut_utf8(record.sql, logged_sql_bytes_max))}});
    return outcome;
}

TableRows QueryLog::table(const Asker& asker, Clock& clock) const {
    TableRows table{std::string(table_name),
                    typed_columns("id INTEGER, state TEXT, key TEXT, client TEXT, started_at TIMESTAMP, elapsed_ms "
                                  "INTEGER, rows INTEGER, sql TEXT, error TEXT, spilled_bytes INTEGER"),
                    {}};
    const auto add = [&](const Record& record, std::int64_t until_us, std::int64_t rows) {
        if (!may_see(asker, record.asker)) return;
        const auto number = number_or_null;
        const std::int64_t elapsed_ms = std::max<std::int64_t>(until_us - record.started_us, 0) / 1000;
        table.rows.push_back({number(record.id), text_or_null(record.state), text_or_null(record.asker.key),
                              text_or_null(record.asker.client), number(record.started_at_ms), number(elapsed_ms),
                              number(rows), text_or_null(record.sql), text_or_null(record.error),
                              number(record.spilled_bytes)});
    };
    const std::int64_t now_us = clock.monotonic_us();
    const std::lock_guard lock(mutex_);
    for (const Active& active : running_)
        add(active.record, now_us, active.rows.load());
    for (const std::deque<Record>* ended : {&quick_, &quick_of_page_, &notable_})
        for (const Record& record : *ended)
            add(record, record.ended_us, record.rows);
    return table;
}

void QueryLog::disown(std::string_view key) {
    const std::lock_guard lock(mutex_);
    for (Active& active : running_)
        if (active.record.asker.key == key) active.record.asker.is_gone = true;
    for (std::deque<Record>* ended : {&quick_, &quick_of_page_, &notable_})
        for (Record& record : *ended)
            if (record.asker.key == key) record.asker.is_gone = true;
}

Status QueryLog::cancel(std::int64_t id, const Asker& asker) {
    const std::lock_guard lock(mutex_);
    for (Active& active : running_) {
        if (active.record.id != id || !may_see(asker, active.record.asker)) continue;
        active.cancelled_by = asker.key.empty() ? "the client at " + asker.client : "the key " + asker.key;
        active.is_cancelled.store(true);
        return {};
    }
    return make_error(Errc::not_found, "query ", id,
                      " is not running on this node; SHOW QUERIES lists those that you can cancel");
}

}  // namespace weir::query

#include "alert/detail/watcher.h"

#include "base/crc32c.h"
#include "base/text.h"
#include "cluster/shard_calls.h"
#include "definitions/archive_objects.h"
#include "definitions/stored_sql.h"
#include "obs/log.h"
#include "os/thread.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace weir::alert {
namespace {

constexpr std::int64_t step_every_us = 200'000;
constexpr std::int64_t urgent_every_us = 1'000'000;
constexpr std::int64_t review_gap_us = 1'000'000;
constexpr std::int64_t write_retry_us = 1'000'000;
constexpr std::int64_t send_retry_us_min = 250'000, send_retry_us_max = 60'000'000;
// A view that changes all the time is checked no more often than this, and with at most a fifth of the slot's time.
constexpr std::int64_t check_gap_us_min = 250'000, check_gap_factor = 5;
// A source counts as current as soon as it runs again, which is before it has delivered its backlog.
constexpr std::int64_t catch_up_us = 5'000'000;

// Each write has the whole state. So one with many groups waits before the next, and adds some 128 KiB/s to the log.
constexpr std::int64_t unpaced_state_bytes_max = 16 << 10, write_us_a_byte = 8;

// Without texts and the names of groups, which can have values of events.
void log_transitions(const State& state, const std::vector<Transition>& transitions) {
    for (const bool fires : {false, true}) {
        const obs::Level level = fires ? obs::Level::warning : obs::Level::info;
        const char* const event = fires ? "alert_firing" : "alert_resolved";
        std::int64_t groups = 0;
        for (const Transition& change : transitions) {
            if (change.fires != fires) continue;
            if (change.object.empty() || find_built_in(state.alert) != nullptr)
                obs::log(level, event, {{"alert", state.alert}, {"object", change.object}});
            else
                ++groups;
        }
        if (groups > 0) obs::log(level, event, {{"alert", state.alert}, {"groups", std::to_string(groups)}});
    }
}

obs::Counter checks_counter(obs::Metrics& metrics, const char* result) {
    return metrics.counter("weir_alert_checks_total", "Queries of alerts that this node has run.",
                           {{"result", result}});
}

obs::Counter messages_counter(obs::Metrics& metrics, const char* result) {
    return metrics.counter("weir_alert_messages_total",
                           "Messages of alerts that were delivered, failed and will be retried, or were dropped.",
                           {{"result", result}});
}

}  // namespace

Watcher::Watcher(const Parts& parts)
    : parts_(parts),
      subscriber_(parts.feed.new_subscriber()),
      checks_ok_(checks_counter(parts.metrics, "ok")),
      checks_failed_(checks_counter(parts.metrics, "failed")),
      delivered_(messages_counter(parts.metrics, "delivered")),
      failed_(messages_counter(parts.metrics, "failed")),
      dropped_(messages_counter(parts.metrics, "dropped")),
      built_in_checked_us_(parts.statements.clock.monotonic_us()) {}

void Watcher::start() {
    thread_ = os::start_thread("weir-alerts", [this] { run(); });
}

void Watcher::stop() {
    is_stopping_ = true;
    wake();
    if (thread_.joinable()) thread_.join();
}

void Watcher::run() {
    while (!is_stopping_) {
        step();
        bell_->wait_for(std::chrono::microseconds(wake_at_us_ - parts_.statements.clock.monotonic_us()));
    }
    if (!watched_.empty()) parts_.feed.watch(subscriber_, parts_.statements.catalog.home(), {});
    reading_.reset();
    check_.reset();
    review_.reset();
    sending_.clear();
}

// False: the next step is at that time, or earlier.
bool Watcher::has_come(std::int64_t at_us) {
    if (at_us > now_us_) wake_at_us_ = std::min(wake_at_us_, at_us);
    return at_us <= now_us_;
}

void Watcher::step() {
    now_us_ = parts_.statements.clock.monotonic_us();
    wake_at_us_ = now_us_ + step_every_us;
    reloadable_ = parts_.reloadable();
    moment_ = {parts_.statements.clock.wall_ms(), parts_.node, reloadable_.label};
    const bool is_built_in_due = !reading_ && has_come(built_in_checked_us_ + reloadable_.settings.every_ms * 1000);
    const bool is_ready = parts_.own_shard.ready();  // first, so that the snapshot has everything
    const auto before = std::exchange(catalog_, parts_.statements.catalog.snapshot());
    const bool is_held = apply::is_held(*catalog_->objects);  // a restored copy must not alert production's people
    const bool led = std::exchange(leads_, is_ready && !is_held);
    if (catalog_ != before || leads_ != led || is_built_in_due) reconcile();
    for (auto& [name, alert] : tracked_) {
        follow_log(name, alert);
        if (alert.is_gone()) {
            alert.state.query = State::dropped_query;
            take(alert, {}, 0);
            continue;
        }
        alert.state.alert = alert.definition ? alert.definition->said.name : alert.built_in->name;
        alert.state.connection = alert.definition ? alert.definition->said.connection : reloadable_.settings.to;
        alert.state.has_groups = alert.definition && !alert.definition->said.each.empty();
    }
    review_stored_sql(is_built_in_due);
    check_urgent();
    finish_reading();
    if (is_built_in_due) begin_reading();
    finish_check();
    finish_deliveries();
    for (auto& [name, alert] : tracked_)
        store(name, alert);
    std::erase_if(tracked_, [](const auto& item) {
        const Tracked& alert = item.second;
        return alert.is_gone() && alert.state.outbox.empty() && alert.revision == 0 && *alert.write == Write::none;
    });
    if (!is_held) begin_deliveries();
    begin_check();
}

// Makes tracked_ what the catalog and leadership ask for.
void Watcher::reconcile() {
    const apply::ObjectMap& objects = *catalog_->objects;
    std::set<std::string> names, silence_ids;
    const auto track = [&](const std::string& name, const std::string& silence_id) -> Tracked& {
        names.insert(name);
        silence_ids.insert(silence_id);
        tracked_[name].silences = decode_silences(find_object(objects, silence_kind, silence_id).text);
        return tracked_[name];
    };
    if (!leads_) {
        std::erase_if(tracked_, [](const auto& item) { return !item.second.is_of_node(); });
        // What this node knew as the leader would hide the next leader's states in sys.alerts.
        Texts own = *unlogged_.get();
        if (std::erase_if(own, [this](const auto& item) { return !tracked_.contains(item.first); }) > 0)
            unlogged_.set(std::make_shared<const Texts>(std::move(own)));
    }
    for (const BuiltIn& one : built_in_alerts()) {
        if (one.subject == Subject::own_node)
            track(one.name + ('@' + parts_.node), one.name).built_in = &one;
        else if (leads_)
            track(one.name, one.name).built_in = &one;
    }
    for (Definition& definition : leads_ ? definitions_in(objects) : std::vector<Definition>()) {
        Tracked& alert = track(definition.id, definition.silence_id);
        if (alert.definition && alert.definition->revision != definition.revision) alert.check_at_us = 0;
        alert.definition = std::move(definition);
    }
    for (auto& [name, alert] : tracked_)
        if (!names.contains(name)) alert.definition.reset();
    watch_views();
    if (!leads_) return dropped_silences_.clear();

    for (const std::string& name : stored_names(objects, state_kind)) {
        const std::size_t at = name.find('@');
        const bool is_of_member =
            at != std::string::npos &&
            std::ranges::count(parts_.cluster().nodes, name.substr(at + 1), &cluster::NodeState::name) > 0;
        if (!is_of_member) tracked_.try_emplace(name);
    }
    std::set<std::string> orphans;
    for (const std::string& id : stored_names(objects, silence_kind)) {
        if (silence_ids.contains(id)) continue;
        orphans.insert(id);
        if (!dropped_silences_.contains(id))
            parts_.own_shard.propose(
                {log::encode_section(log::ObjectDrop{silence_kind, id}), [](LogIndex, const Status&) {}});
    }
    dropped_silences_ = std::move(orphans);
}

void Watcher::watch_views() {
    std::multimap<ObjectId, Flag> wanted;
    log::Watch watch;
    for (const auto& [name, alert] : tracked_) {
        if (!alert.definition) continue;
        for (const std::string& read : alert.definition->reads) {
            const catalog::ViewPtr view = catalog_->view(read);
            if (view == nullptr) continue;
            wanted.emplace(view->id, alert.has_view_changed);
            watch.views.insert(view->id);
        }
    }
    if (wanted == watched_) return;
    watched_ = wanted;
    // Changes before the first call are not told, so that call counts as one. The bell rings once for each check.
    const auto told = [wanted, bell = bell_, is_first = std::make_shared<bool>(true)](log::Changes&& changes) {
        const bool all = std::exchange(*is_first, false);
        for (const auto& [view, has_changed] : wanted) {
            if (*has_changed || (!all && std::ranges::count(changes.views, view, &log::Changes::Rows::view) == 0))
                continue;
            *has_changed = true;
            bell->ring();
        }
    };
    if (!wanted.empty()) watch.told = told;
    parts_.feed.watch(subscriber_, parts_.statements.catalog.home(), std::move(watch));
}

void Watcher::take(Tracked& alert, const std::vector<Finding>& findings, std::int64_t for_ms, bool may_resolve) {
    const Advanced advanced = advance(alert.state, findings, for_ms, moment_, may_resolve);
    log_transitions(alert.state, advanced.transitions);
    alert.has_fired = alert.has_fired || !advanced.transitions.empty();
    alert.is_dirty = true;
    if (advanced.check_again_ms)
        alert.check_at_us = std::min(alert.check_at_us, now_us_ + (*advanced.check_again_ms - moment_.now_ms) * 1000);
}

void Watcher::check_built_in(Tracked& alert, const Health& health) {
    const Onset onset = alert.built_in->onset;
    Findings findings = alert.built_in->check(health, alert.state);
    if (!findings) return;
    if (alert.is_of_node() && onset != Onset::lasting)  // the other nodes send their own messages
        std::erase_if(*findings, [this](const Finding& one) { return one.object != parts_.node; });
    // Each new leader starts the wait again, so frequent elections would hide their own alert.
    const bool waits = onset != Onset::urgent && alert.state.alert != elections_alert;
    // Readings vary in length. Without half an interval of slack, an alert would often fire one check late.
    const std::int64_t every_ms = reloadable_.settings.every_ms;
    take(alert, *findings, waits ? pending_checks * every_ms - every_ms / 2 : 0);
}

// Asks the shard directly, because the thread that publishes the cluster's state may be blocked on the disk.
void Watcher::check_urgent() {
    if (now_us_ < urgent_at_us_) return;
    urgent_at_us_ = now_us_ + urgent_every_us;
    Health health;
    cluster::NodeState& own = health.cluster.nodes.emplace_back();
    own.name = parts_.node;
    own.role = leads_ ? cluster::NodeRole::leader : cluster::NodeRole::follower;
    own.disk = parts_.own_shard.disk_health();
    for (auto& [name, alert] : tracked_)
        if (alert.built_in != nullptr && alert.built_in->onset == Onset::urgent) check_built_in(alert, health);
}

void Watcher::begin_reading() {
    built_in_checked_us_ = now_us_;
    reading_ = std::make_unique<Job<bool>>("weir-health", *bell_, [this, leads = leads_] {
        read_node_health(parts_, health_);
        if (!parts_.statements.catalog.home().ready()) return false;
        const Status read = read_shard_health(parts_, leads, health_);
        if (!read) obs::log(obs::Level::warning, "built_in_alerts_not_checked", {{"error", read.error().detail}});
        return leads && read.has_value();
    });
}

void Watcher::finish_reading() {
    if (!reading_ || reading_->result() == nullptr) return;
    const bool knows_shard = *reading_->result() && leads_;
    reading_.reset();
    wake_at_us_ = std::min(wake_at_us_, built_in_checked_us_ + reloadable_.settings.every_ms * 1000);
    health_.sql_faults = sql_faults_;
    health_.undelivered = overdue_delivery();
    if (health_.disk_forecast) disk_forecast_.set(std::make_shared<const DiskForecast>(*health_.disk_forecast));
    if (knows_shard) log_flow_faults();
    for (auto& [name, alert] : tracked_)
        if (alert.built_in != nullptr && alert.built_in->onset != Onset::urgent && (knows_shard || alert.is_of_node()))
            check_built_in(alert, health_);
}

// Returns the error of a message that has waited for longer than alerts.lag, or "". It ignores the messages of
// sys.alerts_undelivered, which would otherwise keep that alert firing.
std::string Watcher::overdue_delivery() const {
    for (const auto& [name, alert] : tracked_) {
        const State& state = alert.state;
        if (state.alert == undelivered_alert || state.outbox.empty() || state.delivery_error.empty()) continue;
        if (moment_.now_ms - state.outbox.front().at_ms > reloadable_.settings.lag_ms) return state.delivery_error;
    }
    return {};
}

// Proposes the waits that two checks in a row have found: partitions briefly overtake each other while old events are
// loaded. The next check repeats a lost proposal.
void Watcher::log_flow_faults() {
    std::map<ObjectId, catalog::AwaitedPartition> waits;
    for (const auto& [flow, wait] : health_.waits)
        if (wait.is_repeated) waits.emplace(flow, wait.awaited);
    for (const log::Section& change : catalog::flow_fault_changes(*catalog_, waits))
        parts_.own_shard.propose({log::encode_section(change), [](LogIndex, const Status&) {}});
}

// On the leader, finds broken stored SQL, and binds SQL that was saved before its tables existed or before format 7.
void Watcher::review_stored_sql(bool is_built_in_due) {
    if (!leads_) sql_faults_.reset();
    if (!leads_ || (is_built_in_due && cluster::is_sharded(parts_.statements.shards))) reviewed_.reset();
    if (const statement::SqlReview* found = review_ != nullptr ? review_->result() : nullptr) {
        sql_faults_ = found->faults;
        if (!found->rebindings.empty()) reviewed_.reset();  // a proposal may be lost
        for (const log::ObjectPut& put : found->rebindings)
            if (leads_ && !parts_.statements.catalog.home().disk_full())
                parts_.own_shard.propose({log::encode_section(put), [](LogIndex, const Status&) {}});
        review_at_us_ = now_us_ + review_gap_us;
        review_.reset();
    }
    if (!leads_ || review_ != nullptr || now_us_ < review_at_us_) return;
    review_at_us_ = now_us_ + review_gap_us;
    const std::uint32_t checksum = statement::review_checksum(parts_.statements);
    if (std::exchange(reviewed_, checksum) == checksum) return;
    review_ = std::make_unique<Job<statement::SqlReview>>("weir-bindings", *bell_,
                                                          [this] { return statement::review_sql(parts_.statements); });
}

void Watcher::finish_check() {
    if (!check_ || check_->job->result() == nullptr) return;
    const Check check = std::move(*check_);
    check_.reset();
    const auto& [findings, is_current, warnings] = *check.job->result();
    const auto at = tracked_.find(check.definition.id);
    if (at == tracked_.end() || !at->second.definition) return;
    Tracked& alert = at->second;
    if (alert.definition->revision != check.definition.revision) return;
    // The shorter of two, so that one slow check does not delay the next.
    const std::int64_t took_us = now_us_ - check.began_us;
    const std::int64_t cost_us = std::min(took_us, std::exchange(alert.last_took_us, took_us));
    alert.early_check_at_us = check.began_us + std::max(check_gap_us_min, check_gap_factor * cost_us);
    if (!findings) {
        alert.check_at_us = std::min(alert.check_at_us, alert.early_check_at_us);
        return;
    }
    (!findings->empty() && findings->front().is_failure ? checks_failed_ : checks_ok_).add();
    if (is_current && !alert.is_current) alert.resolve_at_us = now_us_ + catch_up_us;
    alert.is_current = is_current;
    alert.state.warnings = warnings;
    const bool is_catching_up = now_us_ < alert.resolve_at_us;
    if (is_catching_up) alert.check_at_us = std::min(alert.check_at_us, alert.resolve_at_us);
    alert.state.wording = check.definition.wording();
    alert.state.query = crc32c(crc32c(0, check.definition.said.query), join_with(check.definition.said.each, ","));
    take(alert, *findings, check.definition.said.for_ms, is_current && !is_catching_up);
}

// The alert that has been due for longest goes first.
void Watcher::begin_check() {
    if (check_) return;
    Tracked* next = nullptr;
    std::int64_t next_us = 0;
    for (auto& [name, alert] : tracked_) {
        const std::int64_t due_us =
            *alert.has_view_changed ? std::min(alert.check_at_us, alert.early_check_at_us) : alert.check_at_us;
        if (!alert.definition || !has_come(due_us) || (next != nullptr && next_us <= due_us)) continue;
        next = &alert;
        next_us = due_us;
    }
    if (next == nullptr) return;
    *next->has_view_changed = false;
    next->check_at_us = now_us_ + next->definition->said.every_ms * 1000;
    if (const auto stored = apply::StoredSql::find(*catalog_->objects, definition_kind, next->definition->said.name))
        next->definition->binding = stored->binding_of(next->definition->said.query);
    const auto work = [this, definition = *next->definition] { return check_query(parts_, definition, is_stopping_); };
    check_ = Check{*next->definition, now_us_, std::make_unique<Job<QueryOutcome>>("weir-alert-sql", *bell_, work)};
}

void Watcher::finish_deliveries() {
    std::erase_if(sending_, [this](const auto& item) {
        const Delivery& delivery = *item.second.delivery;
        if (delivery.result() == nullptr) return false;
        paused_[item.first] = {now_us_ + delivery.result()->pause_ms * 1000, delivery.to()};
        if (const auto at = tracked_.find(item.second.state_name); at != tracked_.end())
            note_delivery(at->second, item.second, *delivery.result());
        return true;
    });
    std::erase_if(paused_, [this](const auto& item) {
        const connection::Connection* const present = reloadable_.connections->find(item.first);
        return present == nullptr || *present != item.second.of || has_come(item.second.until_us);
    });
}

void Watcher::note_delivery(Tracked& alert, const Sending& sending, const DeliveryOutcome& attempt) {
    State& state = alert.state;
    const Status& outcome = attempt.status;
    for (const std::string& recipient : attempt.reached)
        state.last_sent[recipient] = sending.message_id;
    const auto message = std::ranges::find(state.outbox, sending.message_id, &Message::id);
    const auto place = static_cast<std::size_t>(message - state.outbox.begin());
    const auto is_past = [&](const std::string& recipient) { return next_message_of(state, recipient) > place; };
    const std::vector<std::string> all = recipients_of(reloadable_.connections->find(state.connection));
    // A refused message must not hold up the next one. But a server that takes no recipient at all may only lack the
    // permission to relay, so the message waits for that.
    const bool is_over =
        outcome || attempt.refuses_message || (attempt.refuses_others && std::ranges::any_of(all, is_past));
    for (const std::string& recipient : sending.recipients) {
        Retry& retry = alert.retries[recipient];
        if (is_over) state.last_sent[recipient] = sending.message_id;
        retry.delay_us =
            is_over || is_past(recipient) ? 0 : std::clamp(retry.delay_us * 2, send_retry_us_min, send_retry_us_max);
        retry.at_us = now_us_ + retry.delay_us;
    }
    std::erase_if(alert.retries, [&all](const auto& item) { return std::ranges::count(all, item.first) == 0; });
    if (!outcome) {
        (is_over ? dropped_ : failed_).add();
        if (is_over || state.delivery_error.empty())
            obs::log(obs::Level::warning, "alert_not_delivered",
                     {{"alert", state.alert}, {"connection", state.connection}, {"why", outcome.error().detail}});
        state.delivery_error = outcome.error().detail;
    } else if (message == state.outbox.end() || std::ranges::all_of(all, is_past)) {
        delivered_.add();
        if (std::ranges::none_of(alert.retries, [](const auto& item) { return item.second.delay_us > 0; }))
            state.delivery_error.clear();
    }
    remove_sent_messages(state, all);
    alert.is_dirty = true;
}

// Returns the message that has been due longest, and its due time. It goes to all recipients who need it next.
std::optional<std::pair<std::int64_t, Watcher::Sending>> Watcher::due_sending(const std::string& name, Tracked& alert) {
    State& state = alert.state;
    std::vector<std::string> recipients = recipients_of(reloadable_.connections->find(state.connection));
    if (remove_sent_messages(state, recipients)) alert.is_dirty = true;
    if (state.outbox.empty()) state.delivery_error.clear();  // a reload has removed the recipients who were behind
    std::pair<std::int64_t, std::size_t> first(INT64_MAX, 0);
    for (const std::string& recipient : recipients)
        if (const std::size_t next = next_message_of(state, recipient); next < state.outbox.size())
            first = std::min(first, std::pair(alert.retries[recipient].at_us, next));
    if (!has_come(first.first)) return std::nullopt;
    const std::string& id = state.outbox[first.second].id;
    if (!alert.is_of_node() && find_object(*catalog_->objects, state_kind, name).text.find(id) == std::string::npos)
        return std::nullopt;
    std::erase_if(recipients, [&](const std::string& one) { return next_message_of(state, one) != first.second; });
    return std::pair(first.first, Sending{name, id, std::move(recipients)});
}

// Each connection gets one message at a time, and each recipient gets an alert's messages in order.
void Watcher::begin_deliveries() {
    std::multimap<std::int64_t, Sending> due;
    for (auto& [name, alert] : tracked_) {
        const auto is_own = [own = &name](const auto& item) { return item.second.state_name == *own; };
        if (alert.state.outbox.empty() || std::ranges::any_of(sending_, is_own)) continue;
        if (auto next = due_sending(name, alert)) due.emplace(next->first, std::move(next->second));
    }
    for (auto& [at_us, sending] : due) {
        Tracked& alert = tracked_.at(sending.state_name);
        if (sending_.contains(alert.state.connection) || paused_.contains(alert.state.connection)) continue;
        const auto to = connection::alert_receiver(*reloadable_.connections, alert.state.connection);
        if (!to) {
            note_delivery(alert, sending, {to.error()});
            continue;
        }
        const Message& message = *std::ranges::find(alert.state.outbox, sending.message_id, &Message::id);
        sending.delivery = std::make_unique<Delivery>(to.value(), sending.recipients, message, reloadable_, *bell_);
        sending_[alert.state.connection] = std::move(sending);
    }
}

// Takes over what the log has, if somebody else wrote it: an earlier leader, or this node before its restart.
void Watcher::follow_log(const std::string& name, Tracked& alert) {
    const Write write = *alert.write;
    if (write == Write::under_way) return;
    if (write == Write::done) ++alert.revision;
    if (write == Write::failed) alert.write_at_us = now_us_ + write_retry_us;
    if (write != Write::none) alert.is_dirty = true;
    *alert.write = Write::none;
    // Not catalog_, which may be older than the write that has just ended.
    const Revised logged = find_object(*parts_.statements.catalog.snapshot()->objects, state_kind, name);
    if (logged.revision == alert.revision) return;
    if (alert.is_of_node() && !parts_.statements.catalog.home().ready()) return;  // it is still reading its log
    alert.revision = logged.revision;
    if (!alert.is_of_node() || !alert.has_fired) alert.state = decode_state(logged.text);
    alert.is_dirty = true;
}

void Watcher::store(const std::string& name, Tracked& alert) {
    if (announce(alert.state, alert.silences, moment_)) alert.is_dirty = true;
    if (const std::size_t dropped = trim_outbox(alert.state, moment_.now_ms)) {
        dropped_.add(static_cast<double>(dropped));
        obs::log(obs::Level::warning, "alert_messages_dropped",
                 {{"alert", alert.state.alert}, {"count", std::to_string(dropped)}});
        alert.is_dirty = true;
    }
    if (!alert.is_dirty) return;
    // The short wait of a built-in alert is not worth an entry.
    std::string text = encode_state(alert.state, alert.built_in == nullptr);
    const auto shown = unlogged_.get();
    if (const auto at = shown->find(name); at != shown->end() ? at->second != text : !text.empty()) {
        Texts next = *shown;
        if (!alert.is_of_node())
            next.erase(name);
        else
            next[name] = text;
        unlogged_.set(std::make_shared<const Texts>(std::move(next)));
    }
    if (!parts_.statements.catalog.home().ready()) return;
    if (*alert.write != Write::none || !has_come(alert.write_at_us)) return;
    alert.is_dirty = false;
    const Revised logged = find_object(*parts_.statements.catalog.snapshot()->objects, state_kind, name);
    if (alert.is_gone() && alert.state.outbox.empty()) {
        if (logged.revision > 0) propose(alert, log::ObjectDrop{state_kind, name});
    } else if (text != logged.text) {
        alert.write_at_us = now_us_ + (std::ssize(text) - unpaced_state_bytes_max) * write_us_a_byte;
        propose(alert, log::ObjectPut{state_kind, name, Revised{alert.revision + 1, "", std::move(text)}.body()});
    }
}

void Watcher::propose(Tracked& alert, const log::Section& section) {
    *alert.write = Write::under_way;
    const auto applied = [write = alert.write, bell = bell_](LogIndex, const Status& outcome) {
        *write = outcome ? Write::done : Write::failed;
        bell->ring();
    };
    shard::Handle& shard = alert.is_of_node() ? parts_.statements.catalog.home() : parts_.own_shard;
    if (!shard.propose({log::encode_section(section), applied})) *alert.write = Write::failed;
}

}  // namespace weir::alert

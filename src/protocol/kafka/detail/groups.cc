#include "kafka/detail/groups.h"

#include "definitions/archive_objects.h"
#include "kafka/detail/broker.h"
#include "kafka/detail/consumer_bytes.h"
#include "os/clock.h"
#include "query/groups.h"

#include <map>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int64_t expiry_every_us = 60'000'000;

std::vector<log::GroupPartition> partitions_of(const catalog::CatalogSnapshot& present, std::string_view assignment) {
    std::set<log::GroupPartition> all;
    for (const auto& topic : assigned_partitions(assignment).value_or(std::vector<Topic<std::int32_t>>())) {
        const record::StreamPtr stream = present.stream(topic.name);
        for (const std::int32_t partition : topic.partitions)
            if (stream && partition >= 0 && partition < stream->schema.partitions) all.insert({stream->id, partition});
    }
    return {all.begin(), all.end()};
}

// Apply has the last word, because it knows which time the clock has jumped over.
Result<std::vector<std::string>> read_expired(Tables& tables, std::int64_t now_ms) {
    std::vector<std::string> names;
    const char* sql =
        "SELECT name FROM main._groups g WHERE members = 0 AND coalesce((SELECT max(max(committed_at), g.changed_at) "
        "< ?1 FROM main._group_offsets o WHERE o.name = g.name), changed_at < ?2)";
    TRY(tables.select(sql, [&names](const std::vector<store::Value>& row) { names.emplace_back(row[0].text); },
                      {store::Value::of(now_ms - log::group_kept_ms),
                       store::Value::of(now_ms - log::group_without_offsets_kept_ms)}));
    return names;
}

Result<StoredGroupStates> read_group_states(Tables& tables, Freshness freshness) {
    if (freshness != Freshness::current) return Error{Errc::recovering, "this node is behind"};
    store::Reader& reader = *TRY(tables.snapshot());
    StoredGroupStates stored;
    stored.generations = TRY(query::read_groups(reader, std::nullopt, true));
    stored.epochs = TRY(query::read_consumer_groups(reader));
    return stored;
}

}  // namespace

MemberClaim read_claim(Reader& in, int instance_since) {
    return {std::string(in.string()), in.i32(), std::string(in.string()),
            std::string(in.since(instance_since) ? in.string() : "")};
}

Groups::Groups(Broker& broker, obs::Metrics& metrics)
    : broker_(broker),
      generations_(metrics.counter("weir_group_rebalances_total",
                                   "Generations and epochs of consumer groups that this node has written as their "
                                   "coordinator.")),
      topics_(broker) {}

Code Groups::follow_leadership() {
    const Leadership now = broker_.leadership();
    const bool coordinates = now.is_here && broker_.home().id() == cluster::first_shard;
    const Code code = !coordinates || broker_.is_stopping() ? Code::not_coordinator : Code::none;
    if (coordinator_ && (code != Code::none || now.term != term_)) std::exchange(coordinator_, nullptr)->resign();
    if (code == Code::none && !coordinator_ && !is_loading_) load();
    return code;
}

void Groups::load() {
    is_loading_ = true;
    broker_.catch_up_and_read([this, term = broker_.leadership().term](Tables& tables, Freshness freshness) {
        Result<StoredGroupStates> groups = read_group_states(tables, freshness);
        if (!groups) tables.report(groups.error());
        broker_.post([this, term, stored = std::move(groups)]() mutable { on_loaded(term, std::move(stored)); });
    });
}

void Groups::on_loaded(Term term, Result<StoredGroupStates> stored) {
    is_loading_ = false;
    const Leadership now = broker_.leadership();
    if (stored && now.is_here && now.term == term) {
        term_ = term;
        next_expiry_us_ = 0;
        const Listener& settings = broker_.options.listener;
        ConsumerGroups::Options options{std::bind_front(&Groups::store_epoch, this),
                                        static_cast<std::int32_t>(settings.group_session_timeout_ms),
                                        static_cast<std::int32_t>(settings.group_heartbeat_interval_ms)};
        coordinator_ =
            std::make_shared<Coordinator>(std::move(stored).value(), std::bind_front(&Groups::store, this),
                                          std::move(options), topics_, broker_.parts.clock, os::random_u64());
    }
    const Code failed = now.is_here ? Code::coordinator_load_in_progress : Code::not_coordinator;
    for (const Work& work : std::exchange(waiting_, {}))
        work(coordinator_ ? Code::none : failed, coordinator_.get());
}

void Groups::coordinate(Work work) {
    if (const Code code = follow_leadership(); code != Code::none) return work(code, nullptr);
    if (coordinator_) return work(Code::none, coordinator_.get());
    waiting_.push_back(std::move(work));
}

void Groups::coordinate(const Call& call, std::string_view group, Work work) {
    if (const Code code = call.check_group(group); code != Code::none) return work(code, nullptr);
    coordinate(std::move(work));
}

void Groups::propose(const log::Section& section, Code too_large, std::function<void(Code)> done) {
    // Apply waits for disk space, so the client would wait as well.
    if (broker_.home().disk_full() && !std::holds_alternative<log::GroupDrop>(section))
        return broker_.post([told = std::move(done)] { told(Code::coordinator_not_available); });
    broker_.propose(section, [too_large, told = std::move(done)](LogIndex, const Status& status) {
        const auto is = [&status](Errc code) { return status.error().code == code; };
        told(status                ? Code::none
             : is(Errc::too_large) ? too_large
             : is(Errc::not_found) ? Code::group_id_not_found
             : is(Errc::conflict)  ? Code::non_empty_group
                                   : Code::not_coordinator);
    });
}

void Groups::store(log::GroupGeneration generation, std::function<void(Code)> done) {
    generations_.add();
    generation.term = term_;
    const SurveyPtr& survey = broker_.last_survey();
    const auto present = survey ? survey->names : broker_.parts.catalog.snapshot();
    for (log::GroupMember& member : generation.members)
        if (generation.protocol_type == log::consumer_protocol_type)
            member.partitions = partitions_of(*present, member.assignment);
    propose_members(generation, std::move(done));
}

void Groups::store_epoch(log::GroupEpoch change, bool raises_epoch, std::function<void(Code)> done) {
    change.term = term_;
    propose_members(change, [this, raises_epoch, told = std::move(done)](Code code) {
        if (raises_epoch && code == Code::none) generations_.add();
        told(code);
    });
}

void Groups::propose_members(const log::Section& section, std::function<void(Code)> done) {
    propose(section, Code::group_max_size_reached,
            [asker = std::weak_ptr(coordinator_), told = std::move(done)](Code code) {
                if (!asker.expired()) told(code);
            });
}

void Groups::commit(log::GroupCommit section, std::function<void(Code)> done) {
    section.term = term_;
    propose(section, Code::invalid_commit_offset_size, std::move(done));
}

void Groups::drop(log::GroupDrop section, std::function<void(Code)> done) {
    section.term = term_;
    const std::string forgotten = section.partitions.empty() ? section.group : "";
    propose(section, Code::invalid_request, [this, forgotten, told = std::move(done)](Code code) {
        if (coordinator_ && (code == Code::none || code == Code::group_id_not_found))
            coordinator_->forget_if_empty(forgotten);
        told(code);
    });
}

void Groups::on_tick() {
    if (follow_leadership() != Code::none || !coordinator_) return;
    coordinator_->on_tick();
    if (coordinator_->has_consumer_groups()) topics_.survey_if_due();
    const std::int64_t now_us = broker_.parts.clock.monotonic_us();
    if (now_us < next_expiry_us_) return;
    next_expiry_us_ = now_us + expiry_every_us;
    drop_expired();
    forget_removed();
}

// `weir group rm` changes only the log. Its groups would stay here, and count against the limit of groups.
void Groups::forget_removed() {
    std::map<std::string, std::int32_t> generations;  // of the empty groups
    for (const std::string& name : coordinator_->names())
        if (const auto now = coordinator_->describe(name, false); now && now->state == GroupState::empty)
            generations[name] = now->group.generation;
    if (generations.empty()) return;
    broker_.catch_up_and_read([this, asker = std::weak_ptr(coordinator_), generations](Tables& tables,
                                                                                       Freshness freshness) mutable {
        const auto keep = [&](const std::vector<store::Value>& row) { generations.erase(std::string(row[0].text)); };
        if (freshness != Freshness::current || !tables.select("SELECT name FROM main._groups", keep)) return;
        broker_.post([this, asker, removed = std::move(generations)] {
            if (asker.expired()) return;
            for (const auto& [name, generation] : removed)
                if (const auto now = coordinator_->describe(name, false); now && now->group.generation == generation)
                    coordinator_->forget_if_empty(name);
        });
    });
}

void Groups::drop_expired() {
    if (apply::is_held(*broker_.parts.catalog.snapshot()->objects)) return;
    broker_.read(
        [this, asker = std::weak_ptr(coordinator_), now_ms = broker_.home().append_clock_ms()](Tables& tables) {
            auto expired = read_expired(tables, now_ms);
            if (!expired) return static_cast<void>(tables.report(expired.error()));
            broker_.post([this, asker, names = std::move(expired).value()] {
                if (asker.expired()) return;
                for (const std::string& name : names) {
                    const auto now = coordinator_->describe(name, false);
                    if (!now || now->state == GroupState::empty) drop({name, {}, true}, [](Code) {});
                }
            });
        });
}

}  // namespace weir::kafka

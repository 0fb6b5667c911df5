#include "connect/connectors.h"

#include "base/number_text.h"
#include "catalog/mirrored_topics.h"
#include "connect/detail/circles.h"
#include "connect/detail/dead_letter.h"
#include "connect/detail/recent_tables.h"
#include "connect/detail/restored.h"
#include "connect/detail/runner.h"
#include "connect/detail/statements.h"
#include "definitions/archive_objects.h"
#include "log/entry.h"
#include "os/thread.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::chrono::milliseconds supervise_every{200};
constexpr std::int64_t test_us_max = 45'000'000;
constexpr std::chrono::milliseconds look_at_runners{5};
constexpr std::int64_t runners_end_us_max = 10'000'000;

}  // namespace

class Connectors::Supervisor {
  public:
    Supervisor(Parts all, shard::Handle& own_shard)
        : parts(std::move(all)), shard_(own_shard), thread_(os::start_thread("weir-connectors", [this] { run(); })) {}

    void stop() {
        is_closing = true;
        bell.ring();
        if (thread_.joinable()) thread_.join();
    }

    // Runs one order in a new worker process. Errors: cancelled (at `until_us`), io.
    Result<message::End> ask_worker(const connection::Connection& to, const message::Order& order,
                                    std::int64_t until_us) const {
        const os::Child child = TRY(start_worker(to));
        const Channel channel(child.socket(), [&] { return is_closing || parts.clock.monotonic_us() > until_us; });
        TRY(send_order(channel, to, order));
        return std::get<message::End>(TRY(channel.receive<message::Outcome>()));
    }

    // Waits, for ten seconds at most, until the runners of all definitions that have changed by now have ended.
    void await_outdated_runners() {
        const std::uint64_t round = rounds_;
        const std::int64_t until_us = parts.clock.monotonic_us() + runners_end_us_max;
        os::Bell nobody;
        while (up_to_date_round_ <= round && !is_closing && parts.clock.monotonic_us() < until_us) {
            bell.ring();
            nobody.wait_for(look_at_runners);
        }
    }

    const Parts parts;
    RecentTables recent_tables;
    std::atomic<bool> is_closing{false};
    os::Bell bell;

  private:
    void run() {
        for (; !is_closing; bell.wait_for(supervise_every)) {
            const std::uint64_t round = ++rounds_;
            // ready() comes first, so that the snapshot has everything.
            const bool leads = shard_.ready() && !apply::is_held(*parts.catalog.snapshot()->objects);
            const auto objects = leads ? parts.catalog.snapshot()->objects : nullptr;
            if (objects != objects_) definitions_ = leads ? definitions_in(*objects) : std::vector<Definition>();
            objects_ = objects;
            reconcile();
            if (std::ranges::none_of(runners_, [](const auto& item) { return item.second->is_stopping(); }))
                up_to_date_round_ = round;
            if (leads && *drops_pending_ == 0) drop_orphans();
        }
        for (const auto& [id, runner] : runners_)
            runner->ask_to_stop();
        runners_.clear();
    }

    void reconcile() {
        const auto connections = parts.connections();
        const auto connection_of = [&connections](const Definition& definition) {
            const connection::Connection* const found = connections->find(definition.said.connection);
            return found == nullptr ? std::nullopt : std::optional(*found);
        };
        std::erase_if(runners_, [](const auto& item) { return item.second->has_ended(); });
        std::map<std::string, std::vector<Definition>> wanted;
        for (const Definition& definition : definitions_)
            if (!definition.is_paused || definition.has_slot())
                wanted[definition.has_slot() ? definition.slot : definition.id].push_back(definition);
        for (const auto& [key, runner] : runners_) {
            const auto now = wanted.find(key);
            if (now == wanted.end() || is_outdated(*runner, now->second) ||
                connection_of(now->second[0]) != runner->connection())
                runner->ask_to_stop();
            else
                runner->notice_request(find_state(*objects_, now->second[0].id, request_part).revision);
        }
        for (auto& [key, definitions] : wanted) {
            if (runners_.contains(key)) continue;
            auto connection = connection_of(definitions[0]);
            runners_[key] =
                std::make_unique<Runner>(parts, shard_, is_closing, std::move(definitions), std::move(connection));
        }
    }

    // A new source of a slot waits while a stream's copy runs.
    static bool is_outdated(const Runner& runner, const std::vector<Definition>& now) {
        for (const Definition& running : runner.definitions()) {
            const auto same = std::ranges::find(now, running.id, &Definition::id);
            if (same == now.end() || same->revision != running.revision) return true;
        }
        return now.size() != runner.definitions().size() && !runner.is_copying_stream();
    }

    // What connectors that were dropped have left, and dead letters that were discarded.
    void drop_orphans() {
        std::map<std::string_view, std::int64_t> discarded;  // by id
        for (const auto& [key, runner] : runners_)
            for (const Definition& running : runner->definitions())
                discarded[running.id] = 0;
        for (const Definition& definition : definitions_)
            discarded[definition.id] = definition.discard_until;
        const auto present = parts.catalog.snapshot();
        std::set<std::uint64_t> streams;
        if (!catalog::states_with_prefix(*objects_, TopicCopyEnd::prefix).empty())
            for (const auto& stream : present->streams)
                streams.insert(stream.value->id.packed());
        // Each TopicCopyEnd is logged before state is discarded, because it needs the progress of its source.
        for (const auto& [name, mark] : catalog::states_with_prefix(*objects_, catalog::topic_mark_prefix)) {
            if (discarded.contains(mark->body[1])) continue;
            const std::string topic = name.second.substr(catalog::topic_mark_prefix.size());
            if (const auto end = TopicCopyEnd::of(*present, topic, shard_.committed());
                end && !propose(log::ObjectPut{state_kind, end->name, end->object.body()}))
                return;
        }
        for (const std::string_view kind : {state_kind, dead_letter_kind}) {
            for (const auto& [name, object] : apply::objects_of(*objects_, *apply::find_catalog_kind(kind))) {
                const auto owner = discarded.find(object->body[1]);
                if (owner != discarded.end() && (kind == state_kind || number_of_letter(name) > owner->second))
                    continue;
                if (name.starts_with(TopicCopyEnd::prefix) &&
                    streams.contains(leading_number<std::uint64_t>(name.substr(TopicCopyEnd::prefix.size()))))
                    continue;
                propose(log::ObjectDrop{std::string(kind), std::string(name)});
            }
        }
    }

    template <class Section>
    bool propose(const Section& section) {
        const auto applied = [pending = drops_pending_](LogIndex, const Status&) { --*pending; };
        ++*drops_pending_;
        const bool is_taken = shard_.propose({log::encode_section(section), applied});
        if (!is_taken) --*drops_pending_;
        return is_taken;
    }

    shard::Handle& shard_;
    // How often the thread has begun to look at the definitions, and the last time that it found no outdated runner.
    std::atomic<std::uint64_t> rounds_{0}, up_to_date_round_{0};
    // Owner: the thread weir-connectors.
    std::shared_ptr<const apply::ObjectMap> objects_;  // null: this node does not lead
    std::vector<Definition> definitions_;
    std::map<std::string, std::unique_ptr<Runner>> runners_;  // by id, or by the slot of PostgreSQL sources
    const std::shared_ptr<std::atomic<int>> drops_pending_ = std::make_shared<std::atomic<int>>(0);
    std::jthread thread_;
};

Connectors::Connectors(Parts parts, shard::Handle& own_shard)
    : supervisor_(std::make_unique<Supervisor>(std::move(parts), own_shard)) {
    register_connector_metrics(supervisor_->parts);
}

Connectors::~Connectors() {
    stop();
}

void Connectors::stop() {
    supervisor_->stop();
}

Result<catalog::Changed> Connectors::change(const sql::ChangeConnector& statement, catalog::Catalog* trial) {
    const Parts& parts = supervisor_->parts;
    const auto ask = [&](const std::string& connection, const message::Order& order) -> Result<std::string> {
        const connection::Connection to = TRY(parts.connections()->named(connection));
        const auto end = supervisor_->ask_worker(to, order, parts.clock.monotonic_us() + test_us_max);
        if (!end) return end.error().code == Errc::cancelled ? Error{Errc::io, "no answer within 45 s"} : end.error();
        return end.value().has_failed ? outcome_of(end.value(), to) : end.value().text;
    };
    if (trial != nullptr)
        return change_connector({*trial,
                                 parts.feed,
                                 parts.metrics,
                                 parts.disk,
                                 parts.clock,
                                 parts.connections,
                                 parts.node,
                                 parts.memory,
                                 parts.last_removal,
                                 parts.archive_connection,
                                 true,
                                 {},
                                 &parts.catalog.home()},
                                ask, statement);
    Result<catalog::Changed> changed = change_connector(parts, ask, statement);
    supervisor_->bell.ring();
    // After the answer, the caller may change the target, or send events that the sink must not write yet.
    using enum sql::ChangeConnector::Verb;
    if (changed && (statement.verb == pause || statement.verb == drop)) supervisor_->await_outdated_runners();
    return changed;
}

Status Connectors::detach_all() {
    return detach_connectors(supervisor_->parts);
}

Result<std::string> Connectors::test(const std::string& connection) {
    return test(TRY(supervisor_->parts.connections()->named(connection)));
}

Result<std::string> Connectors::test(const connection::Connection& to) {
    const Parts& parts = supervisor_->parts;
    const auto end = supervisor_->ask_worker(to, message::TestConnection{}, parts.clock.monotonic_us() + test_us_max);
    Result<std::string> outcome = end ? outcome_of(end.value(), to) : end.error();
    if (outcome) return outcome;
    return make_error(Errc::conflict, "connection ", to.name, " does not work: ",
                      outcome.error().code == Errc::cancelled ? "no answer within 45 s" : outcome.error().detail);
}

Result<std::string> Connectors::load_table(const sql::ChangeConnector& sink, std::int64_t written,
                                           std::int64_t deadline_us) {
    TRY(check_not_archive(supervisor_->parts, sink.connection));
    const connection::Connection to = TRY(supervisor_->parts.connections()->named(sink.connection));
    RecentTables::Key key{to, sink.target, written};
    const std::int64_t now_us = supervisor_->parts.clock.monotonic_us();
    if (const auto recent = supervisor_->recent_tables.find(key, now_us)) return recent->text;
    const Result<message::End> end = supervisor_->ask_worker(
        to, message::LoadIcebergTable{sink.target, to.reader_key_id, to.reader_secret}, deadline_us);
    if (end && !end.value().has_failed) {
        supervisor_->recent_tables.add({std::move(key), now_us, end.value().text});
        return end.value().text;
    }
    Error failure = end ? outcome_of(end.value(), to).error() : end.error();
    if (failure.code == Errc::cancelled)
        failure = {Errc::deadline, "connection " + sink.connection + " did not answer in time"};
    return make_error(failure.code, "the table of sink ", sink.name, " cannot be read: ", failure.detail);
}

}  // namespace weir::connect

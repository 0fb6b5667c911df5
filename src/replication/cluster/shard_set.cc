#include "cluster/shard_set.h"

#include "base/limits.h"
#include "base/reason.h"
#include "base/wire.h"
#include "definitions/masked_names.h"
#include "os/thread.h"
#include "record/fingerprint.h"
#include "shard/copy.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <tuple>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::int64_t status_every_us = 200'000;  // often enough for a steady rate of events per second
constexpr std::int64_t status_old_after_us = 1'500'000;
constexpr std::int64_t settle_every_us = 1'000'000;
constexpr std::chrono::milliseconds directory_look_every{250}, home_catch_up_max{3'000};
constexpr std::size_t directory_bytes_max = 64 * limits::mib;

std::string not_reached(ShardId shard, const ShardRecord* record) {
    std::string names;
    for (const Member& node : record == nullptr ? std::vector<Member>() : record->nodes.all())
        names += (names.empty() ? " (" : ", ") + node.name;
    return concat("no node of shard ", shard.value, names, names.empty() ? "" : ")", " can be reached");
}

ShardState absent_shard(const ShardRecord& record) {
    ShardState absent{record.id, Availability::unavailable, not_reached(record.id, &record)};
    absent.cluster.outlook = "Reads and writes of its streams have stopped.";
    for (const Member& node : record.nodes.all()) {
        absent.cluster.nodes.push_back({.name = node.name,
                                        .address = {},
                                        .role = NodeRole::away,
                                        .version = {},
                                        .lag_ms = -1,
                                        .last_contact_ms = -1,
                                        .problem = node.address.text() + ", no answer",
                                        .number = 0,
                                        .shard = record.id});
    }
    return absent;
}

Members roster_members(const Roster& roster) {
    std::vector<std::string> items;
    items.reserve(roster.nodes.size());
    for (const consensus::RosterNode& node : roster.nodes)
        items.push_back(node.name + '@' + node.address);
    Result<Members> nodes = Members::parse(items);
    return nodes ? std::move(nodes).value() : Members();
}

}  // namespace

ShardSet::ShardSet(ShardSetOptions options, Peers& peers, os::Disk& disk, bool is_member)
    : options_(std::move(options)), peers_(peers), disk_(disk), clock_(peers.agreed_clock()) {
    links_->lend(&peers.links());
    if (!is_member || peers.shard() == ShardId()) return;
    is_sharded_ = was_sharded_ = true;
    peers_.agreed_clock().expect_others();
    // Without a copy that can be read, shard 0 sends another.
    if (auto bytes = os::read_file(disk_, options_.cache_path, directory_bytes_max))
        if (auto cached = Directory::decode(bytes.value())) set_directory(std::move(cached).value(), bytes.value());
    is_saved_ = true;
}

void ShardSet::attach(shard::Handle& port, Controller& controller, ClusterIdentity identity) {
    if (own() != ShardId()) is_sharded_ = was_sharded_ = true;
    attached_.set(std::make_shared<Attached>(Attached{&port, &controller, std::move(identity)}));
    handle(ShardCall::directory,
           [this](const std::string&, const std::string& known, const Done& reply) { answer_directory(known, reply); });
    handle(ShardCall::change,
           [this](const std::string&, const std::string& bytes, const Done& reply) { answer_change(bytes, reply); });
    handle(ShardCall::former_masks, [this](const std::string&, const std::string& stream, const Done& reply) {
        reply(apply::former_masks_in(*definitions_.get()->objects, stream));
    });
    handle(ShardCall::copy, [this](const std::string&, const std::string& bytes, const Done& reply) {
        if (!tasks_.post([this, bytes, reply] { answer_copy(bytes, reply); })) reply(stopping());
        refreshes_.interrupt();
    });
    thread_ = os::start_thread("weir-shards", [this] { work(); });
}

void ShardSet::stop() {
    stopping_ = true;
    for (const ShardCall kind : {ShardCall::directory, ShardCall::change, ShardCall::former_masks, ShardCall::copy})
        handle(kind, nullptr);
    tasks_.close();
    refreshes_.close();
    if (thread_.joinable()) thread_.join();
    for (const auto& done : refreshes_.drain())
        done(stopping());
}

std::string ShardSet::home_id() const {
    const auto attached = attached_.get();
    if (attached == nullptr) return {};
    return attached->identity.home_id.empty() ? attached->identity.cluster_id : attached->identity.home_id;
}

// ---- calls

void ShardSet::call(std::string_view node, ShardCall kind, std::string request, std::chrono::milliseconds timeout,
                    Done done) {
    Status sent = make_error(Errc::overloaded, options_.node, " is stopping");
    // The kind goes last, so that a large request is not copied to take it off.
    request += static_cast<char>(kind);
    const auto shared = std::make_shared<Done>(std::move(done));
    if (const auto links = links_->borrow()) {
        sent = (*links)->call(node, link_message(LinkKind::shard_call, std::move(request)),
                              std::max<std::int64_t>(timeout.count(), 1),
                              [shared](Result<std::string> answer) { (*shared)(std::move(answer)); });
    }
    if (sent) return;
    (*shared)(sent.error().code == Errc::not_found ? Error{Errc::not_leader, sent.error().detail} : sent.error());
}

void ShardSet::handle(ShardCall kind, Handler handler) {
    Lent<Handler>& slot = handlers_.at(static_cast<std::size_t>(kind));
    if (handler)
        slot.lend(std::move(handler));
    else
        slot.revoke();
}

void ShardSet::on_call(IncomingCall incoming) {
    std::string request = std::exchange(incoming.request.bytes, {});
    const std::size_t kind = request.empty() ? 0 : static_cast<std::uint8_t>(request.back());
    // A receipt lists every rejected event. In its place, `overloaded` would say that the others were not stored.
    const bool must_arrive = kind == static_cast<std::size_t>(ShardCall::events);
    const Done reply = [lent = links_, incoming, must_arrive](Result<std::string> answer) {
        if (const auto links = lent->borrow()) (*links)->answer(incoming, std::move(answer), must_arrive);
    };
    const auto handler = kind < handlers_.size() ? handlers_[kind].borrow() : nullptr;
    if (handler == nullptr) return reply(make_error(Errc::not_leader, options_.node, " is not serving"));
    request.pop_back();
    (*handler)(incoming.link.peer, std::move(request), reply);
}

// As the route /v1/backup does it for this node's own shard.
void ShardSet::answer_copy(const std::string& bytes, const Done& reply) {
    shard::Handle& port = *attached_.get()->port;
    Result<shard::CopyRequest> request = shard::CopyRequest::decode(bytes);
    if (!request) return reply(request.error());
    if (!port.ready()) return reply(port.not_ready());
    if (request.value().kind == shard::CopyRequest::Kind::open) {
        const Result<bool> has_all = port.catch_up(home_catch_up_max);
        if (has_all && !has_all.value()) return reply(Error{Errc::building, "this node is catching up"});
        if (!has_all) request.value().kind = shard::CopyRequest::Kind::open_with_log;
    }
    port.ask_for_copy(request.value().encode(), reply);
}

// ---- statuses

void ShardSet::on_status(const Link& link, std::string_view bytes) {
    const auto before = heard_.get();
    Result<ShardStatus> status = ShardStatus::decode(bytes);
    if (!status && !before->contains(link.peer)) return;
    auto next = std::make_shared<HeardByNode>(*before);
    next->erase(link.peer);
    const bool is_news =
        status && status.value().state.id == ShardId() && status.value().directory_print != directory_print_;
    if (status) (*next)[link.peer] = std::make_shared<Heard>(Heard{std::move(status).value(), clock_.monotonic_us()});
    if (const auto now = next->find(link.peer); now != next->end() && before->contains(link.peer)) {
        const ShardStatus& told = now->second->status;
        // All nodes of a shard apply the same events, so only one of them counts.
        if (told.state.id != own() && best_of(*next, told.state.id) == &*now)
            count_events(before->at(link.peer)->status, told);
    }
    heard_.set(std::move(next));
    if (is_news) refreshes_.interrupt();
}

// A node's counts begin at its own start, so only their growth means the same everywhere.
void ShardSet::count_events(const ShardStatus& before, const ShardStatus& now) {
    auto sums = std::make_shared<shard::EventCounts>(others_events());
    for (std::size_t i = 0; i < sums->size(); ++i)
        (*sums)[i] += now.events[i] - std::min(before.events[i], now.events[i]);
    others_events_.set(std::move(sums));
}

void ShardSet::on_tick(const Roster& roster) {
    const auto attached = attached_.get();
    if (!was_sharded_ || attached == nullptr) return;
    if (Members nodes = roster_members(roster); nodes.size() > 0 && nodes != *roster_nodes_.get())
        roster_nodes_.set(std::make_shared<Members>(std::move(nodes)));
    ShardStatus status{attached->identity.cluster_id,
                       home_id(),
                       directory_print_,
                       records(),
                       own_state(),
                       attached->identity.hash_seed,
                       options_.applied_events()};
    const std::vector<Link> listeners = peers_.outsiders();
    std::string matters = concat(status.state.cluster.leader, ' ', enum_name(status.state.state), directory_print_);
    for (const Link& link : listeners)
        matters += concat(' ', link.session);
    const std::int64_t now_us = clock_.monotonic_us();
    if (matters == told_ && now_us < tell_at_us_) return;
    told_ = std::move(matters);
    tell_at_us_ = now_us + status_every_us;
    const std::string bytes = status.encode();
    for (const Link& link : listeners)
        (void)peers_.links().send(link, link_message(LinkKind::shard_status, bytes));
}

ShardRecord ShardSet::own_record(const ShardRecords& known) const {
    const ShardRecord* present = find_shard(known, own());
    const auto attached = attached_.get();
    ShardRecord record = present != nullptr ? *present : ShardRecord{own(), ShardRecord::Phase::ready};
    if (present == nullptr && attached != nullptr) record.cluster_id = attached->identity.cluster_id;
    if (const auto nodes = roster_nodes_.get(); nodes->size() > 0) record.nodes = *nodes;
    return record;
}

// Shard 0 reads them from its catalog, because the directory is built a moment later.
ShardRecords ShardSet::records() const {
    ShardRecords known = own() == ShardId() ? shards_in(*definitions_.get()->objects) : directory()->shards;
    put_shard(known, own_record(known));
    if (known.front().id != ShardId()) put_shard(known, {ShardId(), ShardRecord::Phase::ready});
    return known;
}

ShardState ShardSet::own_state() const {
    ShardState mine{own(), Availability::ready};
    const auto attached = attached_.get();
    if (attached == nullptr) return mine;
    mine.cluster = *attached->controller->state();
    mine.count(*definitions_.get());
    if (const std::uint32_t count = contested_; count > 0) {
        mine.problem = concat("another shard has ", count, " of its names too, since a restore: see ",
                              "name_has_two_owners in the log of ", options_.node);
    }
    const Status writes = attached->controller->write_health()->may_write;
    if (!writes || mine.cluster.leader.empty()) {
        mine.state = Availability::unavailable;
        mine.problem = writes ? "its nodes are electing a leader" : writes.error().detail;
    }
    return mine;
}

const ShardSet::HeardByNode::value_type* ShardSet::best_of(const HeardByNode& heard, ShardId shard) const {
    const auto known = directory();
    const ShardRecord* record = find_shard(known->shards, shard);
    const std::int64_t now_us = clock_.monotonic_us();
    const auto rank = [now_us](const HeardByNode::value_type& one) {
        const ShardState& told = one.second->status.state;
        return std::tuple(now_us - one.second->at_us < status_old_after_us, told.state == Availability::ready,
                          told.cluster.leader == one.first);
    };
    const HeardByNode::value_type* best = nullptr;
    for (const auto& one : heard) {
        const ShardStatus& status = one.second->status;
        const bool is_replaced = shard != ShardId() && record != nullptr && record->cluster_id != status.cluster_id;
        if (status.state.id == shard && !is_replaced && (best == nullptr || rank(one) > rank(*best))) best = &one;
    }
    return best;
}

Result<std::string> ShardSet::node_of(ShardId shard) const {
    const auto heard = heard_.get();
    if (const auto* best = best_of(*heard, shard)) return best->first;
    const ShardRecords known = records();
    return with_reason(Reason::shard_unavailable, {Errc::not_leader, not_reached(shard, find_shard(known, shard))},
                       std::to_string(shard.value));
}

std::shared_ptr<const std::vector<ShardState>> ShardSet::states() const {
    auto all = std::make_shared<std::vector<ShardState>>();
    const auto heard = heard_.get();
    for (const ShardRecord& record : records()) {
        if (record.phase == ShardRecord::Phase::removed && record.id != own()) continue;
        const auto* best = best_of(*heard, record.id);
        all->push_back(record.id == own() ? own_state()
                       : best != nullptr  ? best->second->status.state
                                          : absent_shard(record));
        // A shard that is being restored has names, and counts as missing until it is ready.
        if (record.phase != ShardRecord::Phase::forming) continue;
        all->back().state = record.revision == 1 ? Availability::forming : Availability::unavailable;
        if (all->back().problem.empty()) all->back().problem = "its nodes are joining";
    }
    return all;
}

Result<ShardId> ShardSet::place(std::string_view name, const Wish& wish) const {
    std::vector<ShardId> usable;
    if (options_.spreads) {
        const auto all = states();
        for (const ShardState& one : *all)
            if (one.state == Availability::ready) usable.push_back(one.id);
    }
    return directory()->place(name, wish, options_.spreads, usable);
}

ShardSet::Layout ShardSet::layout() const {
    Layout told;
    std::map<ShardId, std::tuple<std::uint64_t, bool, bool>> ranks;
    const auto heard = heard_.get();
    for (const auto& one : *heard) {
        const ShardStatus& status = one.second->status;
        told.home_id = status.home_id;
        told.hash_seed = status.hash_seed;
        for (const ShardRecord& record : status.shards) {
            // A shard's own nodes know of a `weir node add` first.
            const std::tuple rank(record.revision, record.id == status.state.id,
                                  record.nodes.find(options_.node) != nullptr);
            if (ranks.contains(record.id) && rank <= ranks[record.id]) continue;
            ranks[record.id] = rank;
            put_shard(told.shards, record);
        }
    }
    return told;
}

Members ShardSet::own_nodes() const {
    const auto known = directory();
    if (const ShardRecord* record = find_shard(known->shards, own())) return record->nodes;
    const Layout told = layout();
    const ShardRecord* record = find_shard(told.shards, own());
    return record == nullptr ? Members() : record->nodes;
}

std::vector<Member> ShardSet::all_nodes() const {
    std::vector<Member> nodes;
    const auto known = directory();
    for (const ShardRecord& record : known->shards.empty() ? layout().shards : known->shards) {
        if (record.phase == ShardRecord::Phase::removed) continue;
        nodes.insert(nodes.end(), record.nodes.all().begin(), record.nodes.all().end());
    }
    return nodes;
}

// ---- the directory

void ShardSet::on_definitions(std::shared_ptr<const apply::Definitions> definitions) {
    const ShardRecords others = shards_in(*definitions->objects);
    definitions_.set(std::move(definitions));
    if (others.empty()) return;
    was_sharded_ = true;
    is_sharded_ = std::ranges::any_of(others, [](const ShardRecord& record) {
        return record.id != ShardId() && record.phase != ShardRecord::Phase::removed;
    });
    if (is_sharded_) peers_.agreed_clock().expect_others();
    refreshes_.interrupt();
}

void ShardSet::refresh(std::function<void(Status)> done) {
    if (attached_.get() == nullptr) return done(make_error(Errc::not_leader, options_.node, " is not serving"));
    if (!refreshes_.post(std::function(done))) done(stopping());
}

void ShardSet::work() {
    while (!stopping_) {
        refreshes_.wait_for(was_sharded_ ? directory_look_every : std::chrono::hours(1));
        const std::vector<std::function<void(Status)>> waiting = refreshes_.drain();
        const Status updated = update_directory(!waiting.empty());
        for (const auto& done : waiting)
            done(updated);
        for (const auto& task : tasks_.drain())
            task();
        if (own() == ShardId()) continue;
        // After a failure, such as a full disk, the older copy stays, and the next round tries again.
        if (!is_saved_) is_saved_ = os::replace_file(disk_, options_.cache_path, encoded_).has_value();
        if (updated) stop_if_removed();
        const auto attached = attached_.get();
        const bool leads = attached->controller->leader_name() == options_.node && attached->port->ready();
        if (!leads) contested_ = 0;
        if (!leads || !updated || directory()->shards.empty() || stopping_) continue;
        report_nodes();
        if (clock_.monotonic_us() < settle_at_us_) continue;
        settle_claims();
        settle_at_us_ = clock_.monotonic_us() + settle_every_us;
    }
}

Status ShardSet::update_directory(bool must_be_current) {
    Status updated;
    if (own() == ShardId()) {
        shard::Handle& port = *attached_.get()->port;
        if (must_be_current) {
            const Result<bool> has_all = port.ready() ? port.catch_up(home_catch_up_max) : port.not_ready();
            if (!has_all || !has_all.value())
                updated = Error{Errc::not_leader, has_all ? options_.node + " is behind" : has_all.error().detail};
        }
        if (was_sharded_ || must_be_current) build_directory();
    } else {
        const auto heard = heard_.get();
        const auto* home = best_of(*heard, ShardId());
        if (!must_be_current && home == nullptr) return Error{Errc::not_leader, {}};
        if (must_be_current || home->second->status.directory_print != directory_print_) updated = pull_directory();
        if (must_be_current && !updated) borrow_names();
    }
    if (updated) return {};
    return make_error(Errc::not_leader, "shard 0, which keeps the names, is not available: ", updated.error().detail);
}

void ShardSet::build_directory() {
    const auto definitions = definitions_.get();
    ShardRecords known = shards_in(*definitions->objects);
    put_shard(known, own_record(known));
    if (definitions == built_from_ && known == directory()->shards) return;
    built_from_ = definitions;
    std::vector<apply::Claim> claims = apply::names_in(*definitions, ShardId());
    std::ranges::move(apply::claims_in(*definitions->objects), std::back_inserter(claims));
    set_directory(Directory::of(std::move(known), std::move(claims)));
}

// Request: the fingerprint of the caller's directory, u64. Answer: nothing if that is current, else the directory. A
// node of another shard than 0 answers with its own names.
void ShardSet::answer_directory(const std::string& known, const Done& reply) {
    if (own() != ShardId())
        return reply(Directory::of(directory()->shards, apply::names_in(*definitions_.get(), own())).encode());
    refresh([this, print = WireReader(known).u64(), reply](const Status& updated) {
        if (!updated) return reply(make_error(Errc::not_leader, options_.node, " has no leader, or is behind"));
        reply(print == directory_print_ ? std::string() : encoded_);
    });
}

Status ShardSet::pull_directory() {
    const le64 print(directory_print_);
    std::string bytes = TRY(ask(ShardId(), ShardCall::directory, std::string(bytes_of(print)), directory_call_max));
    if (bytes.empty()) return {};
    Directory pulled = TRY(Directory::decode(bytes));
    set_directory(std::move(pulled), std::move(bytes));
    return {};
}

// A stream that was created just before shard 0 went down must still be found.
void ShardSet::borrow_names() {
    const auto known = directory();
    const auto heard = heard_.get();
    std::set<ShardId> asked{ShardId(), own()};
    ShardRecords shards = known->shards;
    std::vector<apply::Claim> claims;
    for (const auto& one : *heard) {
        const ShardId shard = one.second->status.state.id;
        if (!asked.insert(shard).second) continue;
        const Result<std::string> bytes = ask(shard, ShardCall::directory, {}, directory_call_max);
        const Result<Directory> theirs = bytes ? Directory::decode(bytes.value()) : bytes.error();
        if (!theirs) continue;
        for (const ShardRecord& record : theirs.value().shards)
            if (const auto* ours = find_shard(shards, record.id); ours == nullptr || ours->revision < record.revision)
                put_shard(shards, record);
        std::ranges::move(theirs.value().claims(), std::back_inserter(claims));
    }
    std::ranges::move(known->claims(), std::back_inserter(claims));
    set_directory(Directory::of(std::move(shards), std::move(claims)));
}

void ShardSet::set_directory(Directory next, std::string encoded) {
    if (encoded.empty()) encoded = next.encode();
    if (encoded == encoded_) return;
    encoded_ = std::move(encoded);
    is_saved_ = false;
    directory_.set(std::make_shared<Directory>(std::move(next)));
    directory_print_ = record::fingerprint({}, encoded_).hi;
}

void ShardSet::stop_if_removed() const {
    const auto known = directory();
    const ShardRecord* record = find_shard(known->shards, own());
    if (record == nullptr) return;
    const bool is_removed = record->phase == ShardRecord::Phase::removed;
    if (!is_removed && record->cluster_id == attached_.get()->identity.cluster_id) return;
    options_.removed(
        concat("shard ", own().value, " has been ",
               is_removed ? "removed by `weir shard rm`" : "restored from a backup on other data directories",
               ". To use ", options_.node, " again, move its data directory away and start it with an empty one"));
}

}  // namespace weir::cluster

#include "cluster/peers.h"

#include "base/wire.h"
#include "os/address.h"
#include "record/compress.h"

#include <algorithm>
#include <cstdlib>
#include <future>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::int64_t reachable_within_ms = 1'000;
constexpr std::size_t envelope_bytes = 2 * sizeof(le64);
constexpr std::int64_t same_time_within_ms = 1'000;  // a reading of another clock is late by the network's delay
constexpr std::size_t compress_bytes_min = 4 * limits::kib;
// A leader that moves large entries can be too busy to send anything for a while. Its followers then wait longer,
// unless the connection closes, as it does when the process dies.
constexpr std::size_t busy_bytes_min = limits::mib;
constexpr std::int64_t busy_for_us = 10'000'000, busy_patience_ms = 2'000;

}  // namespace

void AgreedClock::agree(std::vector<std::int64_t> ahead_ms) {
    if (ahead_ms.size() < 2) return;  // the last agreement is the best that there is
    std::ranges::sort(ahead_ms);
    const std::int64_t own_epoch_ms = own_.wall_ms() - own_.elapsed_us() / 1000;
    const std::int64_t low = ahead_ms[(ahead_ms.size() - 1) / 2], high = ahead_ms[ahead_ms.size() / 2];
    const auto distance = [&](std::int64_t ms) { return epoch_ms_ ? std::abs(own_epoch_ms + ms - *epoch_ms_) : 0; };
    const std::int64_t agreed = distance(high) < distance(low) ? high : low;
    if (ahead_ms.size() > 2 || high - low < same_time_within_ms) epoch_ms_ = own_epoch_ms + agreed;
    ahead_ms_ = std::abs(agreed) < same_time_within_ms ? 0 : agreed;
    has_agreed_ = true;
}

Result<std::unique_ptr<Peers>> Peers::open(LinksOptions options, Listener listener, Events events, Clock& clock) {
    auto peers = std::unique_ptr<Peers>(new Peers(std::move(events), clock));
    Peers* raw = peers.get();
    raw->self_ = options.hello.node;
    raw->set_shard(options.hello.shard, !options.hello.cluster_id.empty());
    std::vector<std::string> listed;
    for (const cluster::Member& member : options.hello.members.all())
        listed.push_back(member.name);
    raw->set_voters(std::move(listed));
    LinkEvents link_events{
        .connected =
            [raw](const Link& link, const Hello& hello) {
                raw->on_hello(link, hello);
                raw->events_.changed();
            },
        .changed = [raw](const Link& link, const Hello& hello) { raw->on_hello(link, hello); },
        .disconnected = [raw](const Link& link, const std::string&) { raw->on_disconnected(link); },
        .received = [raw](const Link& link, Message message) { raw->on_message(link, std::move(message)); },
        .called = raw->events_.called};
    peers->owned_links_ = TRY(Links::open(std::move(options), std::move(listener), std::move(link_events), clock));
    peers->links_ = peers->owned_links_.get();
    return peers;
}

void Peers::change(const std::string& name, const std::function<void(Peer&)>& how) {
    auto next = std::make_shared<ByName>(*peers_.get());
    how((*next)[name]);
    peers_.set(std::move(next));
}

void Peers::on_hello(const Link& link, const Hello& hello) {
    const std::optional<os::HostPort> address = hello.address();
    change(link.peer, [&](Peer& peer) {
        if (peer.directory_id != hello.directory_id) peer.had = {};
        peer.link = link;
        peer.directory_id = hello.directory_id;
        peer.is_local = address && os::is_loopback(address->host);
        peer.member_of = hello.cluster_id.empty() ? std::nullopt : std::optional(hello.shard);
    });
}

void Peers::on_disconnected(const Link& link) {
    change(link.peer, [&](Peer& peer) {
        if (peer.link != link) return;
        peer.link = {};
        peer.has_reported = false;
    });
    if (events_.shard_status) events_.shard_status(link, {});
    events_.changed();
}

void Peers::set_shard(ShardId id, bool is_member) {
    shard_ = id.value;
    is_member_ = is_member;
}

void Peers::set_voters(std::vector<std::string> names) {
    voters_.set(std::make_shared<const std::vector<std::string>>(std::move(names)));
}

void Peers::agree_on_time() {
    const auto voters = voters_.get();
    std::vector<std::int64_t> ahead_ms;
    if (std::ranges::count(*voters, self_) > 0) ahead_ms.push_back(0);
    for (const PeerStatus& peer : links_->status()) {
        const bool helps = voters->size() == 1 && peer.hello != nullptr && peer.hello->is_member_of_other(shard());
        if (peer.is_connected && (helps || std::ranges::count(*voters, peer.name) > 0))
            ahead_ms.push_back(peer.clock_ahead_ms);
    }
    agreed_clock_.agree(std::move(ahead_ms));
}

void Peers::on_message(const Link& link, Message message) {
    const auto kind = static_cast<LinkKind>(message.kind);
    if (kind == LinkKind::behind) return events_.behind(LogIndex(WireReader(message.bytes).u64()));
    if (kind == LinkKind::raft || kind == LinkKind::raft_lz4) return on_raft(link, std::move(message));
    if (kind == LinkKind::shard_status && events_.shard_status) {
        agree_on_time();
        return events_.shard_status(link, message.bytes);
    }
    if (kind != LinkKind::report) return;
    if (auto report = Report::decode(message.bytes)) on_report(link, std::move(report).value());
}

void Peers::on_report(const Link& link, Report report) {
    bool is_news = false;
    change(link.peer, [&](Peer& peer) {
        is_news = !peer.has_reported || peer.report.phase != report.phase;
        if (report.phase == Report::Phase::serving) {
            const std::uint32_t log = current_log(report.members.logs);
            if (std::exchange(peer.log, log) != log) peer.had = {};
            peer.had = std::max(peer.had, report.committed);
        }
        peer.has_other_history =
            events_.history && report.shard == shard() && report.history.differs_from(events_.history());
        peer.has_reported = true;
        peer.report = std::move(report);
    });
    agree_on_time();  // before the first vote, which needs a report
    if (is_news) events_.changed();
}

void Peers::on_raft(const Link& link, Message message) {
    const auto peers = peers_.get();
    const Peer& sender = peers->at(link.peer);
    if (message.bytes.size() < envelope_bytes || !sender.takes_part() || sender.report.shard != shard()) return;
    WireReader envelope(std::string_view(message.bytes).substr(message.bytes.size() - envelope_bytes));
    const consensus::NodeId from = envelope.u64(), to = envelope.u64();
    message.bytes.resize(message.bytes.size() - envelope_bytes);
    if (static_cast<LinkKind>(message.kind) == LinkKind::raft_lz4) {
        Result<std::string> plain = record::inflate(record::Codec::lz4, message.bytes, link_bytes_max);
        if (!plain) return;
        message.bytes = std::move(plain).value();
    }
    if (message.bytes.size() >= busy_bytes_min) busy_until_us_ = agreed_clock_.monotonic_us() + busy_for_us;
    if (const auto names = names_.get(); !names->contains(from)) {
        auto next = std::make_shared<Names>(*names);
        std::erase_if(*next, [&](const auto& known) { return known.second == link.peer; });
        next->emplace(from, link.peer);
        names_.set(std::move(next));
    }
    events_.raft(from, to, std::move(message.bytes));
}

std::vector<SeenNode> Peers::seen() const {
    const auto peers = peers_.get();
    std::vector<SeenNode> all;
    for (const PeerStatus& status : links_->status()) {
        SeenNode node{status.name};
        const auto peer = peers->find(status.name);
        if (peer != peers->end()) node.report = peer->second.report;
        if (status.hello != nullptr && status.hello->is_member_of_other(shard())) continue;
        if (node.report.phase == Report::Phase::serving && node.report.shard != shard()) {
            if (peer->second.has_reported) continue;  // its report has overtaken its hello
            node.report = {};
        }
        if (peer != peers->end() && peer->second.has_lost_entries()) node.lost_up_to = peer->second.had;
        node.has_other_history = peer != peers->end() && peer->second.has_reported && peer->second.has_other_history;
        node.clock_offset_ms = status.is_connected ? status.clock_ahead_ms + agreed_clock_.own_offset_ms() : 0;
        node.is_reachable = status.is_connected && peer != peers->end() && peer->second.has_reported &&
                            status.last_contact_ms < reachable_within_ms;
        node.why_away = status.last_error.empty() ? status.address + ", no answer" : status.last_error;
        node.last_contact_ms = status.last_contact_ms;
        if (status.hello != nullptr) {
            node.directory_id = status.hello->directory_id;
            node.address = status.hello->address();
            node.is_new = status.hello->cluster_id.empty() && status.hello->is_empty;
        }
        all.push_back(std::move(node));
    }
    return all;
}

std::vector<Link> Peers::outsiders() const {
    std::vector<Link> links;
    const auto peers = peers_.get();
    for (const auto& [name, peer] : *peers)
        if (peer.link.session != 0 && peer.member_of != shard()) links.push_back(peer.link);
    return links;
}

std::string Peers::name_of(consensus::NodeId id) const {
    const auto names = names_.get();
    const auto at = names->find(id);
    return at == names->end() ? std::string() : at->second;
}

const Peers::Peer* Peers::peer_of(const ByName& peers, const Member& member) const {
    const auto peer = peers.find(member.address.empty() ? name_of(member.id) : member_name(member.address));
    return peer != peers.end() && peer->second.takes_part() ? &peer->second : nullptr;
}

bool Peers::is_congested(const Member& to) const {
    constexpr std::size_t congested_bytes = 64 * limits::kib;
    const auto peers = peers_.get();
    const Peer* peer = peer_of(*peers, to);
    return peer != nullptr && links_->queued_bytes(peer->link.peer) >= congested_bytes;
}

std::uint64_t Peers::silent_ms(const Member& of, bool as_leader) {
    const auto peers = peers_.get();
    const Peer* peer = peer_of(*peers, of);
    if (peer == nullptr || !peer->report.trouble.empty() || (as_leader && !peer->report.leads)) return UINT64_MAX;
    const std::int64_t silent = links_->silent_ms(peer->link.peer);
    if (silent < 0) return UINT64_MAX;
    const std::int64_t patience_ms = agreed_clock_.monotonic_us() < busy_until_us_ ? busy_patience_ms : 0;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(silent - patience_ms, 0));
}

void Peers::send_raft(consensus::NodeId from, const Member& to, std::string&& bytes) {
    const auto peers = peers_.get();
    const Peer* peer = peer_of(*peers, to);
    if (peer == nullptr) return;
    LinkKind kind = LinkKind::raft;
    if (compresses_ && !peer->is_local && bytes.size() >= compress_bytes_min) {
        if (const record::Fingerprint print = record::fingerprint({}, bytes); print != compressed_.of) {
            compressed_ = {print, {}};
            const bool helps = record::deflate(record::Codec::lz4, bytes, compressed_.bytes) &&
                               compressed_.bytes.size() < bytes.size() / 8 * 7;
            if (!helps) compressed_.bytes.clear();
            compressed_.bytes.shrink_to_fit();
        }
        if (!compressed_.bytes.empty()) {
            bytes = std::string(compressed_.bytes);
            kind = LinkKind::raft_lz4;
        }
    }
    WireWriter out(bytes);
    out.u64(from);
    out.u64(to.id);
    const std::size_t size = bytes.size();
    if (links_->send(peer->link, link_message(kind, std::move(bytes)))) sent_bytes_ += size;
}

void Peers::tell_behind(std::string_view name, LogIndex index) {
    const auto peers = peers_.get();
    if (const auto peer = peers->find(name); peer != peers->end())
        (void)links_->send(peer->second.link, link_message(LinkKind::behind, std::string(bytes_of(le64(index.value)))));
}

void Peers::send_report(const Report& report) {
    const std::string bytes = report.encode();
    const auto peers = peers_.get();
    for (const auto& [name, peer] : *peers) {
        const bool is_in_other_shard = is_member_ && peer.member_of.value_or(shard()) != shard();
        if (peer.link.session != 0 && !is_in_other_shard)
            (void)links_->send(peer.link, link_message(LinkKind::report, bytes));
    }
}

Result<std::string> Peers::ask(std::string_view peer, Message request, std::chrono::milliseconds timeout) {
    const auto answered = std::make_shared<std::promise<Result<std::string>>>();
    TRY(links_->call(peer, std::move(request), std::max<std::int64_t>(timeout.count(), 1),
                     [answered](Result<std::string> answer) { answered->set_value(std::move(answer)); }));
    return answered->get_future().get();
}

}  // namespace weir::cluster

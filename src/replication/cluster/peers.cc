#include "cluster/peers.h"

#include "base/wire.h"

#include <algorithm>
#include <cstdlib>
#include <future>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::int64_t reachable_within_ms = 1'000;  // ten reports
constexpr std::size_t envelope_bytes = 2 * sizeof(le64);

}  // namespace

void AgreedClock::agree(const std::vector<PeerStatus>& peers) {
    std::vector<std::int64_t> ahead{0};
    for (const PeerStatus& peer : peers)
        if (peer.is_connected) ahead.push_back(peer.clock_ahead_ms);
    if (ahead.size() == 1) return;  // the last agreement is the best that there is
    std::ranges::sort(ahead);
    const std::int64_t own_epoch_ms = own_.wall_ms() - own_.elapsed_us() / 1000;
    if (ahead.size() > 2) epoch_ms_ = own_epoch_ms + ahead[1];
    const auto distance = [&](std::int64_t ms) { return epoch_ms_ ? std::abs(own_epoch_ms + ms - *epoch_ms_) : 0; };
    ahead_ms_ = std::ranges::min(ahead, {}, distance);
}

Peers::Peers(Events events, Clock& clock)
    : events_(std::move(events)),
      agreed_clock_(clock),
      peers_(std::make_shared<ByName>()),
      names_(std::make_shared<std::map<consensus::NodeId, std::string>>()) {}

Result<std::unique_ptr<Peers>> Peers::open(LinksOptions options, Listener listener, Events events, Clock& clock) {
    auto peers = std::unique_ptr<Peers>(new Peers(std::move(events), clock));
    Peers* raw = peers.get();
    LinkEvents link_events{
        .connected =
            [raw](const Link& link, const Hello&) {
                raw->agreed_clock_.agree(raw->links_->status());  // before the first vote
                raw->change(link.peer, [&](Peer& peer) { peer.link = link; });
                raw->events_.changed();
            },
        .changed = [](const Link&, const Hello&) {},
        .disconnected =
            [raw](const Link& link, const std::string&) {
                raw->change(link.peer, [&](Peer& peer) {
                    if (peer.link == link) peer = {{}, false, std::move(peer.report)};
                });
                raw->events_.changed();
            },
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

void Peers::on_message(const Link& link, Message message) {
    const auto kind = static_cast<LinkKind>(message.kind);
    if (kind == LinkKind::behind) return events_.behind(LogIndex(WireReader(message.bytes).u64()));
    if (kind == LinkKind::report) {
        auto report = Report::decode(message.bytes);
        if (!report) return;
        bool is_news = false;
        change(link.peer, [&](Peer& peer) {
            is_news = !peer.has_reported || peer.report.phase != report.value().phase;
            peer = {link, true, std::move(report).value()};
        });
        agreed_clock_.agree(links_->status());
        if (is_news) events_.changed();
        return;
    }
    if (kind != LinkKind::raft || message.bytes.size() < envelope_bytes) return;
    WireReader envelope(std::string_view(message.bytes).substr(message.bytes.size() - envelope_bytes));
    const consensus::NodeId from = envelope.u64(), to = envelope.u64();
    message.bytes.resize(message.bytes.size() - envelope_bytes);
    if (const auto names = names_.get(); !names->contains(from)) {
        auto next = std::make_shared<std::map<consensus::NodeId, std::string>>(*names);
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
        node.is_reachable = status.is_connected && peer != peers->end() && peer->second.has_reported &&
                            status.last_contact_ms < reachable_within_ms;
        node.why_away = status.last_error.empty() ? status.address + ", no answer" : status.last_error;
        node.last_contact_ms = status.last_contact_ms;
        if (status.hello != nullptr) {
            node.directory_id = status.hello->directory_id;
            node.is_new = status.hello->cluster_id.empty() && status.hello->is_empty;
        }
        all.push_back(std::move(node));
    }
    return all;
}

std::string Peers::name_of(consensus::NodeId id) const {
    const auto names = names_.get();
    const auto at = names->find(id);
    return at == names->end() ? std::string() : at->second;
}

Link Peers::link_to(const Member& member) const {
    const auto peers = peers_.get();
    const auto peer = peers->find(member.address.empty() ? name_of(member.id) : member_name(member.address));
    if (peer == peers->end() || !peer->second.has_reported) return {};
    return peer->second.report.phase == Report::Phase::serving ? peer->second.link : Link();
}

bool Peers::reaches(const Member& to) const {
    return link_to(to).session != 0;
}

void Peers::send_raft(consensus::NodeId from, const Member& to, std::string&& bytes) {
    WireWriter out(bytes);
    out.u64(from);
    out.u64(to.id);
    if (const Link link = link_to(to); link.session != 0)
        (void)links_->send(link, link_message(LinkKind::raft, std::move(bytes)));
}

void Peers::tell_behind(const Member& to, LogIndex log_start) {
    if (const Link link = link_to(to); link.session != 0)
        (void)links_->send(link, link_message(LinkKind::behind, std::string(bytes_of(le64(log_start.value)))));
}

void Peers::send_report(const Report& report) {
    const std::string bytes = report.encode();
    const auto peers = peers_.get();
    for (const auto& [name, peer] : *peers)
        if (peer.link.session != 0) (void)links_->send(peer.link, link_message(LinkKind::report, bytes));
}

Result<std::string> Peers::ask(std::string_view peer, Message request, std::chrono::milliseconds timeout) {
    const auto answered = std::make_shared<std::promise<Result<std::string>>>();
    TRY(links_->call(peer, std::move(request), std::max<std::int64_t>(timeout.count(), 1),
                     [answered](Result<std::string> answer) { answered->set_value(std::move(answer)); }));
    return answered->get_future().get();
}

}  // namespace weir::cluster

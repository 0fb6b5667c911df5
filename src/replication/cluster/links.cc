#include "cluster/links.h"

#include "base/check.h"
#include "base/utf8.h"
#include "cluster/detail/link_loop.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <netinet/in.h>
#include <sys/socket.h>
#include <utility>

namespace weir::cluster {
namespace {

// Counted for each frame, so that the queues also limit the number of frames.
constexpr std::size_t frame_overhead_bytes = 512;
constexpr int backlog = 64;

std::size_t weight_of(const Frame& frame) {
    return frame.bytes.size() + frame_overhead_bytes;
}

Error cannot_listen(const std::string& address, int number) {
    std::string why = concat("cannot listen for other nodes on ", address, ": ", std::strerror(number));
    if (number == EADDRINUSE) why += "; another process has the port: choose another with --peer";
    if (number == EADDRNOTAVAIL) {
        why += "; this machine does not have the address: choose one with --peer, such as 0.0.0.0 and the port";
    }
    return Error{Errc::io, why, number};
}

}  // namespace

Result<Listener> Listener::open(const std::string& host_port) {
    const os::HostPort wanted = TRY(os::parse_host_port(host_port));
    const std::vector<os::SocketAddress> found = TRY(os::look_up(wanted));
    const os::SocketAddress& address = found.front();
    const int socket = ::socket(address.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (socket < 0) return cannot_listen(host_port, errno);
    Listener listener(socket);
    const int on = 1;
    os::SocketAddress bound{.size = sizeof(sockaddr_storage)};
    if (::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        ::bind(socket, address.get(), address.size) != 0 || ::listen(socket, backlog) != 0 ||
        ::getsockname(socket, reinterpret_cast<sockaddr*>(&bound.bytes), &bound.size) != 0)
        return cannot_listen(host_port, errno);
    listener.address_ = bound.host_port().text();
    return listener;
}

Links::Links(std::unique_ptr<LinkLoop> loop) : loop_(std::move(loop)) {}
Links::~Links() = default;

Result<std::unique_ptr<Links>> Links::open(LinksOptions options, Listener listener, LinkEvents events, Clock& clock) {
    const Members& members = options.hello.members;
    if (!options.hello.address())
        return make_error(Errc::invalid_argument, "this node is called ", options.hello.node,
                          ", and the list of the cluster has no such node: ", members.text());
    bool is_reachable = !os::is_loopback(TRY(os::parse_host_port(listener.address())).host);
    for (const Member& member : members.all())
        is_reachable = is_reachable || !os::is_loopback(member.address.host);
    if (is_reachable && options.secret.empty())
        return Error{Errc::invalid_argument,
                     "other machines can reach this node's peer address, so all nodes need a common secret: set "
                     "cluster.secret_file"};
    return std::unique_ptr<Links>(
        new Links(std::make_unique<LinkLoop>(std::move(options), listener.release(), std::move(events), clock)));
}

void Links::start() {
    loop_->start();
}

bool Links::send(const Link& link, Message message) {
    CHECK(message.bytes.size() <= link_bytes_max);
    Outlet* outlet = loop_->outlet(link.peer);
    if (outlet == nullptr || link.session == 0 || outlet->session != link.session) return false;
    Frame frame{FrameType::message, message.kind, message.shard, 0, std::move(message.bytes)};
    const std::size_t weight = weight_of(frame);
    if (!outlet->messages.post({link.session, std::move(frame), weight}, weight)) return false;
    loop_->wake();
    return true;
}

std::size_t Links::queued_bytes(std::string_view peer) const {
    const Outlet* outlet = loop_->outlet(peer);
    return outlet == nullptr ? 0 : outlet->messages.bytes();
}

Status Links::call(std::string_view peer, Message request, std::int64_t timeout_ms, AnswerCallback done) {
    Outlet* outlet = loop_->outlet(peer);
    if (outlet == nullptr) return make_error(Errc::not_found, "no other node is called ", peer);
    if (request.bytes.size() > link_bytes_max)
        return make_error(Errc::too_large, "a request to ", peer, " of ", request.bytes.size(), " bytes; at most ",
                          link_bytes_max, " fit");
    Frame frame{FrameType::call, request.kind, request.shard, loop_->next_call(), std::move(request.bytes)};
    const std::size_t weight = weight_of(frame);
    if (!outlet->calls.post({std::move(frame), weight, loop_->now_us() + timeout_ms * 1000, std::move(done)}, weight))
        return make_error(Errc::overloaded, "too many requests wait for an answer from ", peer);
    loop_->wake();
    return {};
}

void Links::answer(const IncomingCall& call, Result<std::string> result, bool must_arrive) {
    Outlet* outlet = loop_->outlet(call.link.peer);
    if (outlet == nullptr || outlet->session != call.link.session) return;
    const auto failure = [&call](const Error& error) { return failure_frame(error, call.request.shard, call.number); };
    Outlet::MessagePost post;
    post.session = call.link.session;
    if (!result) {
        post.frame = failure(result.error());
    } else if (result.value().size() > link_bytes_max) {
        post.frame = failure(make_error(Errc::too_large, "an answer of ", result.value().size(), " bytes"));
    } else {
        post.frame = {FrameType::answer, 0, call.request.shard, call.number, std::move(result).value()};
    }
    // A short answer must arrive, so it is queued even if the queue is full. call_bytes_max limits how many there can
    // be.
    const std::size_t weight = post.weight = weight_of(post.frame);
    if (!outlet->answers.post(std::move(post), weight)) {
        post.weight = 0;  // NOLINT(bugprone-use-after-move): a queue that refuses a value leaves it untouched
        if (post.frame.bytes.size() > short_frame_bytes_max && !must_arrive)
            post.frame = failure({Errc::overloaded, "too many answers wait for the link"});
        outlet->answers.post(std::move(post));
    }
    loop_->wake();
}

void Links::set_hello(Hello hello) {
    loop_->set_hello(std::move(hello));
    loop_->wake();
}

void Links::set_peers(std::vector<Member> peers) {
    loop_->set_peers(std::move(peers));
    loop_->wake();
}

std::int64_t Links::silent_ms(std::string_view peer) const {
    const Outlet* outlet = loop_->outlet(peer);
    if (outlet == nullptr || outlet->session == 0) return -1;
    return std::max<std::int64_t>((loop_->now_us() - outlet->heard_us) / 1000, 0);
}

std::vector<PeerStatus> Links::status() const {
    std::vector<PeerStatus> all;
    for (const std::unique_ptr<Outlet>& outlet : loop_->outlets()) {
        PeerStatus& status = all.emplace_back(*outlet->status.get());
        const std::int64_t heard_us = outlet->heard_us;
        if (heard_us >= 0) status.last_contact_ms = std::max<std::int64_t>((loop_->now_us() - heard_us) / 1000, 0);
        status.clock_ahead_ms = outlet->clock_ahead_ms;
    }
    return all;
}

}  // namespace weir::cluster

#include "tcp/detail/loop.h"

#include "auth/activity.h"
#include "net/proxy_header.h"
#include "obs/log.h"
#include "record/time.h"

#include <algorithm>
#include <utility>

namespace weir::tcp {
namespace {

constexpr std::size_t udp_backlog_bytes_max = 4 * limits::mib;
constexpr std::int64_t warn_every_us = 10'000'000;

// In the order of Refusal.
constexpr std::array<const char*, 5> refusal_names{"address", "connections", "tls", "protocol", "memory"};

// Whether nothing was stored, and the same batch can succeed later without anybody changing the configuration.
bool is_temporary(Errc code) {
    switch (code) {
        case Errc::overloaded:
        case Errc::disk_full:
        case Errc::not_leader:
        case Errc::recovering:
        case Errc::building:
        case Errc::deadline:
        case Errc::cancelled:
        case Errc::shutting_down:
            return true;
        case Errc::invalid_argument:
        case Errc::not_found:
        case Errc::already_exists:
        case Errc::conflict:
        case Errc::too_large:
        case Errc::timed_out:
        case Errc::unauthorised:
        case Errc::forbidden:
        case Errc::unsupported:
        case Errc::corrupt:
        case Errc::io:
            return false;
    }
    return false;
}

}  // namespace

Loop::Loop(Options options, const intake::Parts& parts, intake::Ledger& ledger)
    : options_(std::move(options)),
      parts_(parts),
      budget_(options_.memory, ledger, parts.catalog, parts.clock),
      intake_({.undeclared_streams = options_.undeclared_streams}, parts, budget_),
      connections_(parts.metrics.gauge("weir_tcp_connections", "Open connections to TCP listeners.")) {
    for (std::size_t i = 0; i < refused_.size(); ++i)
        refused_[i] = parts.metrics.counter("weir_tcp_refused_total",
                                            "Connections and datagrams that TCP listeners refused, by reason.",
                                            {{"reason", refusal_names.at(i)}});
}

Status Loop::listen() {
    net_ = TRY(
        net::Loop::open({options_.connections_max, std::exchange(options_.certificate, nullptr)}, *this, parts_.clock));
    net_->watch(intake_.descriptor(), [this] { on_receipts(); });
    for (Listener& listener : options_.listeners)
        TRY(open_port(listener));
    return {};
}

Status Loop::open_port(Listener& listener) {
    net::Bound bound = TRY(prefixed(net::bind_port(listener.address, listener.takes_udp()), "tcp.listeners: "));
    listener.address = bound.address;
    net_->serve(std::move(bound), {listener.uses_tls, listener.proxy_protocol});
    Port& port = ports_.emplace_back();
    port.listener = &listener;
    port.datagrams.id = ports_.size();
    port.datagrams.port = &port;
    port.datagrams.memory = budget_.lease(intake::Account::bodies);
    if (const auth::RateLimit limit{listener.events_per_second, listener.bytes_per_second};
        limit != auth::RateLimit()) {
        port.meter = &options_.activity->meter("tcp:" + listener.address.text());
        port.meter->set_limit(limit);
    }
    const obs::Labels labels{{"listener", listener.address.text()}};
    port.received =
        parts_.metrics.counter("weir_tcp_lines_total", "Lines and syslog messages that reached their stream.", labels);
    port.dropped = parts_.metrics.counter("weir_tcp_dropped_total",
                                          "Syslog messages that were received but could not be stored.", labels);
    port.retries = parts_.metrics.counter("weir_tcp_retries_total",
                                          "Batches that could not be stored and are tried again.", labels);
    port.resets = parts_.metrics.counter("weir_tcp_resets_total",
                                         "Connections that a sender of lines reset, which can lose lines.", labels);
    return {};
}

void Loop::run() {
    net_->run();
    for (Port& port : ports_)
        give_up(port.datagrams);
}

void Loop::on_datagram(std::size_t port_index, std::string_view bytes, const os::SocketAddress& from) {
    Port& port = ports_[port_index];
    std::string address = source_text(from);
    if (!port.listener->allows(from)) return refuse(port, Refusal::address, address + " is not in `from`");
    // Some proxies put the header into a client's first datagram only.
    if (net::begins_proxy_header(bytes)) {
        const Result<net::ProxyHeader> header = net::parse_proxy_header(bytes);
        if (!port.listener->proxy_protocol)
            return refuse(port, Refusal::protocol, address + ": " + net::unexpected_proxy_header);
        if (!header || header.value().size == 0)
            return refuse(port, Refusal::protocol, address + ": a datagram has a damaged PROXY protocol header");
        address = source_text(header.value().client.value_or(from));
        bytes.remove_prefix(header.value().size);
    }
    if (is_over_limit(port)) {
        port.dropped.add();
        port.meter->count_throttled();
        return warn(port, "tcp_dropped", "UDP messages arrive faster than the listener's rate limit");
    }
    charge(port, "\n", bytes.size());
    Source& source = port.datagrams;
    if (source.backlog.size() >= (account(source, 0) ? udp_backlog_bytes_max : net::read_bytes_max)) {
        port.dropped.add();
        return warn(port, "tcp_dropped", "UDP messages arrive faster than they can be stored");
    }
    append_syslog_event(bytes, {address, record::format_rfc3339(parts_.clock.wall_ms()), port.listener->encoding},
                        false, source.backlog.lines());
}

std::size_t Loop::next_read_bytes() const {
    return held_bytes_ > share_bytes ? small_bytes : net::read_bytes_max;
}

void Loop::on_tick() {
    intake_.expire();
    for (auto& [id, sender] : senders_) {
        check_deadline(sender);
        advance(sender);
    }
}

std::optional<std::uint64_t> Loop::before_sleep() {
    for (Port& port : ports_)
        store(port.datagrams);
    return intake_.before_sleep() ? std::optional(intake::poll_ms) : std::nullopt;
}

void Loop::on_drain() {
    is_draining_ = true;
    for (auto& [id, sender] : senders_)
        drain(sender);
}

bool Loop::is_idle() const {
    return std::ranges::all_of(ports_, [](const Port& port) { return port.datagrams.backlog.size() == 0; });
}

void Loop::store(Source& source) {
    if (!source.backlog.is_due(parts_.clock.monotonic_us())) return;
    intake::Plan plan;
    plan.stream = source.port->listener->stream;
    plan.content_type = "application/x-ndjson";
    plan.shape = record::BodyShape::ndjson;
    plan.may_pass = true;
    plan.encoding_example = R"(encoding = "windows-1252" in tcp.listeners)";
    if (&source != &source.port->datagrams) plan.hold_ms = replica::long_hold_ms;
    source.ticket =
        intake_.submit(source.id, std::move(plan), source.backlog.take_batch(), budget_.lease(intake::Account::bodies));
}

void Loop::on_receipts() {
    intake_.collect(receipts_);
    for (const intake::Receipt& receipt : receipts_) {
        if (receipt.owner <= ports_.size()) {
            Source& source = ports_[receipt.owner - 1].datagrams;
            (void)settle(source, receipt.outcome.status);  // syslog has no errors to tell
            account(source, 0);
        } else if (const auto found = senders_.find(receipt.owner);
                   found != senders_.end() && found->second.state != SenderState::closing) {
            Sender& sender = found->second;
            if (const Status settled = settle(sender, receipt.outcome.status); !settled) fail(sender, settled.error());
            if (!receipt.outcome.status) leave_to_port(sender);
            advance(sender);
        }
    }
    receipts_.clear();
}

Status Loop::settle(Source& source, const Status& outcome) {
    Port& port = *source.port;
    if (outcome) {
        port.received.add(static_cast<double>(source.backlog.pop()));
        return {};
    }
    const Error& error = outcome.error();
    if (error.code == Errc::too_large && source.backlog.split()) return {};
    warn(port, "tcp_not_stored", error.detail);
    // A `lines` client still has its lines. A syslog sender does not, so those are kept until they can be stored, even
    // if that repeats some whose outcome is unknown.
    if (port.listener->format == Format::lines && !is_temporary(error.code)) return error;
    if (error.code == Errc::too_large) {
        port.dropped.add(static_cast<double>(source.backlog.pop()));
        return {};
    }
    port.retries.add();
    source.backlog.retry_later(parts_.clock.monotonic_us());
    return {};
}

bool Loop::account(Source& source, std::size_t other_bytes) {
    const std::size_t bytes = source.backlog.memory_bytes() + other_bytes;
    held_bytes_ = held_bytes_ - source.memory.bytes() + bytes;
    return budget_.hold_body(source.memory, bytes) && held_bytes_ <= share_bytes;
}

void Loop::charge(Port& port, std::string_view lines, std::size_t received_bytes) {
    if (port.meter == nullptr) return;
    port.meter->charge(static_cast<std::uint64_t>(std::ranges::count(lines, '\n')), received_bytes,
                       parts_.clock.monotonic_us());
}

// What has arrived when the server stops is stored whatever the limit says.
bool Loop::is_over_limit(const Port& port) const {
    return port.meter != nullptr && !is_draining_ && port.meter->wait_us(parts_.clock.monotonic_us()) > 0;
}

// `logger` connects once for each message. While its stream is stuck, those connections would use up the limit, which
// all listeners share. Requires that no batch of the sender is in the intake.
void Loop::leave_to_port(Sender& sender) {
    Source& heir = sender.port->datagrams;
    if (sender.state != SenderState::storing || sender.port->listener->format != Format::syslog ||
        heir.backlog.size() + sender.backlog.size() > udp_backlog_bytes_max)
        return;
    heir.backlog.lines() += sender.backlog.lines();
    sender.backlog.clear();
    account(heir, 0);
}

void Loop::give_up(Source& source) {
    intake_.cancel(source.ticket);
    const std::size_t lines = source.backlog.clear();
    held_bytes_ -= source.memory.bytes();
    source.memory.resize(0);
    if (lines == 0 || source.port->listener->format != Format::syslog) return;
    source.port->dropped.add(static_cast<double>(lines));
    obs::log(obs::Level::warning, "tcp_dropped",
             {{"listener", source.port->listener->address.text()},
              {"messages", std::to_string(lines)},
              {"why", "the server stopped before they were stored"}});
}

void Loop::warn(Port& port, std::string_view event, const std::string& why) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (now_us < port.next_warning_us) return;
    port.next_warning_us = now_us + warn_every_us;
    obs::log(obs::Level::warning, event, {{"listener", port.listener->address.text()}, {"why", why}});
}

void Loop::refuse(Port& port, Refusal reason, const std::string& why) {
    refused_[static_cast<std::size_t>(reason)].add();
    warn(port, "tcp_refused", why);
}

}  // namespace weir::tcp

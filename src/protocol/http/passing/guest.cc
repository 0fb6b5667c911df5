// The node that serves a request for another node's client (passing.h).
#include "auth/activity.h"
#include "base/wire.h"
#include "http/detail/loop.h"
#include "statement/other_shards.h"

#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::http {
namespace {

constexpr std::int64_t guest_beat_us = 5'000'000;      // a call is answered by then, even without output
constexpr std::int64_t guest_silent_us = 150'000'000;  // longer than a client of the other node may stall
// The links may replace a larger answer by `overloaded`, which to `open` would mean that nothing was done.
constexpr std::size_t first_reply_bytes_max = 60 * limits::kib;

Error guest_refused() {
    return {Errc::shutting_down, "the node is stopping; nothing was done"};
}

// Of a frame that the live thread has made: whether nothing follows it for its subscription.
bool ends_subscription(std::string_view frame) {
    constexpr std::size_t front_bytes = 32;  // a frame's head and the name of the message
    const std::string_view front = frame.substr(0, front_bytes);
    return front.find(R"({"op":"end")") != front.npos || front.find(R"({"op":"error")") != front.npos;
}

}  // namespace

net::Sent Guest::send(std::string&& bytes) {
    const http::Connection* c = guests.parts_.loop.find(connection);
    if (c == nullptr) return net::Sent::ended;
    const bool is_frame = c->state == ConnectionState::upgraded, is_last = is_frame && ends_subscription(bytes);
    // The client's own node is not stopping, so it must hear neither that nor a closing frame.
    if (is_frame && (guests.parts_.loop.is_draining() || (bytes[0] & 0x0F) != static_cast<int>(WsOpcode::text)))
        return net::Sent::ended;
    status = c->status;
    uncredited += static_cast<std::int64_t>(bytes.size());
    if (output.empty())
        output = std::move(bytes);
    else
        output += bytes;
    memory.resize(output.size());
    guests.ready_guests_.push_back(key);
    if (is_last) end = PassEnd::done;
    return is_last ? net::Sent::ended : net::Sent::all;
}

void Guest::close_with(net::Farewell /*farewell*/) {
    if (std::exchange(is_closed, true)) return;
    if (end == PassEnd::more) end = PassEnd::cut;
    guests.ready_guests_.push_back(key);
    guests.closed_.push_back(connection);
}

void Guest::move_to(std::int32_t shard) {
    moved_to = shard;
    end = PassEnd::moved;
    Loop& loop = guests.parts_.loop;
    loop.close(*loop.find(connection));
}

void Guests::invite() {
    if (parts_.options.shards == nullptr) return;
    parts_.options.shards->handle(
        cluster::ShardCall::request,
        [mailbox = parts_.mailbox](const std::string& node, std::string call, cluster::Shards::Done reply) {
            mailbox->post(GuestCalled{node, std::move(call), std::move(reply)});
        });
}

// Without an answer, the other node could not tell whether its request was done.
void Guests::dismiss() {
    if (parts_.options.shards == nullptr) return;
    parts_.options.shards->handle(cluster::ShardCall::request, nullptr);
    std::vector<Mail> late;
    parts_.mailbox->drain(late);
    for (Mail& mail : late)
        if (auto* called = std::get_if<GuestCalled>(&mail)) on(std::move(*called));
    advance();
}

void Guests::on(GuestCalled&& mail) {
    WireReader in(mail.call);
    const auto step = static_cast<PassStep>(in.u8());
    const GuestId id{std::move(mail.node), in.u64()};
    if (step == PassStep::open) {
        if (const Status opened = admit(id, in, mail.reply); !opened) mail.reply(opened.error());
        return;
    }
    const auto found = guests_.find(id);
    if (found == guests_.end()) return mail.reply(Error{Errc::timed_out, "the node has given the request up"});
    Guest& guest = found->second;
    if (step == PassStep::next) {
        guest.reply = std::move(mail.reply);
        guest.called_us = parts_.clock.monotonic_us();
        return ready_guests_.push_back(id);
    }
    Connection* c = parts_.loop.find(guest.connection);
    if (step == PassStep::close) drop(id);
    if (step == PassStep::hang_up && c != nullptr && c->flow) c->flow->hung_up.store(true);
    if (step == PassStep::credit && c != nullptr && c->state == ConnectionState::upgraded)
        live_.text(c->id, c->flow, concat(R"({"op":"credit","id":)", guest.subscription, ",\"n\":", in.i64(), '}'));
    mail.reply(std::string());
}

Status Guests::admit(const GuestId& id, WireReader& in, const cluster::Shards::Done& reply) {
    if (parts_.loop.is_draining()) return guest_refused();
    const bool is_placed = in.u8() != 0;
    const std::string_view name = in.bytes();
    auth::Caller caller = TRY(statement::read_caller(in));
    const std::string_view cors = in.bytes(), message = in.bytes(), request = in.take(in.left());
    if (!in.ok()) return statement::malformed_call();
    std::shared_ptr<const auth::Grant> grant;
    if (!message.empty() && !request.starts_with("POST ") && !request.starts_with("GET /v1/ws "))
        grant = std::make_shared<const auth::Grant>(TRY(auth::Grant::decode(message)));
    drop(id);  // of an attempt whose call was lost
    Guest& guest = guests_.try_emplace(id, *this, id).first->second;
    Connection* added = parts_.loop.add_guest(guest);
    if (added == nullptr) {
        guests_.erase(id);
        return Error{Errc::overloaded, "the node has too many connections; nothing was done"};
    }
    Connection& c = *added;
    guest.name = name;
    guest.request_fields = message;
    guest.memory = parts_.budget.lease(intake::Account::unsent);
    guest.reply = reply;
    guest.called_us = parts_.clock.monotonic_us();
    c.caller = std::move(caller);
    c.grant = std::move(grant);
    c.cors = cors;
    if (!is_placed && !name.empty() && !statement::has_name(*parts_.catalog.snapshot(), name)) {
        guest.move_to(-1);
        return {};
    }
    (void)parts_.loop.drive(c, request);
    if (c.state != ConnectionState::upgraded) return {};
    (void)parse_ws_request(message, guest.subscription);
    live_.text(c.id, c.flow, std::string(message));
    return {};
}

// The other node charges events to the key's rate limit. Queries are counted where they run.
void Guests::identify(Connection& c) {
    if (!c.caller.name.empty() && c.route != nullptr && c.route->place != Place::ingest)
        c.caller.meter = &auth_.activity().meter(c.caller.name);
}

bool Guests::on_receipt(Connection& c, const intake::Receipt& receipt) {
    const replica::IngestOutcome& outcome = receipt.outcome;
    if (!outcome.dry_run) c.guest->events = outcome.accepted + outcome.duplicates + outcome.rejected;
    if (outcome.status || outcome.status.error().code != Errc::not_leader) return false;
    const auto directory = parts_.options.shards->directory();
    const auto* owner = directory->owner(c.guest->name);
    if (owner == nullptr || owner->shard == parts_.options.shards->own()) return false;
    c.guest->move_to(-1);
    return true;
}

void Guests::drop(const GuestId& id) {
    const auto found = guests_.find(id);
    if (found == guests_.end()) return;
    if (Connection* c = parts_.loop.find(found->second.connection)) parts_.loop.close(*c);
    if (found->second.reply) found->second.reply(Error{Errc::timed_out, "the request was given up"});
    guests_.erase(found);
}

void Guests::advance() {
    if (ready_guests_.empty()) return;
    for (const ConnectionId id : std::exchange(closed_, {}))
        parts_.loop.forget(id);
    const std::int64_t now_us = parts_.clock.monotonic_us();
    for (const GuestId& id : std::exchange(ready_guests_, {})) {
        const auto found = guests_.find(id);
        if (found == guests_.end() || !found->second.reply) continue;
        Guest& guest = found->second;
        if (guest.output.empty() && guest.end == PassEnd::more && now_us - guest.called_us < guest_beat_us) continue;
        const bool holds_back =
            std::exchange(guest.is_first_reply, false) && guest.output.size() > first_reply_bytes_max;
        std::string bytes;
        WireWriter out(bytes);
        out.u8(static_cast<std::uint8_t>(holds_back ? PassEnd::more : guest.end));
        out.u16(static_cast<std::uint16_t>(guest.status));
        out.i32(guest.moved_to);
        out.u32(std::exchange(guest.events, 0));
        if (!holds_back) out.raw(std::exchange(guest.output, {}));
        std::exchange(guest.reply, nullptr)(std::move(bytes));
        if (holds_back) continue;
        guest.memory.resize(0);
        const Connection* c = parts_.loop.find(guest.connection);
        if (c != nullptr && c->flow) c->flow->credits.post(std::exchange(guest.uncredited, 0));
        if (guest.end != PassEnd::more) guests_.erase(found);
    }
}

void Guests::tick(std::int64_t now_us) {
    std::vector<GuestId> silent;
    for (const auto& [id, guest] : guests_) {
        if (guest.reply) ready_guests_.push_back(id);
        if (now_us - guest.called_us > guest_silent_us) silent.push_back(id);
    }
    for (const GuestId& id : silent)
        drop(id);
}

}  // namespace weir::http

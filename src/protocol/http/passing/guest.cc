// The node that serves a request for another node's client (passing.h).
#include "auth/activity.h"
#include "base/wire.h"
#include "http/detail/loop.h"
#include "statement/other_shards.h"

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

void Loop::serve_guests() {
    if (options_.shards == nullptr) return;
    options_.shards->handle(cluster::ShardCall::request, [mailbox = mailbox_](const std::string& node, std::string call,
                                                                              cluster::Shards::Done reply) {
        mailbox->post(GuestCalled{node, std::move(call), std::move(reply)});
    });
}

// After the loop has ended. Without an answer, the other node could not tell whether its request was done.
void Loop::dismiss_guests() {
    if (options_.shards == nullptr) return;
    options_.shards->handle(cluster::ShardCall::request, nullptr);
    draining_ = true;
    std::vector<Mail> late;
    mailbox_->drain(late);
    for (Mail& mail : late)
        if (auto* called = std::get_if<GuestCalled>(&mail)) on(std::move(*called));
    answer_guests();
}

void Loop::on(GuestCalled&& mail) {
    WireReader in(mail.call);
    const auto step = static_cast<PassStep>(in.u8());
    const GuestId id{std::move(mail.node), in.u64()};
    if (step == PassStep::open) {
        if (const Status opened = admit_guest(id, in, mail.reply); !opened) mail.reply(opened.error());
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
    Connection* c = find(guest.connection);
    if (step == PassStep::close) drop_guest(id);
    if (step == PassStep::hang_up && c != nullptr && c->flow) c->flow->hung_up.store(true);
    if (step == PassStep::credit && c != nullptr && c->state == ConnectionState::upgraded)
        live_.text(c->id, c->flow,
                   R"({"op":"credit","id":)" + std::to_string(guest.subscription) +
                       ",\"n\":" + std::to_string(in.i64()) + '}');
    mail.reply(std::string());
}

Status Loop::admit_guest(const GuestId& id, WireReader& in, const cluster::Shards::Done& reply) {
    if (draining_) return guest_refused();
    const bool is_placed = in.u8() != 0;
    const std::string_view name = in.bytes();
    auth::Caller caller = TRY(statement::read_caller(in));
    const std::string_view cors = in.bytes(), message = in.bytes(), request = in.take(in.left());
    if (!in.ok()) return statement::malformed_call();
    if (connections_.size() >= limits::connections_max)
        return Error{Errc::overloaded, "the node has too many connections; nothing was done"};
    drop_guest(id);  // of an attempt whose call was lost
    Connection& c = add_connection();
    Guest& guest = guests_.emplace(id, Guest{id, c.id, std::string(name)}).first->second;
    guest.memory = budget_.lease(intake::Account::unsent);
    guest.reply = reply;
    guest.called_us = parts_.clock.monotonic_us();
    c.guest = &guest;
    c.caller = std::move(caller);
    c.cors = cors;
    start_ticking();
    if (!is_placed && !name.empty() && !statement::has_name(*parts_.catalog.snapshot(), name)) {
        move_guest(c, -1);
        return {};
    }
    (void)drive(c, request);
    if (c.state != ConnectionState::upgraded) return {};
    (void)parse_ws_request(message, guest.subscription);
    live_.text(c.id, c.flow, std::string(message));
    return {};
}

// The other node charges events to the key's rate limit. Queries are counted where they run.
void Loop::identify_guest(Connection& c) {
    if (!c.caller.name.empty() && c.route != nullptr && c.route->place != Place::ingest)
        c.caller.meter = &auth_.activity().meter(c.caller.name);
}

// True: another shard has created the stream first, and the request goes there.
bool Loop::on_guest_receipt(Connection& c, const intake::Receipt& receipt) {
    const replica::IngestOutcome& outcome = receipt.outcome;
    if (!outcome.dry_run) c.guest->events = outcome.accepted + outcome.duplicates + outcome.rejected;
    if (outcome.status || outcome.status.error().code != Errc::not_leader) return false;
    const auto directory = options_.shards->directory();
    const auto* owner = directory->owner(c.guest->name);
    if (owner == nullptr || owner->shard == options_.shards->own()) return false;
    move_guest(c, -1);
    return true;
}

void Loop::move_guest(Connection& c, std::int32_t shard) {
    c.guest->moved_to = shard;
    end_guest(c, PassEnd::moved);
}

// A WebSocket's handshake and pings do not count: the other node has its own.
void Loop::write_to_guest(Connection& c, std::string&& bytes, bool counts) {
    if (!counts) return;
    Guest& guest = *c.guest;
    const bool is_frame = c.state == ConnectionState::upgraded, is_last = is_frame && ends_subscription(bytes);
    // The client's own node is not stopping, so it must hear neither that nor a closing frame.
    if (is_frame && (draining_ || (bytes[0] & 0x0F) != static_cast<int>(WsOpcode::text))) return close(c);
    guest.status = c.status;
    guest.uncredited += static_cast<std::int64_t>(bytes.size());
    if (guest.output.empty())
        guest.output = std::move(bytes);
    else
        guest.output += bytes;
    guest.memory.resize(guest.output.size());
    ready_guests_.push_back(guest.id);
    if (is_last) end_guest(c, PassEnd::done);
}

// The guest stays until its output has been fetched.
void Loop::end_guest(Connection& c, PassEnd end) {
    Guest& guest = *std::exchange(c.guest, nullptr);
    guest.end = end;
    ready_guests_.push_back(guest.id);
    close(c);
}

void Loop::drop_guest(const GuestId& id) {
    const auto found = guests_.find(id);
    if (found == guests_.end()) return;
    if (Connection* c = find(found->second.connection)) close(*c);
    if (found->second.reply) found->second.reply(Error{Errc::timed_out, "the request was given up"});
    guests_.erase(found);
}

void Loop::answer_guests() {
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
        const Connection* c = find(guest.connection);
        if (c != nullptr && c->flow) c->flow->credits.post(std::exchange(guest.uncredited, 0));
        if (guest.end != PassEnd::more) guests_.erase(found);
    }
}

void Loop::tick_guests(std::int64_t now_us) {
    std::vector<GuestId> silent;
    for (const auto& [id, guest] : guests_) {
        if (guest.reply) ready_guests_.push_back(id);
        if (now_us - guest.called_us > guest_silent_us) silent.push_back(id);
    }
    for (const GuestId& id : silent)
        drop_guest(id);
}

}  // namespace weir::http

// The node that has the client (passing.h).
#include "base/json_text.h"
#include "base/wire.h"
#include "cluster/shard_calls.h"
#include "http/detail/loop.h"
#include "http/detail/media_type.h"
#include "http/live/live_request.h"
#include "os/clock.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <utility>

namespace weir::http {
namespace {

constexpr std::chrono::seconds pass_patience{90};  // for the largest body on a slow link; a dead link ends it sooner
constexpr int pass_attempts_max = 6;
constexpr std::int64_t pass_pause_us = 200'000;  // before another attempt

constexpr auto routes_of_first_shard =
    std::to_array<std::string_view>({"/v1/queries", "/v1/dashboards", "/v1/tokens", "/v1/groups", "/registry/"});

constexpr std::string_view subscription_head =
    "GET /v1/ws HTTP/1.1\r\nHost: weir\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
    "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

std::string pass_call(PassStep step, std::uint64_t number) {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(static_cast<std::uint8_t>(step));
    out.u64(number);
    return bytes;
}

std::string subscription_frame(std::string_view op, std::uint64_t id, const Error& error) {
    return ws_frame(WsOpcode::text,
                    json_object({{"op", op}, {"id", id}, {"code", errc_name(error.code)}, {"detail", error.detail}}));
}

}  // namespace

// Other nodes may still have guests with the numbers from before a restart.
Passes::Passes(const PassingParts& parts, ServerMetrics& metrics)
    : parts_(parts), metrics_(metrics), next_pass_(1 + os::random_u64() / 2) {}

bool Passes::take_request(Connection& c) {
    if (c.guest != nullptr || c.foreign) return false;
    const Route& route = *c.route;
    Pass pass{c.id, nullptr};
    pass.is_read = route.method == "GET";
    if (route.scope == Scope::stream || route.id == RouteId::view_tail) {
        const std::string& name = route.place == Place::ingest ? c.plan.stream
                                  : route.place == Place::live ? c.live_parameter
                                                               : c.call->parameter;
        if (statement::has_name(*parts_.catalog.snapshot(), name)) return false;
        pass.name = name;
    } else {
        const auto has_it = [&route](std::string_view start) { return route.pattern.starts_with(start); };
        const bool is_of_first = &route == &own_description_route || std::ranges::any_of(routes_of_first_shard, has_it);
        if (parts_.options.shards->own() == cluster::first_shard || !is_of_first) return false;
        pass.shard = cluster::first_shard;
    }
    const std::string body = c.parser->take_body();
    if (route.place == Place::ingest) parts_.loop.count_body(c, body.size());
    c.is_live = route.place == Place::live;
    pass.flow = c.flow = std::make_shared<Flow>();
    c.body.resize(2 * body.size());  // the links have a copy
    begin_pass(c, std::move(pass), c.parser->head_text(body.size(), true), body,
               c.open ? std::string_view(c.plan.request_fields) : "");
    return true;
}

void Passes::on(StatementElsewhere&& mail) {
    Connection* c = parts_.loop.find(mail.connection);
    if (c == nullptr || c->state != ConnectionState::busy) return;
    if (c->guest != nullptr) return c->guest->move_to(mail.shard.value);
    Pass pass{c->id, c->flow};
    pass.is_read = mail.is_read;
    pass.shard = mail.shard;
    begin_pass(*c, std::move(pass), c->parser->head_text(mail.body.size(), false), mail.body);
}

bool Passes::take_message(Connection& c, std::string_view message) {
    std::uint64_t id = 0;
    const Result<WsRequest> request = parse_ws_request(message, id);
    if (!request) return false;
    const auto has_id = [&](std::uint64_t number) { return passes_.at(number).subscription == id; };
    const auto known = std::ranges::find_if(c.passes, has_id);
    if (request.value().op != WsRequest::Op::subscribe) {
        if (known == c.passes.end()) return false;
        Pass& pass = passes_.at(*known);
        pass.credit = std::min(pass.credit + request.value().credit, credit_max);
        request.value().op == WsRequest::Op::credit ? send_credit(*known, pass) : end_pass(*known);
        return true;
    }
    const Subscribe& subscribe = request.value().subscribe;
    const bool is_here =
        subscribe.topic == Topic::metrics || statement::has_name(*parts_.catalog.snapshot(), subscribe.name);
    if (known == c.passes.end() && is_here) return false;
    if (known == c.passes.end() && c.passes.size() < socket_tails_max) {
        begin_pass(c, {c.id, c.flow, id, subscribe.name, true}, subscription_head, {}, message);
    } else if (c.unsent_bytes > pong_unsent_max) {
        parts_.loop.close_socket(c, WsClose::try_again, "the client does not read its errors");
    } else if (known != c.passes.end()) {
        parts_.loop.write(c, subscription_frame("error", id, {Errc::conflict, "a subscription has this id"}), false);
    } else {
        const std::string limit = concat("one WebSocket takes ", socket_tails_max, " subscriptions");
        parts_.loop.write(c, subscription_frame("end", id, {Errc::overloaded, limit}), false);
    }
    return true;
}

void Passes::begin_pass(Connection& c, Pass pass, std::string_view head, std::string_view body,
                        std::string_view message) {
    WireWriter out(pass.request);
    out.bytes(pass.name);
    statement::write_caller(out, c.caller);
    out.bytes(c.cors);
    out.bytes(c.grant != nullptr ? c.grant->encode() : message);  // a token opens no WebSocket
    out.raw(head);
    out.raw(body);
    if (!pass.shard) {
        const auto directory = parts_.options.shards->directory();
        if (const auto* owner = directory->owner(pass.name)) pass.shard = owner->shard;
    }
    const std::uint64_t number = next_pass_++;
    passes_.emplace(number, std::move(pass));
    c.passes.push_back(number);
    due_passes_.push_back(number);
    metrics_.passed();
}

// Every call of a pass begins here, when its client has room for more.
void Passes::advance() {
    if (due_passes_.empty()) return;
    const std::int64_t now_us = parts_.clock.monotonic_us();
    const bool tails_have_room =
        parts_.budget.bytes(intake::Account::unsent) < static_cast<std::size_t>(all_unsent_max);
    for (const std::uint64_t number : std::exchange(due_passes_, {})) {
        const auto [pass, c] = find_pass(number);
        if (pass == nullptr) continue;
        if (c->unsent_bytes > answer_bytes_tried || now_us < pass->due_us || (c->is_live && !tails_have_room)) {
            due_passes_.push_back(number);
        } else if (pass->is_open) {
            call_guest(number, *pass, pass_call(PassStep::next, number));
        } else if (pass->shard) {
            open_guest(number, *pass);
        } else {
            parts_.options.shards->refresh([mailbox = parts_.mailbox, number](Status status) {
                mailbox->post(PassRefreshed{number, std::move(status)});
            });
        }
    }
}

void Passes::on(PassRefreshed&& mail) {
    const auto [pass, c] = find_pass(mail.number);
    if (pass == nullptr) return;
    cluster::Shards& shards = *parts_.options.shards;
    // An unknown name is created where it belongs. For a read, any shard can say that there is none.
    const bool is_known = shards.directory()->owner(pass->name) != nullptr;
    const bool creates =
        !pass->subscription && !c->open && c->route->place == Place::ingest && parts_.options.undeclared_streams;
    const Result<ShardId> shard = !is_known && !mail.status ? mail.status.error()
                                  : is_known || creates     ? shards.place(pass->name, {})
                                                            : Result<ShardId>(shards.own());
    if (!shard) return fail_pass(mail.number, shard.error());
    pass->shard = shard.value();
    pass->is_placed = true;
    due_passes_.push_back(mail.number);
}

void Passes::open_guest(std::uint64_t number, Pass& pass) {
    const ShardId shard = pass.shard.value_or(cluster::first_shard);
    const Result<std::string> node =
        shard == parts_.options.shards->own() ? parts_.options.node_id : parts_.options.shards->node_of(shard);
    if (!node) return fail_pass(number, cluster::failed_in(shard, node.error()));
    pass.node = node.value();
    ++pass.attempts;
    call_guest(number, pass, (pass_call(PassStep::open, number) += pass.is_placed ? '\1' : '\0') + pass.request);
}

// `number` 0: nobody waits for the answer.
void Passes::call_guest(std::uint64_t number, const Pass& pass, std::string call) {
    cluster::Shards::Done done = [mailbox = parts_.mailbox, number](Result<std::string> result) {
        if (number != 0) mailbox->post(PassAnswered{number, std::move(result)});
    };
    if (pass.node == parts_.options.node_id)
        return parts_.mailbox->post(GuestCalled{pass.node, std::move(call), std::move(done)});
    parts_.options.shards->call(pass.node, cluster::ShardCall::request, std::move(call), pass_patience,
                                std::move(done));
}

void Passes::send_credit(std::uint64_t number, Pass& pass) {
    if (!pass.is_open || pass.credit == 0) return;
    std::string call = pass_call(PassStep::credit, number);
    WireWriter(call).i64(std::exchange(pass.credit, 0));
    call_guest(0, pass, std::move(call));
}

void Passes::hang_up(const Connection& c) {
    for (const std::uint64_t number : c.passes)
        if (const Pass& pass = passes_.at(number); !pass.node.empty())
            call_guest(0, pass, pass_call(PassStep::hang_up, number));
}

void Passes::on(PassAnswered&& mail) {
    const auto [pass, c] = find_pass(mail.number);
    if (pass == nullptr) return;
    if (!mail.answer) {
        const Error& error = mail.answer.error();
        return retry_pass(mail.number, *pass, pass->is_open ? Error{Errc::timed_out, error.detail} : error);
    }
    std::string& bytes = mail.answer.value();
    WireReader in(bytes);
    const auto end = static_cast<PassEnd>(in.u8());
    const int status = in.u16();
    const std::int32_t moved_to = in.i32();
    intake::Receipt counted;
    counted.outcome.accepted = in.u32();
    bytes.erase(0, bytes.size() - in.left());
    if (!in.ok() || end == PassEnd::cut)
        return retry_pass(mail.number, *pass, {Errc::timed_out, "node " + pass->node + " did not finish its response"});
    if (end == PassEnd::moved) {
        pass->shard = moved_to < 0 ? std::nullopt : std::optional(ShardId(static_cast<std::uint16_t>(moved_to)));
        pass->node.clear();
        pass->is_open = false;
        if (pass->attempts < pass_attempts_max) return due_passes_.push_back(mail.number);
        return fail_pass(mail.number, {Errc::not_leader, "its shard keeps changing; nothing was done, send it again"});
    }
    counted.plan.stream = pass->name;
    if (counted.outcome.accepted > 0) parts_.loop.count_receipt(*c, counted);
    pass->is_open = true;
    pass->has_output |= !bytes.empty();
    if (pass->has_output) std::string().swap(pass->request);
    const bool is_last = end != PassEnd::more, is_subscription = pass->subscription.has_value();
    if (is_last) {
        pass->node.clear();
        end_pass(mail.number);
    } else {
        send_credit(mail.number, *pass);
        due_passes_.push_back(mail.number);
    }
    if (is_subscription) return parts_.loop.write(*c, std::move(bytes), false);
    if (bytes.empty() && !is_last) return;
    std::vector<std::int64_t> credits;  // nobody waits for them
    c->flow->credits.drain(credits);
    if (is_last) parts_.loop.end_trace(*c, status);
    if (end == PassEnd::done_and_close) c->cut_short = c->keep_alive && !parts_.loop.is_draining();
    parts_.loop.on(ReplyPart{c->id, std::move(bytes), status, is_last, end == PassEnd::done_and_close});
}

// After timed_out the guest may have done it. A write is then never sent again: only its client knows whether that is
// safe.
void Passes::retry_pass(std::uint64_t number, Pass& pass, const Error& error) {
    const ShardId shard = pass.shard.value_or(cluster::first_shard);
    if (error.code == Errc::timed_out && !pass.is_read)
        return fail_pass(number,
                         {Errc::timed_out, concat("shard ", shard.value, " did not answer (", error.detail,
                                                  "), so the request may have taken effect; send it again only if "
                                                  "DEDUP, an Idempotency-Key or IF NOT EXISTS covers it")});
    if (pass.has_output || pass.attempts >= pass_attempts_max || error.code == Errc::too_large)
        return fail_pass(number, cluster::failed_in(shard, error));
    pass.node.clear();
    pass.is_open = false;
    pass.due_us = parts_.clock.monotonic_us() + pass_pause_us;
    due_passes_.push_back(number);
}

void Passes::fail_pass(std::uint64_t number, const Error& error) {
    const auto [pass, c] = find_pass(number);
    if (pass == nullptr) return;
    const std::optional<std::uint64_t> subscription = pass->subscription;
    const bool has_output = pass->has_output;
    end_pass(number);
    if (subscription) return parts_.loop.write(*c, subscription_frame("end", *subscription, error), false);
    if (has_output) return parts_.loop.close(*c);
    const Problem problem = problem_of(error);
    const bool is_event_source = c->is_live && is_accepted(c->parser->head().accept, "text/event-stream");
    c->flow.reset();
    parts_.loop.answer(*c, tail_refusal(problem, is_event_source));
    parts_.loop.resume(*c);
}

// Ends a pass whose client waits for it no longer.
std::pair<Pass*, Connection*> Passes::find_pass(std::uint64_t number) {
    const auto found = passes_.find(number);
    if (found == passes_.end()) return {};
    Connection* c = parts_.loop.find(found->second.connection);
    if (c != nullptr && c->flow == found->second.flow) return {&found->second, c};
    end_pass(number);
    return {};
}

void Passes::end_pass(std::uint64_t number) {
    const auto ended = passes_.extract(number);
    const Pass& pass = ended.mapped();
    if (!pass.node.empty()) call_guest(0, pass, pass_call(PassStep::close, number));
    std::erase(parts_.loop.find(pass.connection)->passes, number);  // no pass outlives its connection
}

void Passes::end_all(const Connection& c) {
    while (!c.passes.empty())
        end_pass(c.passes.back());
}

// A tail would hold up the stop. Its client comes back to another node.
void Passes::stop_tails() {
    std::vector<std::uint64_t> tails;
    for (const auto& [number, pass] : passes_)
        if (parts_.loop.find(pass.connection)->is_live) tails.push_back(number);
    for (const std::uint64_t number : tails)
        fail_pass(number, {Errc::shutting_down, "this node is leaving"});
}

}  // namespace weir::http

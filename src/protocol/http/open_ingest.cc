#include "http/detail/open_ingest.h"

#include "auth/activity.h"
#include "auth/origins.h"
#include "base/ascii.h"
#include "base/json_cursor.h"
#include "base/json_text.h"
#include "base/utf8.h"
#include "dialect/envelope.h"
#include "dialect/otlp.h"
#include "http/detail/bearer.h"
#include "http/detail/ingest_answer.h"
#include "http/detail/ingest_plan.h"
#include "http/detail/loop.h"
#include "http/detail/media_type.h"
#include "os/clock.h"
#include "os/digest.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t request_field_bytes_max = 1024;  // of one value in `_request`

constexpr std::int64_t byte_debt_us_max = 300'000'000;  // enough for the largest request of a public key

// In the order of OpenOutcome.
constexpr std::array open_outcome_names{"accepted",      "failed",       "no_signature", "wrong_signature",
                                        "old_timestamp", "wrong_origin", "wrong_stream", "rate_limited"};

std::optional<os::SocketAddress> forwarded_address(std::string_view text) {
    os::SocketAddress address;
    if (os::parse_literal({std::string(text), 0}, address)) return address;
    const Result<os::HostPort> with_port = os::parse_host_port(text);  // as Azure's proxies write it
    return with_port && os::parse_literal(with_port.value(), address) ? std::optional(address) : std::nullopt;
}

// Each proxy appends its client to X-Forwarded-For. So the sender is the last address that is not a trusted proxy's,
// and it may have made up everything before that. Errors: invalid_argument.
Result<os::SocketAddress> sender_of(os::SocketAddress peer, const auth::HeaderFields& fields,
                                    const std::vector<os::Network>& proxies) {
    const auto is_proxy = [&peer](const os::Network& network) { return network.contains(peer); };
    if (std::ranges::none_of(proxies, is_proxy)) return peer;
    std::vector<std::string_view> hops;
    for (const auto& field : fields)
        for (std::string_view list = same_text(field.first, "x-forwarded-for") ? field.second : ""; !list.empty();)
            hops.push_back(trimmed(take_item(list, ',')));
    for (; !hops.empty() && std::ranges::any_of(proxies, is_proxy); hops.pop_back()) {
        // A proxy writes this if it hides its client or does not know it (RFC 7239), so the proxy is the sender.
        if (same_text(hops.back(), "unknown")) break;
        const auto hop = forwarded_address(hops.back());
        if (!hop) return bad_input("X-Forwarded-For has an entry that is not an IP address; nothing was stored");
        peer = *hop;
    }
    return peer;
}

// These headers are not stored, because a reader of the stream could use them to log in or to repeat a delivery.
bool is_credential_field(const std::string& name, const auth::HookSignature& signature) {
    const auto has = [&name](std::string_view part) { return name.find(part) != name.npos; };
    return has("authorization") || has("cookie") || has("signature") || same_text(name, signature.header);
}

// The candidates for `_request`, as a JSON object. Of two members with one name, the intake takes the first.
std::string request_fields(const os::SocketAddress& sender, const auth::HeaderFields& fields,
                           const auth::HookSignature& signature) {
    std::string json = "{";
    append_member(json, "address", os::source_text(sender));
    // The signed id and time have both of their names, so an added header cannot make a repeated delivery look new.
    if (!signature.id.empty()) append_members(json, {{"webhook_id", signature.id}, {"svix_id", signature.id}});
    if (!signature.id.empty() && signature.timestamp_s >= 0) {
        const std::string seconds = std::to_string(signature.timestamp_s);
        append_members(json, {{"webhook_timestamp", seconds}, {"svix_timestamp", seconds}});
    }
    for (const auto& field : fields) {
        std::string name = lower_ascii(field.first);
        if (!is_word_with(name, "-") || is_credential_field(name, signature)) continue;
        std::ranges::replace(name, '-', '_');
        append_member(json, name, cut_utf8(field.second, request_field_bytes_max));
    }
    return json + '}';
}

std::optional<Problem> plan_open_body(const RequestHead& head, bool is_hook, intake::Plan& plan) {
    constexpr std::size_t type_bytes_max = 200;
    const auto coding = coding_of(head.content_encoding);
    if (!coding) return unsupported_coding(head.content_encoding);
    if (!is_hook && *coding != Coding::identity) return unsupported_media("a public key cannot send compressed bodies");
    plan.coding = *coding;
    plan.content_type = head.content_type.substr(0, type_bytes_max);
    plan.is_public = !is_hook;
    return std::nullopt;
}

// OpenTelemetry's browser exporters send one envelope with many records. Its only member names the signal.
void plan_public_otlp(std::string_view body, intake::Plan& plan) {
    constexpr std::pair<std::string_view, dialect::Signal> envelopes[] = {
        {"resourceLogs", dialect::Signal::logs},
        {"resourceSpans", dialect::Signal::traces},
        {"resourceMetrics", dialect::Signal::metrics}};
    JsonCursor in(body);
    const std::string member(in.take('{') ? in.name().value_or("") : "");
    for (const auto& envelope : envelopes) {
        if (envelope.first != member || in.peek() != '[') continue;
        plan.translate = [signal = envelope.second](std::string_view whole, std::size_t bytes_max) {
            return dialect::read_otlp(whole, signal, dialect::OtlpEncoding::json, bytes_max);
        };
    }
}

void plan_public_body(const RequestHead& head, std::string_view body, intake::Plan& plan) {
    if (!analytics_call_of(head.path()).ends_with("/batch")) return plan_public_otlp(body, plan);
    plan.translate = [](std::string_view whole, std::size_t bytes_max) {
        return dialect::read_envelopes(whole, {{.name = "batch"}}, bytes_max);
    };
}

// Slack checks a new address with a request of the type url_verification, whose challenge must be sent back.
std::optional<std::string> slack_challenge_of(std::string_view body) {
    std::string type, echo;
    JsonCursor in(body);
    for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
        const std::string name(in.name().value_or(""));
        JsonCursor value(in.skip());
        if (name == "type") type = value.text().value_or("");
        if (name == "challenge") echo = value.text().value_or("");
    }
    return type == "url_verification" ? std::optional(echo) : std::nullopt;
}

const auth::Hook* hook_named(const AccessRules& rules, std::string_view name) {
    const auto found = std::ranges::find(rules.hooks, name, &auth::Hook::name);
    return found == rules.hooks.end() ? nullptr : &*found;
}

// A public key is no secret, so the time of this search does not matter.
const auth::PublicKey* public_key_in(const AccessRules& rules, const RequestHead& head) {
    const Result<Parameters> parameters = parse_query(query_of(head.target));
    const bool is_analytics = !analytics_call_of(head.path()).empty();
    auto text = parameters ? parameter(parameters.value(), is_analytics ? "writeKey" : "key") : std::nullopt;
    std::string decoded;
    if (!text && is_analytics) text = secret_of(head.authorization, decoded);
    if (!text || !text->starts_with(auth::public_prefix)) return nullptr;
    const os::Digest digest = os::Sha256().of(*text);
    const auto is_it = [&digest](const auth::PublicKey& one) { return one.key.sha256 == digest; };
    const auto found = std::ranges::find_if(rules.public_keys, is_it);
    return found == rules.public_keys.end() ? nullptr : &*found;
}

// An SDK's preflight has no key, because that is in the header Authorization. Any key with its origin lets it pass.
const auth::PublicKey* key_for_preflight(const AccessRules& rules, const RequestHead& head) {
    const auto allows = [&head](const auth::PublicKey& one) { return auth::allows_origin(one.origins, head.origin); };
    const auto found = std::ranges::find_if(rules.public_keys, allows);
    return found == rules.public_keys.end() ? nullptr : &*found;
}

bool is_analytics_preflight(const RequestHead& head) {
    return head.method == "OPTIONS" && !analytics_call_of(head.path()).empty();
}

Problem no_hook_problem() {
    return problem_of({Errc::not_found, "there is no hook with this name; add [hooks.NAME] to the settings"});
}

Problem no_public_key_problem() {
    return problem_of(
        {Errc::unauthorised,
         "this route needs ?key= (in an SDK, the write key) with a public key that this server knows and that has "
         "not expired; `weir key add NAME --role public` makes one. Never put another kind of key in a URL"});
}

// The same for a stream that the key does not name, a missing stream and a table.
Problem closed_stream_problem() {
    return problem_of({Errc::not_found,
                       "this key cannot send to this stream: the key must name it, and it must exist. Tables, "
                       "compacted streams and derived streams are closed to public keys"});
}

// Duplicates count as accepted, because a sender must not learn which ids others have sent. An error's message can
// quote the stream's definition, so only its code is shown.
Answer public_answer(const replica::IngestOutcome& outcome) {
    const std::uint32_t accepted = outcome.accepted + outcome.duplicates;
    std::string errors = "[";
    for (const replica::IngestError& error : outcome.errors)
        append_object(errors, {{"index", error.index}, {"code", record::reject_name(error.reason)}});
    errors += ']';
    Answer reply = json_answer({{"accepted", accepted}, {"rejected", outcome.rejected}, {"errors", RawJson{errors}}});
    if (accepted == 0 && outcome.rejected > 0) reply.status = 400;
    return reply;
}

Problem throttle_address(Connection& c, std::string_view unit, std::int64_t wait_us) {
    c.caller.meter->count_throttled();
    return {.status = 429,
            .code = "rate_limited",
            .detail = concat("this address has sent too many ", unit, "; nothing was stored, send it again later"),
            .retry_after_s = static_cast<int>((wait_us + 999'999) / 1'000'000),
            .retryable = true};
}

Refusal open_refusal_reason(int status) {
    constexpr std::pair<int, Refusal> reasons[] = {{401, Refusal::unauthorised}, {403, Refusal::cross_origin},
                                                   {404, Refusal::route},        {413, Refusal::too_large},
                                                   {415, Refusal::media_type},   {429, Refusal::rate_limit}};
    for (const auto& [known, reason] : reasons)
        if (known == status) return reason;
    return Refusal::bad_request;
}

}  // namespace

bool OpenRequest::hold(std::size_t body_bytes) {
    bodies_.bytes = bodies_.bytes - held_bytes_ + body_bytes;
    const std::size_t senders_bytes = bodies_.by_sender[sender] - held_bytes_ + body_bytes;
    bodies_.by_sender[sender] = senders_bytes;
    if (senders_bytes == 0) bodies_.by_sender.erase(sender);
    held_bytes_ = body_bytes;
    // Small bodies always pass, so that large ones cannot stop the beacons. The number of connections limits them.
    return body_bytes <= intake::buffer_bytes_free ||
           (bodies_.bytes <= OpenBodies::bytes_max && senders_bytes <= OpenBodies::sender_bytes_max);
}

Answer OpenRequest::answer(const intake::Receipt& receipt) const {
    const replica::IngestOutcome& outcome = receipt.outcome;
    if (is_hook) {
        // A provider switches off a hook that keeps failing. So an event that is kept as a dead letter is delivered.
        Answer reply = ingest_answer(receipt);
        if (outcome.status && receipt.stream && receipt.stream->schema.on_error != record::OnError::reject)
            reply.status = 200;
        return reply;
    }
    if (outcome.status) return public_answer(outcome);
    const Errc code = outcome.status.error().code;
    if (code == Errc::not_found) return answer_of(closed_stream_problem());
    if (code == Errc::too_large)
        return refused({code, concat("a public key can send at most ", intake::public_events_max,
                                     " events at once, which may take ", intake::batch_bytes_max / limits::mib,
                                     " MiB when stored")});
    Problem problem = problem_of(outcome.status.error());
    problem.detail = "the stream cannot take this body; send JSON objects";
    return answer_of(problem);
}

void OpenRequest::hide_details(Answer& reply) const {
    if (is_hook || reply.status < 500) return;
    const Errc code = reply.status == 504 ? Errc::timed_out : Errc::overloaded;
    reply = refused({code, "the server could not confirm these events; send them again later"});
}

OpenIngest::OpenIngest(auth::Authenticator& auth, obs::Metrics& metrics, Clock& clock)
    : auth_(auth),
      metrics_(metrics),
      clock_(clock),
      addresses_(os::random_u64()),
      address_bytes_(os::random_u64(), auth::RateLimiter::slots_default, byte_debt_us_max) {}

std::optional<Problem> OpenIngest::begin(Connection& c, const AccessRules& rules, const std::string& parameter) {
    const bool is_hook = c.route->id == RouteId::hook;
    c.open = std::make_unique<OpenRequest>(is_hook, bodies_);
    c.plan = {};
    if (c.guest != nullptr) {
        c.plan.stream = c.guest->name;
        c.plan.request_fields = c.guest->request_fields;
    } else {
        auth::Caller stranger;
        stranger.peer = std::move(c.caller.peer);
        stranger.role = auth::Role::sender;
        c.caller = std::move(stranger);
        c.origin.clear();
        c.cors.clear();
        if (auto problem = is_hook ? begin_hook(c, rules, parameter) : begin_public(c, rules, parameter))
            return problem;
    }
    return plan_open_body(c.parser->head(), is_hook, c.plan);
}

Problem OpenIngest::refuse_signature(Connection& c, OpenOutcome outcome, const std::string& why) {
    c.open->refusal = outcome;
    const bool is_missing = outcome == OpenOutcome::no_signature;
    auth_.note(is_missing ? auth::Failure::missing : auth::Failure::wrong_key, c.caller, c.route->pattern, why);
    return problem_of({Errc::unauthorised, why});
}

std::optional<Problem> OpenIngest::begin_hook(Connection& c, const AccessRules& rules, const std::string& name) {
    const auth::Hook* hook = hook_named(rules, name);
    if (hook == nullptr) return no_hook_problem();
    c.open->name = name;
    c.caller.name = "hook:" + name;
    const auth::HeaderFields fields = c.parser->fields();
    Result<auth::HookSignature> signature = auth::read_signature(*hook, fields, c.parser->head().target);
    if (!signature) return refuse_signature(c, OpenOutcome::no_signature, signature.error().detail);
    c.open->signature = std::move(signature).value();
    const Result<os::SocketAddress> sender = sender_of(c.link->peer(), fields, rules.proxies);
    if (!sender) return problem_of(sender.error());
    c.open->sender = os::subscriber_of(sender.value());
    c.caller.meter = &auth_.activity().meter(c.caller.name);
    c.caller.meter->set_limit(hook->limit);
    c.plan.stream = hook->stream;
    c.plan.request_fields = request_fields(sender.value(), fields, c.open->signature);
    return std::nullopt;
}

std::optional<Problem> OpenIngest::begin_public(Connection& c, const AccessRules& rules, const std::string& stream) {
    const RequestHead& head = c.parser->head();
    OpenRequest& request = *c.open;
    const auth::PublicKey* key =
        is_analytics_preflight(head) ? key_for_preflight(rules, head) : public_key_in(rules, head);
    if (key == nullptr) {
        if (const Status loaded = auth_.check_loaded(); !loaded) return problem_of(loaded.error());
        auth_.note(auth::Failure::wrong_key, c.caller, c.route->pattern);
        return no_public_key_problem();
    }
    request.name = c.caller.name = key->key.name;
    if (!auth::allows_origin(key->origins, head.origin)) {
        request.refusal = OpenOutcome::wrong_origin;
        return Problem{.status = 403,
                       .code = "cross_origin",
                       .detail = "the header Origin is missing, or is not among the origins of this key"};
    }
    // A beacon always has credentials, so its preflight fails without the second line. This route reads no cookie.
    if (!head.origin.empty())
        c.cors = concat("Access-Control-Allow-Origin: ", head.origin, "\r\nAccess-Control-Allow-Credentials: true\r\n",
                        "Access-Control-Expose-Headers: Retry-After\r\nVary: Origin\r\n");
    c.cors += "Cross-Origin-Resource-Policy: cross-origin\r\n";
    if (head.method == "OPTIONS") {
        request.name.clear();
        return std::nullopt;
    }
    // A sender that asks for a dry run or another format must not be misread.
    if (query_of(head.target).find('&') != std::string_view::npos)
        return problem_of(bad_input("this route takes no parameter except key; nothing was stored"));
    if (!key->key.streams.has(stream)) {
        request.refusal = OpenOutcome::wrong_stream;
        return closed_stream_problem();
    }
    const auth::HeaderFields fields = c.parser->fields();
    const Result<os::SocketAddress> sender = sender_of(c.link->peer(), fields, rules.proxies);
    if (!sender) return problem_of(sender.error());
    request.sender = os::subscriber_of(sender.value());
    request.per_address = key->per_address;
    const std::int64_t wait_us = addresses_.take(concat(request.name, ' ', request.sender), key->per_address,
                                                 key->per_address * auth::PublicKey::burst_seconds, c.began_us);
    c.caller.meter = &auth_.activity().meter(request.name);
    c.caller.meter->set_limit(key->key.limit);
    if (wait_us > 0) return throttle_address(c, "events", wait_us);
    c.plan.stream = stream;
    c.plan.request_fields = request_fields(sender.value(), fields, {});
    return std::nullopt;
}

std::optional<Problem> OpenIngest::verify(Connection& c, const AccessRules& rules) {
    OpenRequest& request = *c.open;
    request.hold(0);
    if (!request.is_hook) plan_public_body(c.parser->head(), c.parser->body(), c.plan);
    if (c.guest != nullptr) return std::nullopt;
    if (!request.is_hook) {
        const auth::PublicKey* key = public_key_in(rules, c.parser->head());
        return key != nullptr ? charge_bytes(c, *key) : no_public_key_problem();
    }
    const auth::Hook* hook = hook_named(rules, request.name);
    if (hook == nullptr) return no_hook_problem();
    const std::int64_t now_ms = clock_.wall_ms();
    const auth::HookVerdict verdict = auth::verify_signature(*hook, request.signature, c.parser->body(), now_ms);
    if (verdict == auth::HookVerdict::wrong && !request.signature.host.empty())
        return refuse_signature(c, OpenOutcome::wrong_signature,
                                "the signature does not match the body, the URL and the hook's secret; nothing was "
                                "stored. The URL must begin with https://, and a proxy must keep its host and path");
    if (verdict == auth::HookVerdict::wrong)
        return refuse_signature(c, OpenOutcome::wrong_signature,
                                "the signature does not match the body and the hook's secret; nothing was stored");
    if (verdict == auth::HookVerdict::expired)
        return refuse_signature(
            c, OpenOutcome::old_timestamp,
            "the signed timestamp is more than 5 minutes from the server's time; nothing was stored");
    metrics_
        .gauge(hook_verified_metric, "When a hook last got a right signature, by secret, in Unix time.",
               {{"hook", request.name}, {"secret", verdict == auth::HookVerdict::first_secret ? "first" : "second"}})
        .set(static_cast<double>(now_ms) / 1000);
    return std::nullopt;
}

// This comes before the events are stored, so parallel requests cannot overdraw the budget. An envelope costs as much
// as its events, because each of them repeats its shared members.
std::optional<Problem> OpenIngest::charge_bytes(Connection& c, const auth::PublicKey& key) {
    const std::string who = concat(c.open->name, ' ', c.open->sender);
    const std::uint64_t rate = key.bytes_per_address();
    const std::int64_t now_us = clock_.monotonic_us();
    const std::int64_t wait_us = address_bytes_.take(who, rate, rate * auth::PublicKey::byte_burst_seconds, now_us);
    if (wait_us > 0) return throttle_address(c, "bytes", wait_us);
    std::size_t bytes = c.parser->body().size();
    if (c.plan.translate) {
        std::string padded(c.parser->body());
        padded.reserve(bytes + record::JsonDecoder::padding_bytes);
        const Result<record::Translated> events = c.plan.translate(padded, intake::batch_bytes_max);
        if (events) bytes = std::max(bytes, events.value().text.size());
    }
    address_bytes_.charge(who, bytes, rate, now_us);
    return std::nullopt;
}

// begin() has charged the first event.
void OpenIngest::charge(const OpenRequest& request, std::uint32_t events) {
    if (events > 1 && request.per_address > 0)
        addresses_.charge(concat(request.name, ' ', request.sender), events - 1, request.per_address,
                          clock_.monotonic_us());
}

void OpenIngest::count(const OpenRequest& request, int status) {
    if (request.name.empty()) return;
    const OpenOutcome outcome = request.refusal.value_or(status == 200   ? OpenOutcome::accepted
                                                         : status == 429 ? OpenOutcome::rate_limited
                                                                         : OpenOutcome::failed);
    const auto [at, is_new] = counters_.try_emplace({request.is_hook, request.name, outcome});
    const char* label = open_outcome_names[static_cast<std::size_t>(outcome)];
    if (is_new && request.is_hook)
        at->second = metrics_.counter(hook_requests_metric, "Requests to a hook, by outcome.",
                                      {{"hook", request.name}, {"outcome", label}});
    if (is_new && !request.is_hook)
        at->second = metrics_.counter("weir_public_requests_total", "Requests with a public key, by outcome.",
                                      {{"key", request.name}, {"outcome", label}});
    at->second.add();
}

// These routes take neither a cookie nor an API key, so a page gains nothing from the name that it came by. That is
// why they need no [http] hosts and origins. They are not traced, because any sender could ask for a trace.
void Loop::on_open_head(Connection& c, const Match& match) {
    const RequestHead& head = c.parser->head();
    c.route = match.route;
    if (auto problem = open_ingest_.begin(c, *rules_, match.parameter))
        return refuse(c, *problem, open_refusal_reason(problem->status));
    if (head.method == "OPTIONS") {
        if (!c.parser->complete()) c.keep_alive = false;
        // The headers of an SDK differ between its versions, and between a first try and a retry.
        const std::string_view fields = is_analytics_preflight(head) ? head.requested_fields : "Content-Type";
        return answer(c, {.status = 204,
                          .content_type = {},
                          .headers = concat("Access-Control-Allow-Methods: POST\r\nAccess-Control-Allow-Headers: ",
                                            fields, "\r\nAccess-Control-Max-Age: 7200\r\n")});
    }
    const std::size_t bytes_max = c.route->body_bytes_max;
    if (head.content_length.value_or(0) > bytes_max)
        return refuse(c, problem_of({Errc::too_large, concat("the body is larger than ", bytes_max, " bytes")}),
                      Refusal::too_large);
    if (c.guest == nullptr && is_over_limit(c)) return;
    c.parser->limit_body(bytes_max);
    await_body(c);
}

bool Loop::verify_open_body(Connection& c) {
    const std::optional<Problem> problem = open_ingest_.verify(c, *rules_);
    if (problem) {
        metrics_.refused(open_refusal_reason(problem->status));
        answer(c, answer_of(*problem));
        return false;
    }
    const auth::Hook* hook = c.open->is_hook ? hook_named(*rules_, c.open->name) : nullptr;
    if (hook == nullptr || hook->scheme != auth::HookScheme::slack) return true;
    const std::optional<std::string> echo = slack_challenge_of(c.parser->body());
    if (echo) answer(c, json_answer({{"challenge", *echo}}));
    return !echo;
}

}  // namespace weir::http

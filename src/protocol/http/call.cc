#include "http/detail/call.h"

#include "auth/activity.h"
#include "base/check.h"
#include "base/text.h"
#include "definitions/undo_step.h"
#include "http/detail/read_wait.h"
#include "http/live/live_text.h"
#include "http/serving/endpoint.h"
#include "shard/copy.h"

#include <chrono>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::chrono::milliseconds deadline_look{100};  // while a client takes nothing
constexpr std::int64_t file_deadline_us = 60'000'000;
constexpr std::int64_t spool_after_us = 1'000'000;  // so that a fast client costs no disk writes
// The loop closes a client that reads nothing. These two end one that reads next to nothing.
constexpr std::int64_t spool_grace_us = 60'000'000;
constexpr std::uint64_t spool_bytes_per_second_min = 16 * limits::kib;

// Of a request that succeeded, and whose method is not GET.
bool changes_nothing(const Call& call, const Parameters& parameters, const Answer& answer) {
    switch (call.route->id) {
        case RouteId::sql:
        case RouteId::plan:
        case RouteId::make_token:
        case RouteId::proposal:
        case RouteId::unpack:
        case RouteId::test_connection:
        case RouteId::iceberg:
        case RouteId::set_connection:  // these two write their own audit rows, which include the hosts
        case RouteId::remove_connection:
        case RouteId::first_key:  // these three know their caller only in the handler
        case RouteId::sso:
        case RouteId::logout:
            return true;
        case RouteId::registry:  // look-ups and compatibility checks are POSTs too
            return call.method == "POST" &&
                   (!call.path.starts_with("/registry/subjects/") || !call.path.ends_with("/versions"));
        case RouteId::resend:
            return answer.body.find("\"dry_run\":true") != std::string::npos;
        case RouteId::resume:
            return answer.body.starts_with("{\"resumed\":false");
        case RouteId::reset_group:
            return parameter(parameters, "dry_run") == "true";
        case RouteId::backup: {  // one backup is many requests
            const auto request = shard::CopyRequest::decode(call.body);
            using Kind = shard::CopyRequest::Kind;
            return answer.status != 200 || !request ||
                   (request.value().kind != Kind::open && request.value().kind != Kind::open_with_log);
        }
        default:
            return false;
    }
}

// An undo is many requests. These are the ones that change what clients see.
void audit_undo(auth::Activity& activity, const Call& call, bool is_unknown) {
    const Result<apply::UndoStep> step = apply::UndoStep::decode(call.body);
    if (!step) return;
    const apply::UndoStep::Body& body = step.value().body;
    const char* const what = std::holds_alternative<apply::UndoShow>(body)     ? "restored it"
                             : std::holds_alternative<apply::UndoResend>(body) ? "stored deleted events again"
                                                                               : nullptr;
    if (what == nullptr) return;
    activity.note_change(
        call.caller, call.route->name, printable(step.value().name),
        concat(is_unknown ? "outcome unknown: " : "", what, ", as of index ", step.value().moment.value));
    if (!is_unknown) activity.store();
}

// Decides what goes into sys.audit; statements are audited where they run (statement/execute.h). Called before the
// answer is sent. After a change, it waits briefly until the row is stored.
void audit_call(const RouteContext& context, const Call& call, const Parameters& parameters, const Answer& answer) {
    auth::Activity& activity = context.statements.auth.activity();
    const RouteId id = call.route->id;
    const bool is_unknown = answer.status == 504;
    if (answer.status >= 300 && !is_unknown) return;
    if (call.method == "GET" || call.method == "HEAD") {
        if (id == RouteId::events || id == RouteId::event || id == RouteId::histogram)
            activity.note_read(call.caller, "read", call.parameter);
        return;
    }
    if (id == RouteId::undo) return audit_undo(activity, call, is_unknown);
    if (changes_nothing(call, parameters, answer)) return;
    std::string detail = call.method + ' ' + call.path + (call.query.empty() ? "" : '?' + call.query);
    if (id == RouteId::reload) detail = answer.body.substr(0, answer.body.find('\n'));
    activity.note_change(call.caller, call.route->name, printable(call.parameter),
                         (is_unknown ? "outcome unknown: " : "") + printable(detail));
    if (!is_unknown) activity.store();
}

}  // namespace

void classify(Call& call) {
    const RouteId id = call.route->id;
    // Iceberg and SSO count because a bucket or provider that hangs must not take the threads of lists and definitions.
    if (id == RouteId::shared_dashboard || id == RouteId::resend || id == RouteId::iceberg || id == RouteId::sso ||
        id == RouteId::query_rows || id == RouteId::openapi || call.grant != nullptr) {
        call.query_deadline_us = call.usual_deadline_us();
    } else if (id == RouteId::proposal || id == RouteId::unpack || id == RouteId::plan) {
        call.query_deadline_us = call.arrived_us + file_deadline_us;
    } else if (call.route->handler == handle_sql || id == RouteId::events) {
        const auto parameters = parse_query(call.query);
        if (!parameters) return;
        if (id != RouteId::events) return classify_sql(call, parameters.value());
        if (filled_parameter(parameters.value(), "where")) call.query_deadline_us = call.usual_deadline_us();
    }
}

void Reply::deliver(std::string&& bytes, Part part) {
    if (gone_) return;
    unsent_ += static_cast<std::int64_t>(bytes.size());
    mailbox_.post(ReplyPart{.connection = call_.connection,
                            .bytes = std::move(bytes),
                            .status = status_,
                            .last = part == Part::last || part == Part::last_and_close,
                            .close = part == Part::last_and_close,
                            .cut = part == Part::cut});
}

bool Reply::take_credits() {
    std::vector<std::int64_t> credits;
    call_.flow->credits.drain(credits);
    for (const std::int64_t credit : credits) {
        if (credit == Flow::gone)
            gone_ = true;
        else
            unsent_ -= credit;
    }
    return !gone_;
}

bool Reply::wait_for_client() {
    const std::int64_t now_us = clock_.monotonic_us();
    if (now_us >= deadline_us_) return false;
    call_.flow->credits.wait_for(deadline_look);
    waited_us_ += clock_.monotonic_us() - now_us;
    return take_credits();
}

bool Reply::send_spooled() {
    while (take_credits() && spool_->size() > 0 && std::cmp_less_equal(unsent_, spool_piece_bytes)) {
        Result<std::string> bytes = spool_->take();
        if (!bytes) return false;
        deliver(std::move(bytes).value(), Part::more);
    }
    return !gone_;
}

bool Reply::empty_spool() {
    while (send_spooled()) {
        if (spool_->size() == 0) return true;
        if (!wait_for_client()) break;
    }
    return false;
}

bool Reply::post(std::string&& bytes) {
    if (spool_ != nullptr) {
        if (spool_->add(bytes)) return send_spooled();
        if (!empty_spool()) return false;
        spool_.reset();
    }
    deliver(std::move(bytes), Part::more);
    for (bool is_there = take_credits(); is_there; is_there = wait_for_client()) {
        if (unsent_ <= unsent_max) return true;
        if (!may_spool_ || waited_us_ < spool_after_us) continue;
        waited_us_ = 0;
        spool_ = AnswerSpool::open(space_);
        if (spool_ != nullptr) return true;
    }
    return false;
}

void Reply::send_rest() {
    CHECK(has_rest());
    const auto seconds = static_cast<std::int64_t>(spool_->size() / spool_bytes_per_second_min);
    deadline_us_ = clock_.monotonic_us() + spool_grace_us + seconds * 1'000'000;
    if (!empty_spool()) return cut();
    spool_.reset();
    deliver(std::move(last_bytes_).value_or(""), call_.http10 ? Part::last_and_close : Part::last);
}

void Reply::send(Answer&& answer) {
    CHECK(!began_);
    began_ = true;
    if (!call_.run.empty())
        return mailbox_.post(RunEnded{call_.run, std::make_shared<const TaggedAnswer>(tagged(std::move(answer)))});
    status_ = answer.status;
    const std::string date = http_date(clock_.wall_ms());
    const std::string lines = concat(interface_lines, call_.headers);
    deliver(whole_answer(std::move(answer),
                         {.keep_alive = call_.keep_alive, .http10 = call_.http10, .date = date, .headers = lines},
                         call_.method == "HEAD"),
            Part::last);
}

void Reply::pass_to(ShardId shard, bool is_read) {
    CHECK(!began_);
    began_ = true;
    mailbox_.post(StatementElsewhere{call_.connection, shard, is_read, call_.body});
}

void Reply::unshare() {
    CHECK(!began_);
    CHECK(!call_.run.empty());
    began_ = true;
    mailbox_.post(RunEnded{call_.run, nullptr});
}

bool Reply::begin(std::string_view content_type, std::string_view trailers, std::string_view more_fields) {
    CHECK(!began_);
    began_ = true;
    const std::string date = http_date(clock_.wall_ms());
    std::string fields = concat(call_.headers, interface_lines, more_fields);
    if (!trailers.empty() && !call_.http10) fields.append("Trailer: ").append(trailers).append("\r\n");
    const Head way{.keep_alive = call_.keep_alive, .http10 = call_.http10, .date = date, .headers = fields};
    return post(streamed_head(content_type, way));
}

bool Reply::piece(std::string& bytes) {
    if (bytes.empty() || gone_) return !gone_;
    std::string out;
    if (call_.http10) {
        out = std::move(bytes);
    } else {
        out.reserve(bytes.size() + 32);
        append_chunk(out, bytes);
    }
    bytes.clear();
    if (post(std::move(out))) return true;
    cut();  // these bytes may be lost, so nothing may follow them
    return false;
}

void Reply::end(std::string_view trailers) {
    std::string bytes = call_.http10 ? "" : concat("0\r\n", trailers, "\r\n");
    if (spool_ != nullptr)
        last_bytes_ = std::move(bytes);
    else
        deliver(std::move(bytes), call_.http10 ? Part::last_and_close : Part::last);
}

void Reply::cut() {
    deliver({}, Part::cut);
    gone_ = true;
    spool_.reset();
}

void handle_call(const RouteContext& context, const Call& call, Reply& reply) {
    CHECK(call.route->handler != nullptr);
    // A call that has waited in vain is on a thread outside of the tokens' share, so it must not block there.
    if (call.grant != nullptr && context.parts.clock.monotonic_us() >= call.query_deadline_us)
        return reply.send(refused({Errc::overloaded, "too many requests are queued; try again later"}));
    const Result<Parameters> parameters = parse_query(call.query);
    const std::string staleness = call.route->reads_data ? catch_up_with_leader(context) : "";
    Result<Answer> handled = call.unreadable ? *call.unreadable
                             : parameters    ? call.route->handler(context, call, parameters.value(), reply)
                                             : parameters.error();
    Answer answer = handled ? std::move(handled).value() : refused(handled.error());
    // The shard that an undo was passed to has its audit row.
    if (parameters && !(call.route->id == RouteId::undo && reply.began()))
        audit_call(context, call, parameters.value(), answer);
    if (reply.began()) return;
    answer.headers += staleness;
    // Browsers take a 408 on a connection that they use again for its end, and send the request once more: a query at
    // its deadline would run anew, several times, and its page would hear nothing of it.
    if (answer.status == 408 && (call.is_browser || !call.run.empty() || call.route->id == RouteId::query_rows))
        change_status(answer, 504);
    reply.send(std::move(answer));
}

}  // namespace weir::http

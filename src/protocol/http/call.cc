#include "http/detail/call.h"

#include "base/check.h"
#include "http/detail/audit.h"
#include "http/detail/read_wait.h"
#include "http/live/live_text.h"

#include <chrono>
#include <utility>

namespace weir::http {
namespace {

constexpr std::chrono::milliseconds deadline_look{100};  // while a client takes nothing

}  // namespace

std::optional<std::int64_t> query_deadline_us(const Call& call) {
    if (call.route->id == RouteId::shared_dashboard) return call.arrived_us + limits::sql_timeout_ms_default * 1000;
    if (call.route->id == RouteId::resend) return call.arrived_us + limits::sql_timeout_ms_default * 1000;
    // A bucket or provider that hangs must not take the threads of lists and definitions.
    if (call.route->id == RouteId::iceberg || call.route->id == RouteId::sso)
        return call.arrived_us + limits::sql_timeout_ms_default * 1000;
    const bool is_sql = call.route->handler == handle_sql;
    if (!is_sql && call.route->id != RouteId::events) return std::nullopt;
    const auto parameters = parse_query(call.query);
    if (!parameters) return std::nullopt;
    return is_sql ? sql_deadline_us(call, parameters.value()) : events_deadline_us(call, parameters.value());
}

bool Reply::post(std::string&& bytes, Part part) {
    if (gone_) return false;
    unsent_ += static_cast<std::int64_t>(bytes.size());
    mailbox_.post(ReplyPart{.connection = call_.connection,
                            .bytes = std::move(bytes),
                            .status = status_,
                            .last = part == Part::last || part == Part::last_and_close,
                            .close = part == Part::last_and_close,
                            .cut = part == Part::cut});
    if (part != Part::more) return true;
    std::vector<std::int64_t> credits;
    while (true) {
        credits.clear();
        call_.flow->credits.drain(credits);
        for (const std::int64_t credit : credits) {
            if (credit == Flow::gone) {
                gone_ = true;
                return false;
            }
            unsent_ -= credit;
        }
        if (unsent_ <= unsent_max) return true;
        if (clock_.monotonic_us() >= deadline_us_) return false;
        call_.flow->credits.wait_for(deadline_look);
    }
}

void Reply::send(Answer&& answer) {
    CHECK(!began_);
    began_ = true;
    status_ = answer.status;
    const std::string date = http_date(clock_.wall_ms());
    const std::string lines = std::string(interface_lines) + call_.headers;
    post(whole_answer(std::move(answer),
                      {.keep_alive = call_.keep_alive, .http10 = call_.http10, .date = date, .headers = lines},
                      call_.method == "HEAD"),
         Part::last);
}

void Reply::pass_to(ShardId shard, bool is_read) {
    CHECK(!began_);
    began_ = true;
    mailbox_.post(StatementElsewhere{call_.connection, shard, is_read, call_.body});
}

bool Reply::begin(int status, std::string_view content_type, std::string_view trailers, std::string_view more_fields) {
    CHECK(!began_);
    began_ = true;
    status_ = status;
    const std::string date = http_date(clock_.wall_ms());
    std::string head, fields = call_.headers;
    fields += interface_lines;
    fields += more_fields;
    if (!trailers.empty() && !call_.http10) fields.append("Trailer: ").append(trailers).append("\r\n");
    // HTTP/1.0 knows no chunks: the end of the connection ends the answer.
    append_head(head, {.status = status,
                       .content_type = content_type,
                       .length = call_.http10 ? -2 : -1,
                       .keep_alive = call_.keep_alive && !call_.http10,
                       .http10 = call_.http10,
                       .date = date,
                       .headers = fields});
    return post(std::move(head), Part::more);
}

bool Reply::piece(std::string& bytes) {
    if (bytes.empty()) return !gone_;
    std::string out;
    if (call_.http10) {
        out = std::move(bytes);
    } else {
        out.reserve(bytes.size() + 32);
        append_chunk(out, bytes);
    }
    bytes.clear();
    return post(std::move(out), Part::more);
}

void Reply::end(std::string_view trailers) {
    if (call_.http10)
        post({}, Part::last_and_close);
    else
        post("0\r\n" + std::string(trailers) + "\r\n", Part::last);
}

void Reply::cut() {
    post({}, Part::cut);
}

void handle_call(const RouteContext& context, const Call& call, Reply& reply) {
    CHECK(call.route->handler != nullptr);
    const Result<Parameters> parameters = parse_query(call.query);
    const std::string staleness = call.route->reads_data ? catch_up_with_leader(context) : "";
    Answer answer = call.unreadable ? refused(*call.unreadable)
                    : parameters    ? call.route->handler(context, call, parameters.value(), reply)
                                    : refused(parameters.error());
    if (parameters) audit_call(context, call, parameters.value(), answer);
    if (reply.began()) return;
    answer.headers += staleness;
    // Browsers take a 408 on a connection that they use again for its end, and send the request once more: a query at
    // its deadline would run anew, several times, and its page would hear nothing of it.
    if (answer.status == 408 && call.is_browser) change_status(answer, 504);
    reply.send(std::move(answer));
}

}  // namespace weir::http

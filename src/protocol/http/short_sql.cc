#include "http/detail/short_sql.h"

#include "auth/activity.h"
#include "base/limits.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"

#include <algorithm>
#include <string>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t body_bytes_max = 4 * limits::kib;
constexpr std::int64_t earned_each_us = 2;  // a microsecond of credit
constexpr std::int64_t in_vain_factor = 50;

// What the caller asked to see, or what was committed when it came. A worker's thread can wait for it.
bool is_visible(const Call& call, const SqlRequest& request, const shard::Handle& shard) {
    const LogIndex visible = shard.visible();
    if (request.min_index.empty()) return visible >= call.committed;
    return std::ranges::all_of(request.min_index, [&](const ShardIndex& wanted) {
        return wanted.shard == shard.id() && visible >= wanted.index;
    });
}

}  // namespace

std::optional<Answer> ShortSql::answer(const Call& call) {
    if (call.coding != Coding::identity) return std::nullopt;
    if (parts_.short_reads == nullptr || call.body.size() + call.query.size() > body_bytes_max) return std::nullopt;
    const std::int64_t began_us = call.arrived_us;
    credit_us_ = std::min(credit_us_ + (began_us - earned_until_us_) / earned_each_us, credit_us_max);
    earned_until_us_ = began_us;
    if (credit_us_ <= 0) return std::nullopt;
    auto answer = read(call);
    const std::int64_t took_us = parts_.clock.monotonic_us() - began_us;
    const bool in_vain = !answer && answer.error().code != Errc::unsupported;
    credit_us_ -= in_vain ? took_us * in_vain_factor : took_us;
    if (answer && call.caller.meter != nullptr) call.caller.meter->count_query(took_us);
    return answer ? std::optional(std::move(answer).value()) : std::nullopt;
}

Result<Answer> ShortSql::read(const Call& call) {
    Error not_here{Errc::unsupported, "for a worker"};
    if (call.caller.streams.is_limited()) return not_here;  // only workers know scopes
    if (parts_.activity != nullptr && parts_.activity->audits_reads()) return not_here;
    const auto parameters = parse_query(call.query);
    if (!parameters) return not_here;
    auto parsed = read_sql_request(call.content_type, call.body, parameters.value());
    if (!parsed) return not_here;
    SqlRequest& request = parsed.value();
    if (request.format == ResultFormat::parquet || !request.time_zone.empty()) return not_here;
    // A key that asks for more than it may is refused where other statements are.
    const bool asks_for_more =
        request.rows_max > limits::sql_rows_default || request.timeout_ms > limits::sql_timeout_ms_default;
    if (asks_for_more && call.caller.role != auth::Role::admin) return not_here;
    const shard::Handle& shard = parts_.catalog.home();
    const bool is_current = shard.ready() && shard.knows_read_index() && is_visible(call, request, shard);
    if (!is_current || parts_.queries.held()) return not_here;
    if (const catalog::HealthReport::Ptr health = parts_.catalog.health(); !health->is_all_current()) {
        const auto page = query::parse_page_statement(request.statement);
        if (!page || !health->faults_of(page->table).empty()) return not_here;  // only statements word warnings
    }
    query::QueryRequest query;
    query.sql = std::move(request.statement);
    query.parameters = std::move(request.parameters);
    query.rows_max = request.rows_max;
    query.now_ms = parts_.clock.wall_ms();
    query.append_ms = shard.append_clock_ms();
    TextSink sink(request.format);
    const query::QuerySummary summary = TRY(parts_.short_reads->read(query, sink));
    const ResultEnd end{summary.truncated, index_text(shard.id(), summary.applied_index),
                        static_cast<double>(parts_.clock.monotonic_us() - call.arrived_us) / 1000};
    Answer answer = whole_answer(request.format, sink.writer, end, std::move(sink.text));
    answer.headers += interface_lines;
    return answer;
}

}  // namespace weir::http

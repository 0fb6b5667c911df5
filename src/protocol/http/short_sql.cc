#include "http/detail/short_sql.h"

#include "auth/activity.h"
#include "base/limits.h"
#include "catalog/schema_faults.h"
#include "catalog/wrong_results.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"
#include "http/serving/endpoint.h"

#include <algorithm>
#include <string>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t body_bytes_max = 4 * limits::kib;
constexpr std::int64_t earned_each_us = 2;  // a microsecond of credit
constexpr std::int64_t in_vain_factor = 50;

Error for_a_worker() {
    return {Errc::unsupported, "for a worker"};
}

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
    if (call.coding != Coding::identity || call.body.size() + call.query.size() > body_bytes_max) return std::nullopt;
    return has_credit(call) ? charge(call, read(call)) : std::nullopt;
}

std::optional<Answer> ShortSql::answer(const Call& call, const BoundQuery& query) {
    if (query.rows_max > 0 || !query.time_zone.empty() || !query.customers.empty()) return std::nullopt;
    if (query.endpoint->page_table.empty() || query.endpoint->sql.size() > body_bytes_max) return std::nullopt;
    return has_credit(call) ? charge(call, read(call, query)) : std::nullopt;
}

bool ShortSql::has_credit(const Call& call) {
    credit_us_ = std::min(credit_us_ + (call.arrived_us - earned_until_us_) / earned_each_us, credit_us_max);
    earned_until_us_ = call.arrived_us;
    return parts_.short_reads != nullptr && credit_us_ > 0;
}

std::optional<Answer> ShortSql::charge(const Call& call, Result<Answer> answer) {
    const std::int64_t took_us = parts_.clock.monotonic_us() - call.arrived_us;
    const bool in_vain = !answer && answer.error().code != Errc::unsupported;
    credit_us_ -= in_vain ? took_us * in_vain_factor : took_us;
    if (answer && call.caller.meter != nullptr) call.caller.meter->count_query(took_us);
    return answer ? std::optional(std::move(answer).value()) : std::nullopt;
}

Result<Answer> ShortSql::read(const Call& call) {
    const auto parameters = parse_query(call.query);
    if (!parameters) return for_a_worker();
    auto parsed = read_sql_request(call.content_type, call.body, parameters.value());
    if (!parsed) return for_a_worker();
    SqlRequest& request = parsed.value();
    if (request.format == ResultFormat::parquet || !request.time_zone.empty() || !request.binding.empty() ||
        request.named)
        return for_a_worker();
    // A key that asks for more than it may is refused where other statements are.
    if (request.timeout_ms > limits::sql_timeout_ms_default && call.caller.role != auth::Role::admin)
        return for_a_worker();
    const ResultFormat format = request.format;
    TextSink sink(format);
    const query::QuerySummary summary = TRY(read_page(call, std::move(request), sink));
    const ResultEnd end{summary.truncated, index_text(parts_.catalog.home().id(), summary.applied_index),
                        static_cast<double>(parts_.clock.monotonic_us() - call.arrived_us) / 1000};
    Answer answer = whole_answer(format, sink.writer, end, std::move(sink.text));
    answer.headers += interface_lines;
    return answer;
}

Result<Answer> ShortSql::read(const Call& call, const BoundQuery& query) {
    // A page names one view, so this is all that the scope can hide.
    const auto visible = catalog::within(parts_.catalog.snapshot(), call.caller.streams.without_customers());
    if (visible->source(query.endpoint->page_table) == nullptr) return for_a_worker();
    SqlRequest request;
    request.statement = query.endpoint->sql;
    request.parameters = query.values;
    request.binding = query.endpoint->binding;
    request.rows_max = limits::sql_first_rows;  // a worker knows who may have more
    TextSink sink(query.format);
    if (TRY(read_page(call, std::move(request), sink)).truncated) return for_a_worker();
    return rows_answer(query.format, std::move(sink.text), {});
}

Result<query::QuerySummary> ShortSql::read_page(const Call& call, SqlRequest request, TextSink& sink) {
    Result<sql::StreamScope> scope = scope_for(call.caller.streams, request.customers);
    // Only statements refuse these.
    if (!scope || (call.caller.is_per_customer && !scope.value().has_customers())) return for_a_worker();
    if (parts_.activity != nullptr && parts_.activity->audits_reads()) return for_a_worker();
    const shard::Handle& shard = parts_.catalog.home();
    const bool is_current = shard.ready() && shard.knows_read_index() && is_visible(call, request, shard);
    if (!is_current || parts_.queries.held()) return for_a_worker();
    if (const catalog::HealthReport::Ptr health = parts_.catalog.health();
        !health->is_all_current() || health->schemas().concerns_queries()) {
        const auto page = query::parse_page_statement(request.statement);
        if (!page || !health->faults_of(page->table).empty() ||
            health->schemas().concerns(*health->definitions(), page->table))
            return for_a_worker();  // only statements word warnings
    }
    if (const auto present = parts_.catalog.snapshot(); catalog::has_wrong_results(*present)) {
        const auto page = query::parse_page_statement(request.statement);
        if (!page || !catalog::wrong_results(*present, page->table).empty()) return for_a_worker();
    }
    query::QueryRequest query;
    query.sql = std::move(request.statement);
    query.parameters = std::move(request.parameters);
    if (!request.binding.empty()) query.bindings.push_back({"", std::move(request.binding)});
    query.scope = std::move(scope).value();
    query.rows_max = request.rows_max;
    query.now_ms = parts_.clock.wall_ms();
    query.append_ms = shard.append_clock_ms();
    return parts_.short_reads->read(query, sink);
}

}  // namespace weir::http

#include "http/serving/shared_runs.h"

#include "base/check.h"
#include "base/wire.h"
#include "cluster/shard_calls.h"
#include "definitions/customer_access.h"
#include "http/serving/endpoint.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t kept_results_bytes_max = 16 * limits::mib, kept_result_bytes_max = limits::mib;
constexpr std::size_t run_waiters_max = 1'024;

// Has everything that the answer depends on, apart from the data.
std::string name_of_run(const Call& call, std::uint64_t access_changes) {
    const BoundQuery& query = *call.bound;
    std::string name(query.endpoint->digest.begin(), query.endpoint->digest.end());
    WireWriter out(name);
    out.bytes(call.parameter);
    out.i64(query.endpoint->max_age_ms);
    out.bytes(call.caller.name);
    out.u8(static_cast<std::uint8_t>(call.caller.role));
    out.u8(call.caller.is_per_customer ? 1 : 0);  // an earlier key of this name may have read everything
    for (const std::vector<std::string>& list : {call.caller.streams.entries(), query.customers}) {
        out.u32(static_cast<std::uint32_t>(list.size()));
        for (const std::string& entry : list)
            out.bytes(entry);
    }
    const sql::StreamScope& scope = call.caller.streams;
    out.u8(scope.is_for_no_customer() ? 1 : 0);
    out.u64(scope.has_customers() || scope.is_for_no_customer() || !query.customers.empty() ? access_changes : 0);
    out.u8(call.grant != nullptr ? 1 : 0);
    out.u8(static_cast<std::uint8_t>(query.format));
    out.u8(query.requires_current ? 1 : 0);
    out.u8(query.allows_stale ? 1 : 0);
    out.i64(query.timeout_ms);
    out.i64(query.rows_max);
    out.bytes(query.time_zone);
    out.u64(amount_parameters(query, call.grant.get()));
    // A text with the same digest may have its parameters in another order.
    for (const apply::DeclaredParameter& one : query.endpoint->parameters)
        out.bytes(one.name);
    for (const query::OwnedValue& value : query.values) {
        out.u8(static_cast<std::uint8_t>(value.type));
        out.i64(value.integer);
        out.u64(std::bit_cast<std::uint64_t>(value.real));
        out.bytes(value.text);
    }
    return name;
}

bool has_same_access(const apply::ObjectMap& before, const apply::ObjectMap& after) {
    const auto& kind = *apply::find_catalog_kind(apply::customer_access_kind_name);
    return std::ranges::equal(
        apply::objects_of(before, kind), apply::objects_of(after, kind),
        [](const auto& a, const auto& b) { return a.first == b.first && a.second->body == b.second->body; });
}

obs::Counter served_counter(obs::Metrics& metrics, const char* source) {
    return metrics.counter("weir_served_requests_total",
                           "Requests to saved queries and embedded dashboards, by the source of their result.",
                           {{"source", source}});
}

}  // namespace

std::size_t SharedRuns::Kept::bytes() const {
    constexpr std::size_t overhead_bytes = 512;
    return run.capacity() + answer->answer.body.capacity() + answer->answer.headers.size() + overhead_bytes;
}

SharedRuns::SharedRuns(ServerParts parts, const cluster::Shards* shards, ShortSql& short_sql)
    : parts_(parts),
      shards_(shards),
      short_sql_(short_sql),
      busy_(std::make_shared<const TaggedAnswer>(tagged(refused(
          {Errc::overloaded,
           "too many requests are queued (all tokens together can have 128 waiting queries); try again later"})))),
      ran_(served_counter(parts.metrics, "run")),
      joined_(served_counter(parts.metrics, "shared")),
      reused_(served_counter(parts.metrics, "cache")) {}

std::shared_ptr<const BoundQuery> SharedRuns::bind(const Call& call) {
    // While the log is replayed, the catalog may have old definitions.
    if (call.route->id != RouteId::query_rows || !parts_.catalog.home().ready()) return nullptr;
    if (auto objects = parts_.catalog.snapshot()->objects; objects != objects_) {
        if (objects_ != nullptr && !has_same_access(*objects_, *objects)) ++access_changes_;
        objects_ = std::move(objects);
        endpoints_.clear();
    }
    auto known = endpoints_.find(call.parameter);
    if (known == endpoints_.end()) {
        const auto stored = objects_->find({"query", call.parameter});
        if (stored == objects_->end()) return nullptr;
        Result<Endpoint> made = Endpoint::of_saved(*stored->second);
        known = endpoints_.try_emplace(call.parameter).first;
        if (made) known->second = std::make_shared<const Endpoint>(std::move(made).value());
    }
    Result<Parameters> url = parse_query(call.query);
    if (known->second == nullptr || !url) return nullptr;
    Result<BoundQuery> bound = bind_call(known->second, call, std::move(url).value());
    return bound ? std::make_shared<const BoundQuery>(std::move(bound).value()) : nullptr;
}

SharedRuns::Known SharedRuns::ask(std::unique_ptr<Call> call, Workers& workers) {
    call->bound = bind(*call);
    call->run = call->bound != nullptr ? name_of_run(*call, access_changes_) : std::to_string(++unshared_);
    if (const auto kept = kept_by_run_.find(call->run); kept != kept_by_run_.end()) {
        if (call->arrived_us < kept->second->until_us) {
            reused_.add();
            return {kept->second->answer, (call->arrived_us - kept->second->from_us) / 1'000'000};
        }
        forget(kept->second);
    }
    if (auto page = call->bound != nullptr ? short_sql_.answer(*call, *call->bound) : std::nullopt) {
        ran_.add();
        const auto answer = std::make_shared<const TaggedAnswer>(tagged(std::move(*page)));
        keep(*call, answer);
        return {answer};
    }
    if (const auto running = runs_.find(call->run); running != runs_.end())
        return join(running->second, std::move(call));
    std::vector<Waiter> waiters{{call->connection, call->flow}};
    return {start(std::move(call), std::move(waiters), workers) ? nullptr : busy_};
}

SharedRuns::Known SharedRuns::join(Run& run, std::unique_ptr<Call> call) {
    if (run.waiters.size() + run.next_waiters.size() >= run_waiters_max) return {busy_};
    // With several shards, this one does not know what the others have acknowledged.
    const bool is_current = !cluster::is_sharded(shards_) && parts_.catalog.home().knows_read_index() &&
                            run.call->committed >= call->committed;
    const bool is_young = call->arrived_us - run.call->arrived_us < call->bound->endpoint->max_age_ms * 1000;
    if ((is_current || is_young) && !run.call->flow->hung_up.load()) {
        run.waiters.push_back({call->connection, call->flow});
    } else {
        run.next_waiters.push_back({call->connection, call->flow});
        run.next_call = std::move(call);
    }
    return {};
}

bool SharedRuns::start(std::unique_ptr<Call> call, std::vector<Waiter> waiters, Workers& workers) {
    call->flow = std::make_shared<Flow>();  // the run goes on while anybody waits
    call->query_deadline_us = call->usual_deadline_us();
    if (call->bound != nullptr && call->bound->timeout_ms > 0)
        call->query_deadline_us = call->arrived_us + call->bound->timeout_ms * 1000;
    const std::shared_ptr<Call> shared = std::move(call);
    if (!workers.submit(shared)) return false;
    runs_.emplace(shared->run, Run{shared, std::move(waiters)});
    return true;
}

std::vector<SharedRuns::Delivery> SharedRuns::end(const RunEnded& ended, Workers& workers) {
    auto entry = runs_.extract(ended.run);
    CHECK(!entry.empty());
    Run& run = entry.mapped();
    const bool is_shared = ended.answer != nullptr;
    const auto count = static_cast<double>(run.waiters.size());
    ran_.add(is_shared ? 1 : count);
    joined_.add(is_shared ? count - 1 : 0);
    if (is_shared) keep(*run.call, ended.answer);
    std::vector<Delivery> deliveries;
    deliveries.reserve(run.waiters.size());
    for (const Waiter& waiter : run.waiters)
        deliveries.push_back({waiter.connection, ended.answer, is_shared ? nullptr : run.call});
    if (run.next_call == nullptr) return deliveries;
    run.next_call->arrived_us = parts_.clock.monotonic_us();  // it gets its whole time
    if (start(std::move(run.next_call), run.next_waiters, workers)) return deliveries;
    for (const Waiter& waiter : run.next_waiters)
        deliveries.push_back({waiter.connection, busy_});
    return deliveries;
}

// The age counts from the call's arrival, because the query may have read its rows right then.
void SharedRuns::keep(const Call& call, const AnswerPtr& answer) {
    if (call.bound == nullptr || call.bound->endpoint->max_age_ms == 0 || answer->etag.empty() ||
        answer->answer.body.size() > kept_result_bytes_max)
        return;
    if (const auto old = kept_by_run_.find(call.run); old != kept_by_run_.end()) forget(old->second);
    kept_.push_back({call.run, answer, call.arrived_us, call.arrived_us + call.bound->endpoint->max_age_ms * 1000});
    kept_by_run_.emplace(kept_.back().run, std::prev(kept_.end()));
    kept_bytes_ += kept_.back().bytes();
    while (kept_bytes_ > kept_results_bytes_max)
        forget(kept_.begin());
}

void SharedRuns::forget(std::list<Kept>::iterator kept) {
    kept_bytes_ -= kept->bytes();
    kept_by_run_.erase(kept->run);
    kept_.erase(kept);
}

void SharedRuns::tick(std::int64_t now_us) {
    for (auto& [name, run] : runs_)
        if (std::ranges::all_of(run.waiters, [](const Waiter& waiter) { return waiter.flow->hung_up.load(); }))
            run.call->flow->hung_up.store(true);
    for (auto kept = kept_.begin(); kept != kept_.end();) {
        const auto one = kept++;
        if (one->until_us <= now_us) forget(one);
    }
}

}  // namespace weir::http

#include "cluster/shard_calls.h"

#include "base/limits.h"
#include "base/reason.h"

#include <future>
#include <memory>

namespace weir::cluster {
namespace {

// For each thread: 64 small calls, or one of the largest.
constexpr std::size_t call_line_bytes_max = 64 * limits::mib;
constexpr std::size_t call_cost_bytes = limits::mib;

}  // namespace

std::vector<ShardId> other_shards(const Shards& shards) {
    std::vector<ShardId> others;
    const auto directory = shards.directory();
    for (const ShardRecord& shard : directory->shards)
        if (shard.id != shards.own() && shard.phase == ShardRecord::Phase::ready) others.push_back(shard.id);
    return others;
}

Error failed_in(ShardId shard, Error error) {
    const Errc code = error.code;
    if (code != Errc::timed_out && code != Errc::not_leader && code != Errc::overloaded && code != Errc::recovering &&
        code != Errc::shutting_down)
        return error;
    const std::string number = std::to_string(shard.value);
    if (error.reason != Reason::shard_unavailable || error.subject != number)
        error.detail = concat("shard ", number, " is unavailable: ", error.detail);
    return with_reason(Reason::shard_unavailable, {Errc::not_leader, std::move(error.detail)}, number);
}

std::vector<Result<std::string>> ask_each(Shards& shards, ShardCall kind,
                                          std::vector<std::pair<ShardId, std::string>> asked,
                                          std::chrono::milliseconds timeout) {
    std::vector<std::future<Result<std::string>>> coming;
    for (std::pair<ShardId, std::string>& one : asked) {
        const auto answered = std::make_shared<std::promise<Result<std::string>>>();
        coming.push_back(answered->get_future());
        shards.call(one.first, kind, std::move(one.second), timeout,
                    [answered](Result<std::string> answer) { answered->set_value(std::move(answer)); });
    }
    std::vector<Result<std::string>> answers;
    answers.reserve(coming.size());
    for (auto& answer : coming)
        answers.push_back(answer.get());
    return answers;
}

CallThreads::CallThreads(Shards* shards, std::size_t threads_max)
    : shards_(shards),
      threads_("weir-calls",
               {.threads = threads_max, .cost_max = threads_max * call_line_bytes_max, .starts_on_demand = true}) {}

void CallThreads::serve(ShardCall kind, Answerer answerer) {
    if (shards_ == nullptr) return;
    kinds_.push_back(kind);
    shards_->handle(
        kind, [this, own = std::move(answerer)](const std::string&, std::string request, const Shards::Done& reply) {
            const std::size_t cost = request.size() + call_cost_bytes;
            const auto refuse = [reply] { reply(Error{Errc::shutting_down, "the node is stopping"}); };
            if (!threads_.post([own, reply, bytes = std::move(request)] { reply(own(bytes)); }, cost, refuse))
                reply(Error{Errc::overloaded, "too many requests of other shards are queued; try again later"});
        });
}

void CallThreads::stop() {
    for (const ShardCall kind : std::exchange(kinds_, {}))
        shards_->handle(kind, nullptr);
    threads_.stop();
}

}  // namespace weir::cluster

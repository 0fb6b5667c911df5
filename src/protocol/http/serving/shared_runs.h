// Requests for the rows of a saved query. Equal ones share a run, and a result is kept for its query's `max_age`.
//
// Requests are equal if they have the same definition, values, format, key and scope, and either all or none have a
// token. A request joins a run only if that shows everything that was acknowledged before the request came, or if
// `max_age` allows it. Otherwise it waits for the next run, which begins when this one ends.
//
// A shared result is in memory. If it is too large for that, each request runs on its own and is streamed.
//
// Owner: the loop.
#pragma once

#include "http/detail/call.h"
#include "http/detail/mailbox.h"
#include "http/detail/short_sql.h"
#include "http/detail/workers.h"
#include "obs/metrics.h"

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace weir::http {

struct Endpoint;

class SharedRuns {
  public:
    using AnswerPtr = std::shared_ptr<const TaggedAnswer>;
    struct Known {
        AnswerPtr answer = {};  // null: it comes from end()
        std::int64_t age_s = 0;
    };
    struct Delivery {
        ConnectionId connection;
        AnswerPtr answer;
        std::shared_ptr<const Call> unshared = {};  // instead of the answer: an equal call, to be copied and run
    };

    SharedRuns(ServerParts parts, const cluster::Shards* shards, ShortSql& short_sql);
    // A call that cannot be bound here, such as that of a dashboard, gets a run of its own.
    Known ask(std::unique_ptr<Call> call, Workers& workers);
    std::vector<Delivery> end(const RunEnded& ended, Workers& workers);
    void tick(std::int64_t now_us);  // cancels the runs that nobody waits for, and drops old results

  private:
    struct Waiter {
        ConnectionId connection;
        std::shared_ptr<Flow> flow;
    };
    struct Run {
        std::shared_ptr<const Call> call;
        std::vector<Waiter> waiters;
        std::unique_ptr<Call> next_call = {};  // the latest of those that wait for the next run
        std::vector<Waiter> next_waiters = {};
    };
    struct Kept {
        std::string run;
        AnswerPtr answer;
        std::int64_t from_us = 0, until_us = 0;
        std::size_t bytes() const;
    };

    std::shared_ptr<const BoundQuery> bind(const Call& call);  // null: the handler has to
    bool start(std::unique_ptr<Call> call, std::vector<Waiter> waiters, Workers& workers);
    Known join(Run& run, std::unique_ptr<Call> call);
    void keep(const Call& call, const AnswerPtr& answer);
    void forget(std::list<Kept>::iterator kept);

    ServerParts parts_;
    const cluster::Shards* shards_;  // may be null
    ShortSql& short_sql_;
    std::shared_ptr<const apply::ObjectMap> objects_;  // from which `endpoints_` are
    std::unordered_map<std::string, std::shared_ptr<const Endpoint>> endpoints_;
    std::unordered_map<std::string, Run> runs_;
    std::list<Kept> kept_;  // the oldest first
    std::unordered_map<std::string_view, std::list<Kept>::iterator> kept_by_run_;
    std::size_t kept_bytes_ = 0;
    std::uint64_t unshared_ = 0;
    // Counts the changes to what customers can read. It is part of the name of a customer's run, so no result from
    // before a change is reused after it.
    std::uint64_t access_changes_ = 0;
    const AnswerPtr busy_;
    obs::Counter ran_, joined_, reused_;
};

}  // namespace weir::http

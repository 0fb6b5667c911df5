// The pool of the control plane: a fixed number of threads, each with an inbox for one job at a time. The loop
// knows who is free and keeps what waits, so nothing here is shared but inboxes. Queries of users have threads of their
// own, because they may compute until their deadline, and lists and definitions must not wait behind them. A long
// statement is parsed on a pool thread. If it is a query, it comes back to the loop (QueryFound) and is submitted
// again. Short ones are read here. Writes take the same way to threads of their own (statement/write_turns.h).
//
// Of those threads one caller (Call::who) has half at most, and the last one that is free goes only to a caller who has
// none: so who comes with one query finds a thread beside two callers who take all they get. In the line the caller
// goes first who has fewest queries running, then who has taken least time lately, then who came first.
//
// Calls with a token have two fifths of those threads and half of the line at most, all customers together. Within that
// share, the last free thread is reserved for customers without a running call. While slow queries fill the share,
// one more thread serves the customers who have taken far less time than the owners of those queries.
// Owner: the loop (submit, on_free); the constructor and destructor are for the main thread, before and after the loop
// runs.
#pragma once

#include "catalog/catalog.h"
#include "http/detail/call.h"
#include "http/detail/mailbox.h"
#include "http/detail/recent_time.h"
#include "os/inbox.h"
#include "os/task_pool.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <variant>
#include <vector>

namespace weir::http {

struct ReadAnswer {
    ConnectionId connection;
    shard::Handle* shard = nullptr;
    LogIndex index;  // that brought it: visible, when a worker hears of this
    std::int64_t offset = 0;
};
struct ReturnMemory {};  // that the allocator keeps, to the system
using Job = std::variant<ReadAnswer, ReturnMemory, std::shared_ptr<Call>>;

class Workers {
  public:
    Workers(const RouteContext& context, std::shared_ptr<Mailbox> mailbox, std::size_t threads,
            std::size_t waiting_max);
    ~Workers();  // waits for what runs; what waits is dropped
    // `threads` for queries, as many for everything else; `waiting_max` likewise is of each. Call with is_query() are
    // queries. False: `waiting_max` jobs wait already, or half of the places that are left are the caller's.
    bool submit(Job&& job);
    void on_free(std::size_t worker);
    void on_written(const Call& call);
    void expire(std::int64_t now_us);  // queries whose time went by while they waited are answered
    // Out of the line: what `who` wants of this route, beside queries.
    std::vector<std::shared_ptr<Call>> take_waiting(const std::string& who, RouteId route);

  private:
    struct Worker {
        os::Inbox<Job> inbox{SIZE_MAX};
        std::jthread thread;
        std::shared_ptr<Call> query;  // that runs
        std::int64_t began_us = 0;
    };
    bool is_for_queries(std::size_t worker) const { return worker >= workers_.size() / 2; }
    std::size_t each_max() const { return std::max<std::size_t>(workers_.size() / 4, 1); }  // queries of one caller
    bool submit_query(std::shared_ptr<Call>&& call);
    void start_query(std::size_t worker, std::shared_ptr<Call>&& call);
    void start_next_query(std::size_t worker);
    std::size_t running_of(const std::string& who) const;
    bool has_place_in_line(const Call& call) const;
    bool may_start(const Call& call, std::size_t free) const;  // a query, where `free` threads have none
    bool may_overtake(const Call& call) const;                 // whether it may use the extra thread for tokens
    void control(Job&& job);                                   // a thread that is free, or the line
    bool submit_write(std::shared_ptr<Call>&& call);
    void start_writes();
    void run(std::size_t index);
    void handle(const std::shared_ptr<Call>& call);  // on a thread of the pool

    const RouteContext& context_;
    std::shared_ptr<Mailbox> mailbox_;
    std::size_t waiting_max_;
    std::vector<std::unique_ptr<Worker>> workers_;  // the first half: control
    std::vector<std::size_t> free_control_, free_queries_;
    std::deque<Job> control_;                     // waits
    std::vector<std::shared_ptr<Call>> queries_;  // likewise, in the order in which they came
    RecentTime<std::string> taken_;               // by queries, of each caller
    std::vector<std::shared_ptr<Call>> writes_;   // those that wait, in the order in which they came
    statement::WriteTurns write_turns_;
    SpoolSpace spools_;
    os::TaskPool senders_{"weir-http-send", {.threads = answer_spools_max, .starts_on_demand = true}};
    os::TaskPool writers_{"weir-http-write", {.threads = statement::WriteTurns::threads, .starts_on_demand = true}};
};

}  // namespace weir::http

// How a session reaches our SQL: it translates queries, and runs statements into spools. Everything here blocks.
//
// Owner: each thread that runs statements has an Engine. Positions count bytes in the command's text.
#pragma once

#include "auth/authenticator.h"
#include "pgsql/translate.h"
#include "postgres/command.h"
#include "postgres/spool.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace weir::statement {
struct Context;
}

namespace weir::postgres {

// One statement of one caller.
struct Job {
    const auth::Caller& caller;
    Budget& memory;
    std::int64_t began_us = 0, timeout_ms = 0;
    const std::atomic<bool>& is_cancelled;
    const std::atomic<bool>& has_left;  // the client has closed its connection
};

struct Answer {
    std::vector<pgsql::Column> columns = {};
    std::shared_ptr<Spool> rows = nullptr;  // null: the statement is no read
    std::vector<std::string> warnings = {};
    std::int64_t changed = 0;  // rows, of an INSERT or DELETE
};

class Engine {
  public:
    Engine(const statement::Context& context, SpoolSpace& space) : context_(context), space_(space) {}

    // In a cluster another node may have changed a stream, so the next translation asks for the columns again.
    void begin_turn();
    Checked<pgsql::Translation> translate(const Job& job, const std::string& text, pgsql::Session session,
                                          std::span<const pgsql::Parameter> parameters);
    Checked<Answer> run_query(const Job& job, const std::string& text, const pgsql::Translation& translation);
    Checked<Answer> run_own(const Job& job, const Command& command);

  private:
    Checked<> read_relations(const Job& job, bool of_this_shard);

    const statement::Context& context_;
    SpoolSpace& space_;
    // What the last caller may read, and when that was so.
    std::vector<pgsql::Relation> relations_;
    sql::StreamScope scope_;
    std::weak_ptr<const void> snapshot_;  // the catalog's
};

Problem cancelled_by_client();
Problem out_of_time();

}  // namespace weir::postgres

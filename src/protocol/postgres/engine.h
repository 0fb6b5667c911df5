// How a session reaches our SQL: it translates queries, and runs statements into spools. Everything here blocks.
//
// Owner: each thread that runs statements has an Engine. Positions count bytes in the command's text.
#pragma once

#include "auth/authenticator.h"
#include "base/warning.h"
#include "pgsql/translate.h"
#include "postgres/backends.h"
#include "postgres/command.h"
#include "postgres/spool.h"
#include "statement/execute.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::postgres {

// One statement of one caller.
struct Job {
    const auth::Caller& caller;
    Budget& memory;
    std::int64_t began_us = 0, timeout_ms = 0;
    const std::atomic<bool>& is_cancelled;
    const std::atomic<bool>& has_left;                       // the client has closed its connection
    catalog::Health worst_health = catalog::Health::behind;  // by weir.require_current and weir.allow_stale
    bool is_strict = false;                                  // weir.strict
};

struct Answer {
    std::vector<pgsql::Column> columns = {};
    std::shared_ptr<Spool> rows = nullptr;  // null: the statement is no read
    Warnings warnings = {};
    std::int64_t changed = 0;  // rows, of an INSERT, UPDATE or DELETE
    bool has_changed = false;  // something that is stored, as far as this node knows
};

// Makes the error and the warnings quote the client's SQL, and not its translation.
void respell_messages(Checked<Answer>& answer, const pgsql::Translation& translation);

// How one of our own statements runs.
struct OwnStatement {
    std::string text;
    bool is_translated = false;                               // the client has not written `text`
    std::string time_zone = {};                               // as in statement::Request
    statement::HeldRows* held = nullptr;                      // as there
    bool holds_edits = false;                                 // as in statement::Request
    const statement::HeldRows* earlier = nullptr;             // as there
    std::vector<const statement::HeldRows*> reads_held = {};  // as in statement::held_table()
};

class Engine {
  public:
    enum class Kind : std::uint8_t {
        query,
        quick,  // serves sessions while they get no turn, and takes none of the users' query workers
        write,  // stores rows, and so may wait for a stream that is slowed
    };
    Engine(const statement::Context& context, SpoolSpace& space, const Backends& backends, Kind kind)
        : context_(context), space_(space), backends_(backends), kind_(kind) {}

    Kind kind() const { return kind_; }
    const statement::Context& context() const { return context_; }

    // In a cluster another node may have changed a stream, so the next translation asks for the columns again.
    void begin_turn();
    // It fails if the relations cannot be looked up. What is wrong with the command is in the translation. Relations
    // for which `is_hidden` says true do not exist.
    Checked<pgsql::Translation> translate(const Job& job, const Command& command, pgsql::Session session,
                                          std::span<const pgsql::Parameter> parameters,
                                          const std::function<bool(std::string_view)>& is_hidden = {});
    // Returns the text of one of our own statements. In the query of a CREATE, public.t becomes t, unless a relation
    // has the former name. The last two are for with_column_clauses().
    std::string own_text(const Job& job, const Command& command, bool set_if_absent = true,
                         std::vector<std::string>* notices = nullptr);
    // A quick engine gives up after a second, with an empty problem. `held` is as in statement::held_table().
    Checked<Answer> run_query(const Job& job, const std::string& text, const pgsql::Translation& translation,
                              const std::string& time_zone, std::span<const statement::HeldRows* const> held = {});
    Checked<Answer> run_own(const Job& job, const Command& command, const OwnStatement& own);
    // Refuses Outline::deletes_all for anything but a table. One statement must not empty a stream by accident.
    Checked<> check_deletes_all(const Job& job, const Command& command);
    Checked<bool> is_declared_table(const Job& job, std::string_view name);
    Checked<bool> may_be_table(const Job& job, std::string_view name);  // false: it is known to be a stream
    Checked<> check_held(const statement::HeldRows& rows) const;
    Checked<Answer> store_held(const Job& job, statement::HeldRows rows);

    // For checks. Neither appears in the query log.
    Checked<pgsql::Relation> relation(const Job& job, std::string_view name);
    Checked<std::int64_t> count_rows(const Job& job, std::string query);

  private:
    Checked<> read_relations(const Job& job, bool of_this_shard);

    const statement::Context& context_;
    SpoolSpace& space_;
    const Backends& backends_;
    const Kind kind_;
    // What the last caller may read, and when that was so.
    std::vector<pgsql::Relation> relations_;
    sql::StreamScope scope_;
    std::weak_ptr<const void> snapshot_;  // the catalog's
};

Problem problem_of(const Error& error);
Problem no_relation(std::string_view name);
Problem cancelled_by_client();
Problem out_of_time();

}  // namespace weir::postgres

// A client's session after its login: messages in, messages out. session.cc has the flow of messages, portals.cc
// what each command does, changes.cc our own statements, batches.cc statements with a kept plan, attempts.cc the edits
// of a batch without BEGIN, and copying.cc COPY FROM.
//
// A simple query is a Parse, a Bind, a Describe and an Execute for each of its statements. A cursor is a portal. A
// transaction has no snapshot: every statement reads the newest data. It holds the rows that it writes, and its queries
// see them. Above READ COMMITTED, it fails if what it has read changes. A batch without BEGIN holds rows too, and ends
// with a Sync or with its simple query.
//
// Owner: one thread at a time, which may block. The flag and the backend are for any thread.
#pragma once

#include "auth/authenticator.h"
#include "base/clock.h"
#include "obs/metrics.h"
#include "postgres/backends.h"
#include "postgres/copy_reader.h"
#include "postgres/engine.h"
#include "postgres/held_inserts.h"
#include "postgres/kept_plans.h"
#include "postgres/script.h"
#include "postgres/variables.h"
#include "postgres/wire.h"
#include "statement/copy_in.h"
#include "statement/read_versions.h"
#include "statement/write_turns.h"

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::postgres {

// What all sessions of a port share.
struct Commons {
    const statement::Context& context;
    Clock& clock;
    SpoolSpace& space;
    SharedPlanning& planning;
    std::int64_t timeout_ms = 0, started_at_ms = 0;
    Budget memory{64 << 20};  // prepared statements, portals, savepoints, rows that wait, and large messages
    obs::Counter statements = {}, errors = {}, rows = {}, planned = {};
};

class Session {
  public:
    // What it needs to go on.
    enum class Need : std::uint8_t {
        input,
        room,    // the output has to leave first
        engine,  // or a call without one, after a cancel or the deadline
        turn,    // the same, and a quick engine will not do
        write,   // the same, and it must be an engine for write()
        pause,   // a call after a moment
        end,
    };

    Session(Commons& commons, auth::Caller caller, std::shared_ptr<Backend> backend, Variables variables);

    // Handles the messages in `input`, and removes them. It runs at most one statement on `engine`, which may be null.
    // `is_on_loop`: it stops before anything but a batch or a Sync.
    Need advance(Engine* engine, bool is_on_loop = false);
    void put_ready();  // ReadyForQuery
    void warn_of_initial_settings();

    bool has_input() const;  // with Need::input: `input` has something to handle
    // With has_input(): it is the beginning of a batch, and the client has not yet asked for the answers.
    bool gathers_batch();
    bool is_quick() const;  // with has_input(): it is a small batch, which the loop may run
    bool is_copying() const { return copying_.has_value(); }
    std::string copy_progress() const;  // for the end of an error's message; empty: no COPY is running

    const std::shared_ptr<Backend>& backend() const { return backend_; }
    const auth::Caller& caller() const { return caller_; }
    std::int64_t deadline_us() const { return began_us_.value_or(0) + timeout_ms() * 1000; }  // with Need::engine
    const statement::Write& write() const { return write_; }                                  // with Need::write
    BackendState state() const;                                                               // while it needs input
    std::string application() const { return variables_.value("application_name"); }
    std::size_t portal_count() const { return portals_.size() - portals_.count(""); }  // those with a name
    std::int64_t held_rows() const { return held_.count(); }

    std::string input, output;
    std::atomic<bool> has_left{false};

  private:
    struct Prepared {
        Command command;
        std::int64_t text_character = 0;  // where the command's text begins in what the client has sent; -1: nowhere
        std::vector<pgsql::Type> parameters = {};
        std::vector<bool> is_open = {};  // of our own statement: the client has not given this parameter a type
        std::optional<std::vector<pgsql::Column>> columns = std::nullopt;  // those that the client may have been told
        Share share;
        mutable KeptPlan kept = {};
        mutable Share plan_share;
        std::string parsed = {};  // of an unnamed statement that has come before: its key in `unnamed_`
    };
    struct HeldReads {
        std::vector<std::string> streams = {};  // whose held rows the translation reads (statement/held_query.h)
        // The relations that the translation reads without held rows; nullopt: unknown.
        std::optional<std::vector<std::string>> stored = {};
    };
    struct Portal {
        std::shared_ptr<const Prepared> prepared;
        Share share;
        pgsql::Translation translation = {};
        std::vector<std::string> further_parts = {};  // of a long INSERT, after the one in `translation`
        std::optional<std::vector<pgsql::Column>> columns = std::nullopt;
        HeldReads held = {};
        // Outside a block, Execute decides whether it reads held rows. It then needs these, and keeps the translation.
        std::optional<std::vector<pgsql::Parameter>> parameters = std::nullopt;
        std::optional<pgsql::Translation> without_held = std::nullopt;
        std::vector<bool> binary = {};
        std::shared_ptr<Spool> rows = nullptr;  // those of a FETCH are its cursor's
        std::int64_t rows_left = all_rows;
        std::uint64_t number = 0;  // counts portals and savepoints in the order of their creation
        bool has_run = false, is_cursor = false;
    };
    struct Savepoint {
        std::optional<std::string> name;  // none: the transaction's beginning
        Variables variables;
        std::uint64_t number = 0;
        HeldInserts::Mark held;
        Share share;
    };
    struct Sending {
        std::shared_ptr<Portal> portal;
        std::int64_t rows_max = 0, sent = 0;
    };
    struct Script {  // a simple query
        std::string text;
        std::size_t at = 0;
        std::int64_t character = 0;  // the same place
        bool has_checked_names = false;
    };
    struct Copying {
        std::string stream;
        CopyReader reader;
        std::unique_ptr<statement::CopyIn> target;
        Share share;
        std::size_t name_bytes = 0;  // what the names of the columns add to each event
        std::int64_t began_us = 0;
        std::string batch = {};  // the rows that are read and not stored
        bool is_due = false, has_ended = false;
    };
    struct Attempt {  // see attempts.cc
        Share share;
        // The session as it was before.
        std::map<std::string, std::shared_ptr<const Prepared>, std::less<>> prepared;
        std::map<std::string, std::shared_ptr<Portal>, std::less<>> portals;
        std::vector<statement::HeldRows> held;
        std::size_t output_at = 0;  // where its part of `Session::output` begins
        std::vector<std::shared_ptr<Portal>> unused_portals = {};
        std::optional<std::pair<std::size_t, std::int64_t>> script_at = std::nullopt;  // as in Script

        std::deque<std::string> input = {};     // the messages that it has handled, in pieces
        std::string output = {};                // the answers of earlier calls of advance()
        std::vector<std::string> unnamed = {};  // the keys that it has added to `unnamed_`
        std::size_t input_bytes = 0;
        std::int64_t rows_read = 0;  // held rows that its statements may have decoded
        bool is_full = false, has_erased = false;
    };
    struct Execution;
    enum class BatchKind : std::uint8_t { reads, holds, stores };
    enum class Isolation : std::uint8_t { read_committed, repeatable_read, serializable };
    using Done = std::vector<std::pair<std::string, std::int64_t>>;  // changes, and their rows

    // session.cc
    void show_activity(const Command* running);  // null: it is idle
    Checked<> handle(const Message& message);
    Checked<> run_script(Script& script);
    Checked<> on_parse(const Message& message);
    static Checked<std::vector<pgsql::Parameter>> parameters_of(const Prepared& prepared, const Message& bind);
    Checked<> on_bind(const Message& message);
    Checked<> on_describe(const Message& message);
    Checked<> on_sync();
    Checked<> send_rows(Sending& sending);
    void fail(Problem problem);
    bool shows(std::string_view severity) const;  // by client_min_messages
    void notify(const char* severity, const char* state, const Warnings& warnings);
    Checked<> set_variable(std::string_view name, const std::optional<std::string>& value, bool is_local);
    void notify(WarningCode code, std::string text);                                    // as a NOTICE
    void put_warning(const char* severity, const char* state, const Warning& warning);  // whatever shows() says
    std::int64_t timeout_ms() const;
    void settle_caller();  // by the variables
    // Without an engine it fails with an empty problem, and the step is repeated. So call it before changing anything.
    Checked<Job> begin_job(bool needs_turn = false);
    // The same for a step that may store the held rows, and those of `target` unless it is empty.
    Checked<Job> begin_write(std::string_view target, bool keeps_worker = false);
    Checked<Job> begin_write(const Command& change);
    Checked<Share> reserve(std::size_t bytes);

    // portals.cc
    Checked<std::shared_ptr<Prepared>> prepare(std::string_view text, std::int64_t character);
    pgsql::Session dialect_session() const;
    Checked<pgsql::Translation> translate(const Prepared& prepared, std::span<const pgsql::Parameter> parameters);
    Checked<std::optional<std::vector<pgsql::Column>>> columns_without_query(const Command& command);
    Checked<std::shared_ptr<Portal>> bind(const std::shared_ptr<const Prepared>& prepared,
                                          std::span<const pgsql::Parameter> parameters);
    Checked<std::shared_ptr<Portal>> find_portal(std::string_view name);
    Checked<std::shared_ptr<const Prepared>> find_prepared(std::string_view name);
    Checked<> check_not_failed(const Command& command) const;
    Checked<> execute(const std::shared_ptr<Portal>& portal, std::int64_t rows_max);
    Checked<> run(Portal& portal, std::string& tag);
    Checked<> run_query(Portal& portal);
    Checked<> run_show(Portal& portal);
    Checked<> run_fetch(Portal& portal);
    Checked<> run_transaction(const Command& command, std::string& tag);
    Checked<> run_savepoint(const Command& command);
    Checked<> add_savepoint(const std::optional<std::string>& name);
    Checked<> set_variables(const Command& command);
    void roll_back_to(const Savepoint& savepoint);
    void end_transaction();
    Isolation isolation() const;                                                   // read_committed outside of a block
    Checked<> note_reads(const Job& job, std::span<const std::string> relations);  // before a statement reads

    // changes.cc
    // An INSERT ... VALUES that is too long for one statement becomes several, and all but the first go to `further`.
    Checked<pgsql::Translation> translate_change(const Prepared& prepared, std::span<const pgsql::Parameter> parameters,
                                                 std::vector<std::string>& further);
    // Nothing: the INSERT cannot be divided.
    Checked<std::optional<pgsql::Translation>> translate_in_parts(Command command,
                                                                  std::span<const pgsql::Parameter> parameters,
                                                                  std::vector<std::string>& further);
    // Falls back on Weirhouse's dialect for a change whose translation has failed with `why`.
    Checked<> describe_parameters(Prepared& prepared);
    // `has_constant_query`: the query of an INSERT may read no stream, table or view.
    Checked<> check_may_change(const Command& command, bool has_constant_query = true) const;
    Checked<> run_own(Portal& portal, std::string& tag);
    // Returns how many were stored, if that has happened at once and they were the only ones.
    Checked<std::optional<std::int64_t>> hold(Engine& engine, const Job& job, statement::HeldRows rows);
    Checked<> store_held();  // calls begin_job() if there are rows
    Checked<std::int64_t> store_held(Engine& engine, const Job& job);
    Checked<std::int64_t> store_streams(Engine& engine, const Job& job);
    // Translates a transaction's query or change again, so that it reads the held rows.
    Checked<HeldReads> include_held_rows(const Command& command, std::span<const pgsql::Parameter> parameters,
                                         pgsql::Translation& translation);
    Checked<std::vector<const statement::HeldRows*>> rows_of(const HeldReads& reads) const;
    bool misses_held_rows(const HeldReads& reads) const;
    Checked<> check_shows_held_rows(Engine& engine, const Job& job, const Portal& portal) const;
    Checked<> check_sees_held_rows(const Portal& portal);
    void note_done(const std::string& what, std::int64_t rows);
    std::string done_text() const;  // for the end of an error's message
    // For a ROLLBACK: if something stays, it returns an error for the end of the ROLLBACK, or warns after another
    // error.
    Checked<> check_changes_after(std::uint64_t number);

    // batches.cc
    std::shared_ptr<const Prepared> planned_statement(
        std::string_view bytes) const;  // of a Parse or Bind; null: no plan
    bool begins_batch(std::string_view bytes) const;
    std::optional<Execution> execution_at(std::string_view bytes) const;
    std::optional<BatchKind> batch_kind(const Prepared& prepared) const;  // nothing: it needs the general way
    // `size` gets how many bytes it has handled. If that is none, it sets `general_bytes_`.
    Checked<> run_batch(std::string_view bytes, bool may_wait_for_input, std::size_t& size);
    std::optional<std::int64_t> run_planned(statement::RowBatch& batch, statement::RowTools& tools,
                                            const Execution& execution);
    Checked<bool> keep_batch(statement::RowBatch& batch, bool stores);
    // Some drivers parse the unnamed statement for each execution. Returns the same one from before if its plan still
    // holds. Otherwise `parsed` gets its key if it has come before.
    std::shared_ptr<const Prepared> parsed_before(const Message& parse, std::string& parsed);
    // After a statement that had no warning. `catalog` is SharedPlanning::catalog() from before it ran.
    void keep_plan(Engine& engine, const Job& job, const Portal& portal, const std::shared_ptr<const void>& catalog);

    // attempts.cc
    bool may_attempt() const { return savepoints_.empty() && failed_attempts_ < attempts_max; }
    bool erases(const Command& command) const;  // outside a block, it is a DELETE that cannot be held
    // Before a statement outside a block. False: the held rows must be stored first.
    Checked<bool> join_batch(Portal& portal);
    Checked<bool> read_held_rows(Portal& portal);  // false: it would miss some
    Checked<> run_in_attempt(Portal& portal, std::string& tag);
    void begin_attempt(std::size_t output_at);
    void note_handled(Attempt& attempt, std::string_view handled);
    Checked<> check_can_store(const Attempt& attempt);
    Problem give_up_attempts();
    bool repeats_attempt(const Problem& problem) const { return attempt_ && problem.state == "40001"; }
    void repeat_attempt();  // `input` must begin with the first message that is not handled
    void drop_attempt();    // with its answers
    void end_attempt();     // its answers may leave

    // copying.cc
    Checked<std::vector<pgsql::Column>> copied_columns(const Job& job, const Command& command);
    Checked<> begin_copy(const Command& command);
    // Handles the beginning of `bytes`, which is CopyData or a part of it. `size` gets how much that was.
    Checked<> on_copy_data(std::string_view bytes, std::size_t& size);
    Checked<> handle_in_copy(Copying& copying, const Message& message);
    Checked<> store_copied(Copying& copying);
    void end_copy();

    static constexpr int attempts_max = 3;

    Commons& commons_;
    auth::Caller caller_;  // only `careful` and the customer in `streams` change
    const sql::StreamScope key_scope_ = caller_.streams;
    const std::shared_ptr<Backend> backend_;
    Budget memory_;
    Variables variables_;
    std::vector<Variables::Pair> reported_;
    std::string reported_settings_;  // Variables::key_of_plans() at that time
    std::map<std::string, std::shared_ptr<const Prepared>, std::less<>> prepared_;
    std::map<std::string, std::shared_ptr<const Prepared>, std::less<>> unnamed_;  // with plans, by text and types
    std::array<std::size_t, 64> unnamed_hashes_{};                                 // of recent ones
    std::map<std::string, std::shared_ptr<Portal>, std::less<>> portals_;
    std::vector<Savepoint> savepoints_;  // empty: no transaction is open
    HeldInserts held_{memory_};
    statement::ReadVersions reads_;
    Done done_, lasting_;            // of this batch, and of this transaction
    std::uint64_t last_change_ = 0;  // its number among portals and savepoints
    std::uint64_t last_copy_ = 0;    // the same for a COPY that has succeeded; 0: this transaction has none
    bool ends_batch_ = false;        // the present statement is known to be its last
    bool is_awaited_ = false;        // it is the last, or a Flush follows it
    std::uint64_t last_number_ = 0;
    bool has_failed_ = false;   // the open transaction
    bool awaits_sync_ = false;  // after an error in the extended protocol
    std::optional<Script> script_;
    std::optional<Sending> sending_;
    std::optional<Copying> copying_;
    std::optional<Attempt> attempt_;
    int failed_attempts_ = 0;                 // since rows were last stored, in this batch
    std::deque<std::string> repeated_input_;  // it comes after `input`, and before anything new
    std::size_t copy_data_left_ = 0;          // of the CopyData that has begun. After an error it is dropped
    std::size_t general_bytes_ = 0;           // at the beginning of the input, which a batch has declined
    std::size_t gathered_bytes_ = 0;          // of the input, that gathers_batch() has looked at
    Need wanted_ = Need::engine;              // by a step that has failed with an empty problem
    statement::Write write_;                  // what it last wanted an engine for
    Engine* engine_ = nullptr;                // during advance()
    std::optional<std::int64_t> began_us_;    // since when the present statement has wanted an engine
};

inline constexpr pgsql::Type type_named_unknown{705};

bool have_same_types(const std::vector<pgsql::Column>& a, const std::vector<pgsql::Column>& b);
Problem changed_columns();
Problem out_of_memory();

}  // namespace weir::postgres

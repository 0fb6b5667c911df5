// One statement on its way, and what runs each kind.
#pragma once

#include "base/message.h"
#include "definitions/plain_view.h"
#include "os/progress.h"
#include "sql/statement.h"
#include "statement/execute.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::statement {

class Returning;

struct Run {
    const Context& context;
    const auth::Caller& caller;
    const Request& request;
    query::ResultSink& sink;
    bool shows = false;                       // it is SHOW, which lists what the shards that answer have
    const query::TableRows* table = nullptr;  // that a query may read besides the others
    Returning* returning = nullptr;           // of a change that has the clause
    bool refuses_doubts = false;              // as in query::QueryRequest. The server's own queries do not
};

inline constexpr std::chrono::seconds insert_patience{3600};  // for an INSERT that runs on another node

// Gives whole rows to a function, which may refuse one.
class RowTaker final : public query::ResultSink {
  public:
    using Take = std::function<Status(const std::vector<store::Value>&)>;
    RowTaker(Take take, std::function<bool()> is_wanted) : take_(std::move(take)), is_wanted_(std::move(is_wanted)) {}

    bool columns(const std::vector<query::QueryColumn>& columns) override {
        described = columns;
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        if (status) status = take_(values);
        return status.has_value();
    }
    bool part(const query::RowPart& part) override;  // insert.cc
    bool wanted() override { return is_wanted_(); }

    std::vector<query::QueryColumn> described;
    Status status;

  private:
    Take take_;
    std::function<bool()> is_wanted_;
    std::vector<query::OwnedValue> parts_;
};

// Gives each row to a function, if it has one. The query stops when `is_wanted` says so.
class EachRow final : public query::ResultSink {
  public:
    using OnRow = std::function<void(const std::vector<store::Value>&)>;
    explicit EachRow(OnRow on_row = {}, std::function<bool()> is_wanted = {})
        : on_row_(std::move(on_row)), is_wanted_(std::move(is_wanted)) {}
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        if (on_row_) on_row_(values);
        return wanted();
    }
    bool wanted() override { return !is_wanted_ || is_wanted_(); }

  private:
    OnRow on_row_;
    std::function<bool()> is_wanted_;
};

// gather.cc, with several shards. Adds the tables of other shards to `query`. If it has to run in another shard, runs
// it there and returns the result (query/sent_rows.h).
Result<std::optional<std::string>> gather(const Run& run, query::QueryRequest& query, Freshness& freshness);
// The result of a query over system tables, whatever the caller's key may see.
Result<query::TableRows> ask_first_shard(const Run& run, std::string text);
Result<query::TableRows> explain_in_shard(const Run& run, ShardId shard, Warnings& warnings);  // EXPLAIN EVENTS
Result<std::string> answer_rows(const Context& context, std::string_view bytes);

// visible.cc. The rows of sys.dashboards for a limited key. A worker cannot choose them: it knows only one shard.
Result<query::TableRows> visible_dashboards(const Run& run);

// read.cc. A read waits for what the caller asked to see, or a while for what was committed when the request came.
Result<Freshness> wait_for_writes(const Context& context, const Request& request, std::int64_t left_ms);
// `candidate`: see ExpandedQuery::make().
Result<query::QuerySummary> read_rows(const Run& run, query::Pool& pool, std::string text, query::ResultSink& sink,
                                      const apply::PlainView* candidate = nullptr);
query::Asker asker_of(const auth::Caller& caller);  // for the query log
Outcome perform(const Run& run, const sql::Select& select);
Outcome perform(const Run& run, const sql::Show& show);
Outcome perform(const Run& run, const sql::CancelQuery& cancel);

// explain/explain_events.cc. The rows are made in the stream's shard, and a query of this table then gives them out.
inline constexpr const char* explanation_table = "sys.explanation";
Result<query::TableRows> explain_here(const Run& run, const sql::ExplainEvents& explain, Warnings& warnings);
Outcome perform(const Run& run, const sql::ExplainEvents& explain);

// change.cc. The caller is an admin; each applies the key's scope itself.
Outcome perform(const Run& run, const sql::CreateStream& create);
Outcome perform(const Run& run, const sql::CreateView& create);
Outcome perform(const Run& run, const sql::AlterStream& alter);
Outcome perform(const Run& run, const sql::DropObject& drop);
Outcome perform(const Run& run, const sql::RebuildView& rebuild);
Outcome perform(const Run& run, const sql::AlterView& alter);
Outcome perform(const Run& run, const sql::RefreshView& refresh);
Outcome perform(const Run& run, const sql::ChangeOmissions& alter);
Outcome perform(const Run& run, const sql::FlushView& flush);
Outcome perform(const Run& run, const sql::ChangeConnector& change);
Outcome perform(const Run& run, const sql::ChangeAlert& change);

// insert.cc. The caller is a writer. The result is one row: how many events were stored.
Outcome perform(const Run& run, const sql::Insert& insert);
Outcome store_rows(const Run& run, HeldRows rows);
Result<record::StreamPtr> writable_stream(const Context& context, const auth::Caller& caller, const std::string& said);
Status check_rate_limit(const Run& run);                // overloaded
Error lost_its_name(const std::string& stream);         // conflict
std::string without_values(const sql::Insert& insert);  // for logs, which no MASK or DELETE covers
Error for_query_log(Error error);                       // without the values of a refused row, for the same reason

// update.cc. The caller is a writer. The result is one row: how many rows were changed.
Outcome perform(const Run& run, const sql::Update& update);

// held_rows.cc and copy_in.cc. A call to insert in another shard begins with the caller and a step.
enum class InsertStep : std::uint8_t { run, hold, store, copy, copy_new_keys };
Result<std::string> ask_to_insert(cluster::Shards& shards, ShardId shard, const std::string& call);
Result<std::string> answer_copy(const Context& context, const auth::Caller& caller, InsertStep step, MessageReader& in);

// delete.cc
Outcome perform(const Run& run, const sql::DeleteRows& deletion);

// indexes.cc. The caller is an admin.
Outcome perform(const Run& run, const sql::CreateIndex& create);
Outcome perform(const Run& run, const sql::DropIndex& drop);

// saved.cc. The caller is an admin.
Outcome perform(const Run& run, const sql::ChangeSaved& change);

// plain_views.cc
Outcome perform(const Run& run, const sql::CreatePlainView& create);
// field_view.cc. Creates the view of AS FIELDS OF.
Outcome create_field_view(const Run& run, sql::CreatePlainView create);

// account.cc. After a change, it waits briefly until its audit row is stored.
void account(const Run& run, const sql::Statement& statement, const Outcome& outcome, std::int64_t began_us);

// The outcome of a statement without rows.
Outcome changed(const Run& run, const Result<catalog::Changed>& change);

// Between two looks at something that tells nobody when it changes.
inline void pause_statement() {
    os::Progress never;
    (void)never.wait_for(1, std::chrono::milliseconds(20));
}

}  // namespace weir::statement

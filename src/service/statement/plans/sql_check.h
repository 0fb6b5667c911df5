// Which stored SQL works with the definitions of one moment, and which a statement has broken. The query's worker has
// the last word (query/bindings.h). With several shards these ask the others, so they block.
#pragma once

#include "definitions/stored_sql.h"
#include "statement/detail/run.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::statement {

std::string title_of(const apply::StoredSql& object, const apply::StoredText& text);  // dashboard d (tile "Visits")

// It ignores the caller's scope. `context` outlives it.
class SqlCheck {
  public:
    // `looks_ahead`: a view that is being replaced has the columns of its replacement.
    explicit SqlCheck(const Context& context, bool looks_ahead = false);
    SqlCheck(const SqlCheck&) = delete;

    const catalog::CatalogSnapshot& definitions() const { return *present_; }
    const apply::ObjectMap& objects() const { return *present_->objects; }
    // Returns one object without a body for each text of another shard that answers.
    std::vector<apply::StoredSql> objects_elsewhere();

    // Errors: a drift, also in a plain view that it reads; not_found (a table that it has read is gone).
    Status works(const sql::BoundSql& text);
    // Binds the names that had no meaning yet. Returns whether the new binding should be stored.
    bool complete(apply::StoredSql& object);

    apply::Relations relations;

  private:
    const sql::TableShape* find_table(std::string_view name);
    const sql::TableShape* describe(const std::string& name);
    std::optional<sql::BoundSql> find_view(const std::string& name);
    Run own_run();

    const Context& context_;
    const std::shared_ptr<const catalog::CatalogSnapshot> present_;
    const bool looks_ahead_;
    const auth::Caller caller_{.peer = {}, .name = {}, .role = auth::Role::admin};
    Request request_;
    EachRow no_rows_;
    sql::TableShape shape_;
    std::set<std::string> unanswered_;     // names whose shard is down; in lower case, as below
    std::map<std::string, Status> views_;  // what works() has found
};

Status plain_view_works(const Context& context, const std::string& name);  // as SqlCheck::works()

// Predicts whether the next run accepts the query's names and the types of its result.
Status refreshed_view_works(SqlCheck& check, const sql::CreateView& view);

// Compares which stored SQL works before and after a statement, so it must be constructed before that runs. It does
// nothing unless the statement can change what a name means.
class SqlWatch {
  public:
    SqlWatch(const Run& run, const sql::Statement& statement);
    // Binds what the statement has given a meaning, and warns of what it has broken.
    void finish(Outcome& outcome);

  private:
    struct Watched {
        apply::StoredSql object;
        std::vector<Status> worked;  // by text
    };
    void complete(SqlCheck& check, apply::StoredSql& object);

    const Run& run_;
    record::StreamPtr altered_;  // as it was; may be null
    std::vector<Watched> watched_;
    std::map<std::string, Status> refreshed_;  // whether the query of each refreshed view worked
    bool may_store_ = true;
};

}  // namespace weir::statement

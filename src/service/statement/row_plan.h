// Runs simple statements (pgsql/row_statement.h) from a plan, in this process and many at a time.
//
// A plan is only made of a statement that execute() has just run without a warning, and is only used for the same
// caller, settings and catalog. So all checks that depend on nothing else have passed. What depends on values, rows
// or health is checked each time. A plan reports no error and no doubt of its own: it declines, and has then changed
// nothing, so that execute() can run the statement and say what is wrong.
//
// Owner: one thread at a time.
#pragma once

#include "pgsql/row_statement.h"
#include "query/look_ups.h"
#include "statement/execute.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

namespace weir::statement {

// Says whether a plan of one snapshot also holds for the other.
bool is_same_for_plans(const catalog::CatalogSnapshot& a, const catalog::CatalogSnapshot& b);

// What a batch works with. It is costly to make, and serves one batch after the other.
struct RowTools {
    std::unique_ptr<query::LookUps> look_ups;
    DecodeLines decode;
};

class RowPlan {
  public:
    enum class Kind : std::uint8_t {
        query,
        lock,    // SELECT ... FOR UPDATE
        append,  // to a stream, or whole rows of a table whatever it has
        insert,  // of new keys
        merge,   // ON CONFLICT that keeps something of the old row
        update,
        deletion,  // that writes tombstones
    };
    struct Origin {
        std::string written, translated, time_zone;  // the last as in Request
        std::weak_ptr<const void> catalog;           // stands for the snapshots for which the plan holds
    };

    // Null: the relation or the statement needs execute(). `relation` is what `statement` was read with.
    static std::shared_ptr<RowPlan> make(const Context& context, pgsql::RowStatement statement,
                                         const pgsql::Relation& relation, const Origin& origin);
    ~RowPlan();

    Kind kind() const { return kind_; }
    const record::Stream& relation() const { return *relation_; }
    const std::vector<pgsql::Column>& results() const { return statement_.results; }

  private:
    friend class RowBatch;
    friend class RowRunner;
    struct Encoders;
    RowPlan() = default;
    bool plan_tests();
    bool plan_change(const Context& context, const Origin& origin);

    Kind kind_ = Kind::query;
    pgsql::RowStatement statement_;
    std::weak_ptr<const void> catalog_;
    record::StreamPtr relation_;
    query::LookUp look_up_;               // of the tests, or of the key if they have all of it
    std::vector<std::size_t> key_tests_;  // for each column of the key. Empty: the tests lack one
    std::unique_ptr<Encoders> encoders_;
    std::string logged_, marked_;  // for the query log and the audit; see HeldRows::deletion
    int declines_left_ = 0;        // after a look-up that needed too many steps
};

// What one statement returns and changes.
struct RowResult {
    query::OwnedRows returned = {};
    std::int64_t count = 0;
    std::string lines = {}, seen = {};                                               // as in HeldRows
    std::vector<std::pair<std::string, std::vector<query::OwnedValue>>> keyed = {};  // a table's new rows
};

// Statements about one relation. Each sees the changes of those before it, and together they are one edit.
class RowBatch {
  public:
    // All must outlive it. `earlier` is as in Request, and may be null.
    RowBatch(const Context& context, const auth::Caller& caller, const HeldRows* earlier, RowPlan& first);

    // Says whether this node already shows all that the batch must see. Otherwise, call catch_up().
    static bool is_current(const Context& context, const RowPlan& first);
    // Blocks. False: it is still behind.
    static bool catch_up(const Context& context, const auth::Caller& caller, const RowPlan& first,
                         std::int64_t timeout_ms);
    // Whether check() blocks.
    static bool needs_check(const RowPlan& plan);

    // Nothing: it declines. Only add() changes the batch. `tools` must be the same each time.
    std::optional<RowResult> run(RowPlan& plan, std::span<const pgsql::Parameter> parameters, RowTools& tools);
    void add(const RowPlan& plan, RowResult result);
    void end_reading();  // must follow the last run()

    const HeldRows& rows() const { return rows_; }
    // False: the stream would drop some of the events as duplicates, so the counts are wrong.
    bool check() const;
    HeldRows take() { return std::move(rows_); }
    // Blocks. Nothing: another client has changed one of the rows, and nothing was stored.
    Result<std::optional<Warnings>> store();

  private:
    friend class RowRunner;

    const Context& context_;
    const auth::Caller& caller_;
    const HeldRows* const earlier_;
    const record::StreamPtr relation_;
    query::LookUps* reading_ = nullptr;  // while it has a snapshot
    HeldRows rows_;
    std::unordered_map<std::string, std::vector<query::OwnedValue>> last_rows_;  // by key, with `_deleted`
    std::vector<const RowPlan*> changing_;                                       // each once, for the audit
};

}  // namespace weir::statement

// Events beside what they join: a batch with the columns of sql::JoinedRow, of which only the used ones have values.
// A lookup keeps every row, with NULLs where there is no partner; the flow's WHERE drops those of an inner join. So
// without json_each, row i is event i. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "flow/table.h"
#include "flow/terms.h"
#include "flow/unmatched_events.h"
#include "planner/flow_plan.h"
#include "record/columns.h"
#include "record/fingerprint.h"

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <vector>

namespace weir::apply {

class Joins {
  public:
    static constexpr std::size_t rows_max = 100'000;
    static constexpr std::size_t bytes_max = 32 * limits::mib;

    // Errors: as store::Expression::compile().
    static Result<std::unique_ptr<Joins>> open(JoinsPlan plan);
    // For each table of the plan, before join(). Both outlive their use; `overlay` null: the table as it is now.
    void look_up_in(ObjectId id, Table& table, stream::Timeline* overlay);
    void rename_columns(const record::Stream& view);
    // From now on it joins `next` in the place of that view. It has the same key, and the used columns by their names.
    void replace_view(ObjectId old, const record::Stream& next);
    // Once all tables are known, and before any of them changes. Errors: corrupt, io, disk_full.
    Status order_tables(stream::StateDrafts& drafts);

    // Without this call, omitted() has the events without a partner. `kept` outlives its use.
    void keep_unmatched_in(UnmatchedEvents& kept, const record::FingerprintKey& secret);
    // A table has got a row with these values of its PRIMARY KEY. Errors, here and in keep_unmatched(): those of
    // `kept`.
    Status note_partner(ObjectId table, std::span<const store::Value> key);
    // From now on, join() takes one event, and gives only these of its rows. Empty: it is as before.
    void retry(std::span<const MissingPartner> missing) { retried_ = missing; }

    // Joins the first events of `events`, at least one, and answers how many.
    // Errors: too_large (json_each makes too much of the first one), corrupt, io.
    Result<std::size_t> join(const record::ColumnBatch& batch, std::span<const std::uint32_t> events);

    // Of the last join():
    const record::ColumnBatch& batch() const { return batch_; }
    std::span<const std::uint32_t> rows() const { return rows_; }        // all of batch(), except in a retry
    std::span<const std::uint32_t> events() const { return event_of_; }  // by row: an index into `events`
    std::uint64_t unmatched() const;                                     // events that lacked a partner
    // `events` begin at the row `from` of `arrived`, which are events of `stream`.
    Status keep_unmatched(ObjectId stream, const stream::PartitionRows& arrived, std::size_t from);
    // By index into `events`: those for which an expression has failed, or that an inner join has dropped because its
    // table has no row with their key.
    const std::map<std::uint32_t, record::Omission>& omitted() const { return omitted_; }

  private:
    struct Stage {
        const JoinPlan* plan = nullptr;
        Terms probes, rest, own;
        Table* table = nullptr;
        stream::Timeline* overlay = nullptr;
        std::size_t equal_parts() const { return plan->probes.size() - (plan->is_asof ? 1 : 0); }
        // Of the rows for which `own` was evaluated: nothing but this join may keep it out of the result.
        bool is_wanted(std::size_t i) { return own.empty() || own.at(i, 0).integer != 0; }
    };

    explicit Joins(JoinsPlan plan) : plan_(std::move(plan)) {}
    Status join_all(const record::ColumnBatch& batch, std::span<const std::uint32_t> events);
    Status look_up(Stage& stage);
    Status note_missing_partners(Stage& stage, std::span<const std::uint32_t> rows);
    std::uint64_t hash_of_key(const Stage& stage) const;  // of key_
    void note_retried_rows();
    void end_retry();
    Status expand(Stage& stage);
    Status add_element(const JoinPlan& each, std::string_view key, std::string_view value);
    void add_text(std::size_t column, std::string_view text);
    void repeat_rows(std::size_t columns);
    Status check_size(std::size_t count) const;

    JoinsPlan plan_;
    std::vector<Stage> stages_;
    std::size_t events_a_step_ = 0;
    record::ColumnBatch batch_;
    std::vector<std::uint32_t> rows_, event_of_;
    std::vector<std::uint8_t> is_dropped_;    // by row: an inner join found no partner
    std::vector<std::uint8_t> is_unmatched_;  // by event
    std::vector<std::uint32_t> expanded_;     // by new row: the row that json_each made it of
    std::map<std::uint32_t, record::Omission> omitted_;
    UnmatchedEvents* kept_ = nullptr;
    record::FingerprintKey secret_;
    std::map<std::uint32_t, std::vector<MissingPartner>> missing_;  // by event. Their deadlines count from 0
    std::vector<std::uint64_t> path_of_;                            // by row
    std::span<const MissingPartner> retried_;
    std::map<std::uint64_t, MissingPartner> unseen_;  // by path: those of retried_ that no row has had yet
    std::vector<std::uint8_t> is_done_;               // by row: an earlier try has dealt with it
    TableKey key_;
    std::string json_;
};

}  // namespace weir::apply

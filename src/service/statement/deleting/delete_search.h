// The first half of DELETE: queries that find what the condition names. They change no data.
#pragma once

#include "base/warning.h"
#include "binder/rewrite.h"
#include "definitions/definitions.h"
#include "record/fingerprint.h"
#include "sql/group_keys.h"
#include "statement/detail/run.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::statement {

constexpr std::int64_t deleted_rows_max = 1'000'000;  // of one relation, in one statement

// What goes from one relation, and its row in the answer.
struct Doomed {
    std::string name;
    std::string kind;
    ObjectId id = {};                        // of its stream or flow
    std::optional<std::int64_t> count = {};  // none: it is not reached
    std::string note = {};
    std::vector<std::pair<PartitionNo, std::int64_t>> offsets = {};  // ascending, each once
    std::vector<record::Fingerprint> keys = {};
    // For a table, the stored key (`_k`) of each row in `keys`. It is unset if those are too many or too long, and
    // apply then scans the table.
    std::optional<std::map<record::Fingerprint, std::string>> row_keys = {};
};

// How the rows of the DELETE's target get into a flow. If they do in several ways, the first in this list counts.
enum class Passage : std::uint8_t {
    direct,  // each row of the flow is made from a row of the target
    joined,  // the flow has joined its rows with rows of the target
    padded,  // the same with an outer join, so a row without a partner has NULLs in the target's columns
    none,
};

// Where the columns of a relation come from. All names are in lower case.
struct ColumnOrigins {
    std::map<std::string, std::string> columns = {};  // the root's column that each repeats; "" or missing: none
    bool has_root_events = false;                     // its events have the keys, headers and times of the root's
    Passage passage = Passage::none;

    std::string of(std::string_view column) const;
};

// Which columns of flows repeat those of one relation (lineage.cc).
class Lineage {
  public:
    // `all` outlives it.
    Lineage(const apply::Definitions& all, const record::Stream& root);

    // Call it for each flow below the root, after those that the flow reads.
    const ColumnOrigins& add(const apply::ViewDefinition& flow);

  private:
    const apply::Definitions& all_;
    std::map<ObjectId, ColumnOrigins> known_;
};

// Returns the condition with the names that the target's columns have in a flow, and makes `origins` say so. Returns
// nothing if all have their own names there, or if the condition would mean something else (lineage.cc).
std::optional<std::string> condition_in_flow(const apply::Definitions& all, const sql::DeleteRows& deletion,
                                             const record::Stream& target, const record::Stream& flow,
                                             ColumnOrigins& origins);

// The condition cannot be evaluated over the relation, usually because that lacks a column.
bool is_unfit(const Error& error);

// Errors of all searches: those of queries, with positions in the DELETE; too_large.
class DeleteSearch {
  public:
    // All outlive it. A search stops when `listed` is cancelled, or the client gives up.
    DeleteSearch(const Run& run, const sql::DeleteRows& deletion, const query::QueryLog::Running& listed);

    bool is_wanted() const { return !listed_.is_cancelled() && run_.sink.wanted(); }
    // Those of the first search, which is the target's. A SELECT with this condition has the same.
    Warnings warnings() const;
    // Binds USING as a join. Within the EXISTS of the searches, an ambiguous name would pass, and match too much.
    Status check_join();
    // Refuses a condition whose misspelt members probably match more than was meant (delete_guard.h).
    Status check_names(bool has_matches);

    // Gives the condition another text for one flow, which has other names for the columns that it reads.
    void set_condition_of(ObjectId flow, std::string condition, const ColumnOrigins& origins);
    // The searches that follow are over this relation.
    void turn_to(ObjectId relation) { relation_ = relation; }
    void wait_only_for(LogIndex index) { awaited_ = index; }  // and not for all that is committed before each search

    // Each adds to `doomed`, whose name it searches.
    Status find_events(Doomed& doomed) { return find_offsets("_partition, _offset", doomed); }
    // The keys of the matching records in a stream of changes. It sets only the count of `doomed`.
    Result<std::set<std::string>> find_record_keys(const record::Stream& stream, Doomed& doomed);
    Status find_changes(const record::Stream& table, Doomed& doomed);
    Status find_rows(Doomed& doomed, const record::Stream* shape);  // null: late rows. The keys must be listed
    Status find_dead_letters(Doomed& doomed) { return find_offsets("-1, id, message", doomed); }  // by their columns
    Status find_dead_letters(const record::Stream& stream, Doomed& doomed);
    // Returns an id below which all dead letters are deleted. `doomed` must have at least one.
    Result<std::int64_t> first_kept_letter(const Doomed& doomed);
    // The groups of a row view whose keys meet the condition for their stream. False: it reads more than those have.
    Result<bool> find_groups(const sql::EventGrouping& grouping, Doomed& doomed);
    Result<std::int64_t> count(const std::string& name);
    // Unfit, unless each column of the flow that the condition reads repeats the target's column of that name.
    Status check_meaning(const record::Stream& flow, const ColumnOrigins& origins);
    // Narrows the flow's condition to the rows that were joined with a deleted row (cascade.cc). `meaning` is the
    // result of check_meaning(). Returns a note on the matches that stay, or "". Unfit, if the flow's columns do not
    // show which rows those are.
    Result<std::string> follow_join(const record::Stream& target, const record::Stream& flow,
                                    const ColumnOrigins& origins, Status meaning);
    Result<bool> had_other_values(const record::Stream& target);  // a matching row has a version that does not match
    // The numbers of those that the condition names, as events or rows of `relation`.
    Result<std::vector<std::int64_t>> find_letters(const record::Stream& relation, const ConnectorCopies& sink);

    // The condition is about places, which mean other events in another stream.
    bool names_places() const { return names("_partition") || names("_offset"); }
    bool names_no_column() const { return names_.size() == names_.count("true"); }
    // Which events the condition may miss, because the stream has a value in clear or as a hash. Empty: none.
    Result<std::string> mask_note(const record::Stream& stream, bool found_none);
    // Refuses the DELETE if the target, or a flow in front of it, keeps events without a partner that may bring the
    // deleted values back. With ALLOW STALE, it adds to the target's note instead.
    Status check_unmatched_events(const apply::Definitions& all, Doomed& target, bool has_matches);
    // Adds to the note if the state of `flow` may keep values of what goes, outside the groups that go.
    void note_counted_values(const apply::ViewDefinition& flow, Doomed& doomed) const;
    // Texts of the condition, and error messages of the dead letters that were found.
    std::vector<std::string> quoted_values() const { return {values_.begin(), values_.end()}; }

  private:
    struct FlowCondition {
        std::string text;
        std::set<std::string> names;  // of the flow's columns that stand for those in `names_`
    };
    const std::string& condition() const;
    bool names(std::string_view column) const;
    bool reads(const record::Mask& mask, const record::Schema& schema) const;
    std::string from(const std::string& table) const;
    std::string columns_from_json(const record::Stream& relation) const;
    Status look(const std::string& text, const EachRow::OnRow& on_row);  // a query without the condition
    Status select(const std::string& before, const std::string& after, const EachRow::OnRow& on_row,
                  const query::TableRows* table = nullptr);
    // Whether `table` has a row that meets the condition of `relation`, and then `after`.
    Result<bool> has_match(ObjectId relation, const std::string& table, const std::string& after = {});
    // Whether the condition matches an event of `input` that `joiner` keeps. Unfit, if it reads other columns.
    Result<bool> matches_unmatched_event(const apply::Definitions& all, const record::Stream& input,
                                         const std::string& joiner, const record::Stream& target, bool are_all_listed);
    Result<bool> names_values(const record::Stream& target);
    Result<bool> is_exact_without_key(const record::Stream& target, Passage passage);
    Result<bool> matches_remaining_partner(const record::Stream& target, const record::Stream& flow,
                                           const ColumnOrigins& origins);
    Status select_offsets(const std::string& before, const std::string& after, Doomed& doomed);
    Status find_offsets(const std::string& columns, Doomed& doomed);

    const Run& run_;
    const sql::DeleteRows& deletion_;
    const query::QueryLog::Running& listed_;
    Request request_;
    std::optional<Warnings> warnings_;
    Warnings join_warnings_;
    std::set<std::string> names_, paths_, values_;  // the names in lower case
    std::vector<std::string> texts_;                // of the condition alone
    std::map<ObjectId, FlowCondition> flow_conditions_;
    ObjectId relation_ = {};
    std::optional<LogIndex> awaited_;
    std::size_t hashes_ = 0;  // its calls of mask_hash()
};

}  // namespace weir::statement

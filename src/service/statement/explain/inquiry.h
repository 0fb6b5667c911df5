// What the parts of EXPLAIN EVENTS share: the steps of an answer, and the means to query for them.
//
//   explain_events.cc finds the events, and walks the pipeline. For each reader, it calls one of:
//     derived.cc    a derived stream or table: looks among the events that the same log entry wrote there
//     views.cc      a view: looks up the event's row. event_terms.h tests the conditions of any query
//     consumers.cc  a sink or a consumer group: compares positions
//   recompute.h runs a flow's joins and WHERE for one event.
//
// Values are read only by queries with the caller's key, so its scope applies. Owner: the statement's thread.
#pragma once

#include "base/enum_names.h"
#include "base/result.h"
#include "definitions/definitions.h"
#include "query/journal_look_up.h"
#include "query/query_log.h"
#include "statement/detail/run.h"
#include "statement/sink_state.h"

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::statement::explaining {

enum class Fate : std::uint8_t {
    stored,
    dead_letter,
    not_found,
    not_reached,
    filtered,
    no_partner,
    late,
    waiting,
    counted,
    row_found,
    no_row,
    delivered,
    refused,
    committed,
    not_read,
    hidden,
    not_explained,
    unknown
};
constexpr auto enum_names(Fate /*unused*/) {
    return std::array{"stored",  "dead letter", "not found", "not reached", "filtered",      "no partner",
                      "late",    "waiting",     "counted",   "row found",   "no row",        "delivered",
                      "refused", "committed",   "not read",  "hidden",      "not explained", "unknown"};
}

enum class Basis : std::uint8_t { recorded, recomputed, unknown };
constexpr auto enum_names(Basis /*unused*/) {
    return std::array{"recorded", "recomputed", "unknown"};
}

// A value of a query's result. A long text is cut, and then has no literal.
struct Cell {
    query::OwnedValue value;
    std::string column, type;

    bool is_null() const { return value.type == store::ValueType::null; }
    std::optional<std::string> literal() const;
    // The condition that `expression` has this value, which may be NULL.
    std::optional<std::string> equals(std::string_view expression) const;
    std::string shown() const;  // short, for people
};
using Cells = std::vector<Cell>;

// What an event has become in one relation. If `rows` is empty, it may be there, but its place is not known.
struct Trace {
    record::StreamPtr relation;
    LogIndex index;                                // the entry that brought it
    std::int64_t append_ms = 0;                    // of that entry
    std::string rows = {};                         // " FROM ... WHERE ...", which selects it
    std::optional<query::LoggedEvent> event = {};  // in a stream, or among the changes of a table
    Cells key = {};                                // of its row in a table or view
};

// One row of the answer: what one relation, sink or consumer group did with the event.
struct Step {
    Fate fate = Fate::unknown;
    Basis basis = Basis::unknown;
    std::string detail = {}, query = {};
    std::optional<Trace> trace = {};  // nothing: the event goes no further

    void add(std::string_view note) { append_all(detail, detail.empty() || note.empty() ? "" : "; ", note); }
};

// When statements last changed a relation. INT64_MIN: none has since its creation.
struct LastChanges {
    std::int64_t defined_ms = INT64_MIN;   // by ALTER or CREATE OR REPLACE
    std::int64_t replaced_ms = INT64_MIN;  // by CREATE OR REPLACE
    std::int64_t deleted_ms = INT64_MIN;   // by DELETE
};

// Whether the error ends the whole statement. Any other error only makes one step unknown.
bool is_fatal(const Error& error);

// Runs the queries of one EXPLAIN EVENTS, and holds the definitions and the journal that all its steps use.
class Inquiry {
  public:
    // `outer` and `listed` outlive it. Queries see at least what this node has applied now, and stop when `listed` is
    // cancelled.
    Inquiry(const Run& outer, const query::QueryLog::Running& listed, query::JournalLookUp journal);

    const Context& context() const { return run_.context; }
    const auth::Caller& caller() const { return run_.caller; }
    const apply::Definitions& all() const { return *all_; }
    const apply::Definitions& visible() const { return *visible_; }  // to the caller
    query::JournalLookUp& journal() { return journal_; }

    // Runs a query of our own in this shard. Errors: those of read_rows().
    Result<std::vector<Cells>> select(const std::string& text) { return select(text, request_); }
    Result<std::vector<Cells>> select(const std::string& text, const Request& request, Warnings* warnings = nullptr);
    Result<std::optional<Cells>> first_row(const std::string& text);
    Result<std::int64_t> count(const std::string& rows);  // " FROM ..."
    const Request& request() const { return request_; }
    // Later queries repeat expressions of this flow, and so get its rules. Null: they have the newest.
    void use_rules_of(const apply::ViewDefinition* flow);

    Result<LastChanges> last_changes(const record::Stream& relation);
    // Returns a caveat if a DELETE may have removed the event from this flow's late events, and otherwise "".
    Result<std::string> doubt_of_late_rows(const record::Stream& flow, const query::LoggedEvent& event);
    // The lowest watermark that a flow has of one of its streams. INT64_MIN: a partition has none yet.
    Result<std::int64_t> lowest_watermark(const std::string& flow, const std::string& stream);

  private:
    const Run& run_;
    const query::QueryLog::Running& listed_;
    query::JournalLookUp journal_;
    Request request_;
    bool has_old_rules_ = false;
    std::shared_ptr<const apply::Definitions> all_, visible_;
    std::optional<std::map<std::string, LastChanges>> last_changes_;  // by relation
};

// The table that has a relation's events. For a table, these are its changes.
std::string events_table(const record::Stream& relation);
// The condition for some offsets of one partition. `qualifier` may be empty.
std::string place_condition(std::string_view qualifier, PartitionNo partition, log::OffsetRange offsets);

// derived.cc
// The step for an event that is known to be stored at this place. The search for its entry begins at `earliest`.
Result<Step> stored_step(Inquiry& inquiry, const record::StreamPtr& relation, PartitionNo partition,
                         std::int64_t offset, LogIndex earliest = {});
// There is a step for each input that reads the event, and for each of the first few events made from it.
Result<std::vector<Step>> explain_derived(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source);

// views.cc
struct FoundRow {
    std::string text;  // "row (7, 'a'), whose total is now 30"
    Trace trace;
};
// Returns the first row of a table or view that meets the condition.
Result<std::optional<FoundRow>> find_row(Inquiry& inquiry, const record::StreamPtr& relation,
                                         const std::string& condition, const Trace& source);
Result<Step> explain_view(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source);
Result<Step> explain_refreshed(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source);

// consumers.cc
Step explain_sink(const Inquiry& inquiry, const SinkState& sink, const Trace& source);
struct GroupCommit {
    std::string group, stream;
    PartitionNo partition = 0;
    std::int64_t committed = 0;
};
Result<std::vector<GroupCommit>> read_group_commits(Inquiry& inquiry);
// By group, for those that read the event's stream.
std::map<std::string, Step> explain_groups(const std::vector<GroupCommit>& commits, const Trace& source);

}  // namespace weir::statement::explaining

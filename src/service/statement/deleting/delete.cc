// DELETE, on the node that got it. It first searches all relations (delete_search.h), so that a subquery still sees
// what goes. Then it logs what goes, by offsets and keys. Its last entry makes every node remove the bytes from
// its files (apply/erasing/purge.h), and it waits for that.
//
// The entries are not one transaction. After a failure the same statement finds and removes the rest. With REBUILD, one
// entry removes the events and corrects all flows (rebuild.h).
//
// A DELETE by whole keys needs no search of the table. It is one entry, and does not wait for the erasure
// (definitions/erased_keys.h).
#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/reads.h"
#include "binder/search.h"
#include "binder/tokens.h"
#include "catalog/flow_faults.h"
#include "catalog/pasts.h"
#include "definitions/archive_objects.h"
#include "definitions/customer_rows.h"
#include "definitions/partial_joins.h"
#include "definitions/tables.h"
#include "log/staging.h"
#include "planner/refresh.h"
#include "query/answers.h"
#include "sql/row_plan.h"
#include "statement/defining/id_changes.h"
#include "statement/defining/protection.h"
#include "statement/deleting/change_records.h"
#include "statement/deleting/delete_search.h"
#include "statement/deleting/full_disk.h"
#include "statement/deleting/reach.h"
#include "statement/deleting/rebuild.h"
#include "statement/deleting/whole_keys.h"
#include "statement/reading/placement.h"
#include "statement/reading/plain_views.h"
#include "statement/refreshing/refresh_run.h"
#include "statement/warnings/doubts.h"
#include "statement/warnings/wait_warning.h"
#include "statement/writing/table_edit.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <span>

namespace weir::statement {
namespace {

constexpr const char* removed_rows_note = "Not reached: the rows in its target that KEEP has removed from the view";
constexpr std::size_t erased_keys_max = 100'000, erased_row_keys_max = 4000;  // in one entry
constexpr std::chrono::seconds deletion_entry_patience{30};
constexpr std::int64_t purge_patience_us = 30'000'000;
constexpr std::int64_t build_patience_us = 3'000'000;
constexpr int list_tries = 3;
constexpr std::size_t listed_ahead_max = 64;
constexpr std::size_t quoted_statement_bytes_max = 200, refusal_flows_max = 5;

class Deletion {
  public:
    Deletion(const Run& run, const sql::DeleteRows& statement, const query::QueryLog::Running& listed)
        : run_(run),
          statement_(statement),
          listed_(listed),
          home_(run.context.catalog.home()),
          search_(run, statement, listed) {}

    // `may_go_by_keys` is false in a second try, after has_refused_keys().
    Result<query::QuerySummary> perform(bool may_go_by_keys) {
        TRY(check_ready(run_.context));
        TRY(catch_up());
        // An entry that comes after that, such as an alert's, may not become visible until this DELETE has made room.
        if (home_.disk_full() && is_of_letters()) search_.wait_only_for(home_.visible());
        TRY(explain_refusal(run_.request, check_protection(run_, statement_), refusals_));
        if (!statement_.is_explained) TRY(check_can_begin());
        TRY(search_.check_join());
        if (may_go_by_keys) find_whole_keys();
        TRY(search_target());
        if (statement_.forgets_ids) TRY(check_has_ids());
        TRY(statement_.rebuilds ? search_rebuilt() : search_below());
        warn_of_refreshed();
        note_emptied_table();
        const bool has_matches = std::ranges::any_of(parts_, &Part::has_matches);
        TRY(explain_refusal(run_.request, search_.check_unmatched_events(*all_, parts_[0].doomed, has_matches),
                            refusals_));
        TRY(search_answers());
        // Dead letters and stored responses are not hidden, so their DELETE has to wait for the erasure.
        has_refused_keys_ =
            whole_keys_ && std::ranges::any_of(parts_, [](const Part& part) { return !part.doomed.offsets.empty(); });
        if (has_refused_keys_) return Error{Errc::conflict, "the keys are not enough"};
        TRY(search_transactions());
        TRY(check_meaning());
        if (!search_.is_wanted()) return Error{Errc::cancelled, "the statement was cancelled"};
        warn_of_erasing_wait(run_, scanned_, warnings_);
        LogIndex index = home_.visible();
        if (!statement_.is_explained) {
            if (const record::StreamPtr table = table_with_keys(); table && is_any_disk_full(run_.context))
                row_keys_max_ = TRY(deleted_rows_that_fit(run_, *table, erased_row_keys_max));
            forgets_ids_ = statement_.forgets_ids && !rebuild_ && may_have_ids(parts_[0].doomed);
            TRY(check_names_unchanged());
            index = TRY(whole_keys_ ? carry_out_by_keys() : carry_out());
            if (!whole_keys_) wait_for_nodes(index);
            if (statement_.forgets_ids || (rebuild_ && rebuild_->forgets_ids))
                wait_for_ids(run_, parts_[0].doomed.name, warnings_);
        }
        note_stopped_views();
        note_refreshed_views();
        if (statement_.forgets_ids && parts_[0].doomed.count == 0)
            warnings_.emplace_back(
                WarningCode::outcome,
                "no event matches, so no id is forgotten. The ids of events that an earlier DELETE removed stay until "
                "DEDUP WITHIN is over");
        add_note("backups", "backup", "not reached: earlier backups keep the data. Delete again after a restore");
        if (apply::archive_history(*all_->objects))
            add_note("archive", "archive",
                     "not reached: it keeps the data for archive.keep and about a day, and in ended histories. Delete "
                     "again after a restore");
        return answer(index);
    }

    bool has_changed() const { return has_changed_; }
    bool has_refused_keys() const { return has_refused_keys_; }
    std::string notice() const { return notice_; }

  private:
    struct Part {
        Doomed doomed;
        bool is_row_view = false;            // its rows follow from state, so they are counted again afterwards
        std::function<Status()> erase = {};  // of a sink or source
        bool is_traced = false;              // its events were found by their origins, and not by the condition
        bool has_matches() const { return doomed.count > 0 || !doomed.keys.empty(); }
    };

    // A row of the answer about something that the statement does not change.
    void add_note(std::string name, std::string kind, std::string note) {
        parts_.push_back({{.name = std::move(name), .kind = std::move(kind), .note = std::move(note)}});
    }

    // ---- Searching

    // Returns the target if it is a table and the DELETE has no CASCADE. Its rows are then deleted by their keys, which
    // rewrites no file and so also works on a full disk. Otherwise returns null.
    record::StreamPtr table_with_keys() const {
        const record::StreamPtr table = visible_->stream(statement_.name);
        return table != nullptr && table->is_table() && !statement_.cascade ? table : nullptr;
    }

    void find_whole_keys() {
        const record::StreamPtr table = visible_->source(statement_.name);
        if (table == nullptr || !table->is_table() || table->view || table->is_derived ||
            all_->format < since::erasure_rounds || statement_.cascade || statement_.forgets_ids ||
            statement_.rebuilds || statement_.keeps_results ||
            !apply::check_customer_rows(*all_, run_.caller.streams, table->name))
            return;
        whole_keys_ = whole_keys_of(run_, *table, statement_);
        if (whole_keys_ && is_any_disk_full(run_.context)) whole_keys_.reset();
    }

    // A partition gets its folder with its first record. For a DELETE by keys, a needless query is most of the cost.
    bool is_surely_empty(ObjectId stream, PartitionNo partition) const {
        if (!whole_keys_ || run_.context.disk == nullptr) return false;
        const Result<bool> exists =
            run_.context.disk->exists(apply::partition_dir(home_.data_dir(), stream, partition));
        return exists && !exists.value();
    }

    bool is_of_letters() const {
        return visible_->source(statement_.name) == nullptr &&
               sql::companion_suffix(statement_.name) == sql::dead_letters_suffix;
    }

    Result<bool> wait_until_current() { return home_.catch_up(std::chrono::milliseconds(leader_wait_ms)); }
    Result<LogIndex> make_room_for_entries() {
        return log_entry(log::Erase{log::staging_stream, log::Erase::Step::hidden_events});
    }

    Result<bool> try_to_catch_up() {
        const bool is_current = TRY(wait_until_current());
        all_ = run_.context.catalog.snapshot();
        visible_ = catalog::within(all_, run_.caller.streams);
        return is_current;
    }

    // On a completely full disk, new entries become visible only with an entry that frees space, so the node may never
    // catch up. A DELETE of dead letters then logs an Erase entry that deletes nothing, and tries again.
    Status catch_up() {
        if (TRY(try_to_catch_up())) return {};
        if (!statement_.is_explained && home_.disk_full()) {
            TRY(check_disk());
            if (is_of_letters()) {
                TRY(make_room_for_entries());
                if (TRY(try_to_catch_up())) return {};
            }
        }
        return Error{Errc::recovering, "this node is behind; nothing was deleted: send it again, or to another node"};
    }

    // Deleting dead letters writes little except what is left of their own files.
    Status check_disk() const {
        if (!home_.disk_full() || is_of_letters()) return {};
        if (table_with_keys() == nullptr)
            return Error{Errc::disk_full,
                         "DELETE rewrites files, and the disk is full: free space, then send it again. DROP, a DELETE "
                         "of dead letters or of a table's rows without CASCADE, and "
                         "ALTER STREAM ... SET RETAIN work on a full disk. RETAIN counts from an event's arrival"};
        constexpr std::uint64_t needed_bytes = limits::disk_reserve_bytes / 6;  // below that, apply waits
        os::Disk* const disk = run_.context.disk;
        const auto free_bytes =
            disk != nullptr ? disk->free_bytes(home_.data_dir()) : Result<std::uint64_t>(needed_bytes);
        if (!free_bytes || free_bytes.value() >= needed_bytes) return {};
        return make_error(Errc::disk_full, "deleting a table's rows needs ", needed_bytes / limits::mib,
                          " MiB of free disk space; nothing was deleted: free that much, then send it again. DROP, a "
                          "DELETE of all dead letters and ALTER STREAM ... SET RETAIN need no free space");
    }

    Status check_can_begin() const {
        TRY(check_disk());
        const auto is_built = [](const auto& flow) {
            return flow.value->state.is_building() || !flow.value->replacement.is_null();
        };
        const std::string name = all_->declared_name(statement_.name);
        record::StreamPtr target = all_->source(name);
        if (target == nullptr) target = all_->source(name.substr(0, name.size() - sql::companion_suffix(name).size()));
        const std::int64_t until_us = run_.context.clock.monotonic_us() + build_patience_us;
        for (;; pause_statement()) {
            const auto present = run_.context.catalog.snapshot();
            if (present->format >= since::retractions
                    ? target == nullptr || !has_build_behind(*present, target->id)
                    : std::none_of(present->views.begin(), present->views.end(), is_built))
                return {};
            if (run_.context.clock.monotonic_us() >= until_us)
                return Error{Errc::building,
                             "a flow is being built (see SHOW VIEWS); nothing was deleted: send it again afterwards"};
        }
    }

    Status search_target() {
        const std::string name = visible_->declared_name(statement_.name);
        if (const record::StreamPtr relation = visible_->source(name)) {
            if (const apply::ViewPtr flow = all_->flow(name)) TRY(check_can_delete_from(*all_, *flow));
            reached_.push_back(relation->id);
            return search(*relation);
        }
        const std::string_view suffix = sql::companion_suffix(name);
        const record::StreamPtr owner = visible_->source(std::string_view(name).substr(0, name.size() - suffix.size()));
        if (owner == nullptr && !run_.caller.streams.is_limited() && apply::find_plain_view(*all_->objects, name))
            return make_error(Errc::conflict, name,
                              " is a plain view, which stores nothing: delete from what it reads");
        const bool is_late = suffix == sql::late_suffix;
        if (owner == nullptr || (is_late && all_->flow(owner->name) == nullptr))
            return with_reason(Reason::no_such_table,
                               make_error(Errc::not_found, "there is no stream, table or view named ", name), name);
        Doomed doomed{concat(owner->name, suffix), is_late ? "late rows" : "dead letters", owner->id};
        TRY(is_late ? search_.find_rows(doomed, nullptr) : search_.find_dead_letters(doomed));
        if (!doomed.offsets.empty() && !is_late && is_any_disk_full(run_.context))
            trim_ = log::Trim{owner->id, dead_letter_partition, TRY(search_.first_kept_letter(doomed))};
        streams_.push_back(owner->name);
        parts_.push_back({std::move(doomed)});
        add_readers_of_companion(owner->id, name);
        return {};
    }

    // Whether the query of a refreshed view reads this table, also through plain views. If in doubt, it does.
    bool may_query(const apply::ViewDefinition& view, const std::string& table) const {
        const Result<sql::CreateView> stored = sql::stored_view(view.statement);
        if (!stored) return true;
        const Request request = refresh_request(run_.context, stored.value());
        const Result<RefreshInputs> inputs = refresh_inputs({run_.context, run_.caller, request, run_.sink});
        const auto is_it = [&table](const std::string& one) { return same_text(one, table); };
        return !inputs || std::ranges::any_of(table_names(inputs.value().expanded), is_it);
    }

    // Only refreshed views can read dead letters or late rows. Other flows may then read those views.
    void add_readers_of_companion(ObjectId owner, const std::string& table) {
        std::vector<ObjectId> readers;
        std::size_t hidden = 0;
        for (const apply::ViewPtr& flow : all_->flows_in_order()) {
            const bool reads_it =
                flow->traits().is_recomputed && std::ranges::count(flow->sources, owner) > 0 && may_query(*flow, table);
            if (!reads_it && std::ranges::find_first_of(flow->sources, readers) == flow->sources.end()) continue;
            readers.push_back(flow->id);
            if (visible_->source(flow->name) == nullptr)
                hidden++;
            else if (kept_data(*all_, *flow) == KeptData::last_result)
                add_refreshed(*flow);
            else
                add_note(flow->name, apply::flow_kind_name(flow->kind),
                         follows_deleted_rows(*all_, *flow, reached_) ? "it follows what it reads"
                                                                      : "not reached: delete from it too");
        }
        if (hidden > 0) add_note("", "flow", concat("not reached: ", hidden, " that this key does not see"));
    }

    // Collects the warnings, and fails if a doubt or a misspelt member refuses the DELETE. EXPLAIN reports such a
    // refusal as a warning, and also gets its notice with the counts here.
    Status check_meaning() {
        add_all(warnings_, TRY(change_doubts(run_)));
        Warnings all = search_.warnings();
        add_all(all, warnings_);
        const Status guarded =
            whole_keys_ ? Status() : search_.check_names(std::ranges::any_of(parts_, &Part::has_matches));
        TRY(check_change(run_.context, run_.caller, run_.request, all));
        TRY(explain_refusal(run_.request, guarded, all));
        TRY(explain_refusal(run_.request, check_flows(), all));
        add_all(all, refusals_);
        warnings_ = std::move(all);
        if (!statement_.is_explained) return {};
        Doomed& target = parts_[0].doomed;
        if (std::ranges::count(warnings_, WarningCode::would_be_refused, &Warning::code) > 0)
            append_all(target.note, target.note.empty() ? "this" : ". This",
                       " DELETE would be refused: see the warning");
        if (run_.request.has_no_rows) return {};  // its warnings have the counts
        notice_ = TRY(explained_count(run_, "removes", target.count.value_or(0), target.name));
        std::int64_t elsewhere = 0;
        for (const Part& part : std::span(parts_).subspan(1))
            elsewhere += part.doomed.count.value_or(0);
        if (elsewhere > 0) append_all(notice_, ", and ", people_count(elsewhere), " elsewhere");
        return {};
    }

    Status check_has_ids() const {
        const Doomed& target = parts_[0].doomed;
        const record::StreamPtr stream = target.kind == "stream" ? all_->stream(target.name) : nullptr;
        if (stream != nullptr && !stream->schema.dedup_key.empty()) return {};
        return make_error(Errc::invalid_argument, target.name,
                          " has no DEDUP KEY, so it has no ids to forget; nothing was deleted: leave FORGET IDS out");
    }

    // A stream, a table, or a view as other flows see it.
    Status search(const record::Stream& relation) {
        Doomed doomed{relation.name, relation.view ? "view" : relation.is_table() ? "table" : "stream", relation.id};
        if (whole_keys_ && whole_keys_->size() == 1 && !statement_.is_explained &&
            !apply::archive_history(*all_->objects))
            doomed.count = 1;  // until apply has answered
        else if (relation.is_table())
            doomed.count = TRY(search_.count(relation.name));
        else
            TRY(search_.find_events(doomed));
        if (!relation.primary_key.empty() && !relation.view && !whole_keys_)
            TRY(search_.find_changes(relation, doomed));
        const apply::ViewPtr flow = all_->flow(relation.name);
        const bool has_state = flow != nullptr && !whole_keys_ && kept_data(*all_, *flow) != KeptData::none;
        if (has_state && !statement_.is_explained) TRY(search_state(relation, doomed));
        const bool goes_by_keys = doomed.kind == "table" && (statement_.is_explained || doomed.row_keys);
        if (has_state && !goes_by_keys) scanned_.insert(relation.id);
        doomed.note = TRY(search_.mask_note(relation, doomed.count == 0));
        if (whole_keys_ && statement_.is_explained)
            doomed.note = "it goes by whole keys, and shares a round of erasure";
        if (doomed.count > 0 && flow != nullptr && keeps_first_events(*all_, *flow))
            doomed.note = "older events do not take the places of these rows. For that, create the view again";
        if (flow != nullptr) search_.note_counted_values(*flow, doomed);
        if (flow != nullptr && statement_.cascade) TRY(search_groups(*flow, doomed, true));
        const std::size_t at = parts_.size();
        parts_.push_back({std::move(doomed), flow != nullptr && flow->traits().follows_rows});
        if (!relation.view) {
            Doomed letters{concat(relation.name, sql::dead_letters_suffix), "dead letters", relation.id};
            if (!is_surely_empty(relation.id, dead_letter_partition)) TRY(search_.find_dead_letters(relation, letters));
            if (letters.count || !letters.note.empty()) parts_.push_back({std::move(letters)});
            streams_.push_back(relation.name);
        }
        return search_connectors(relation, at);
    }

    // A row view may group events by columns that it does not show, such as the id that it joins on. Returns how many
    // of its steps that group events have not been searched. Nothing: none has.
    Result<std::optional<std::size_t>> search_groups(const apply::ViewDefinition& flow, Doomed& view, bool is_listed) {
        std::size_t searched = 0, others = 0;
        for (const sql::EventGrouping& grouping : sql::event_groupings(steps_of(*all_, flow))) {
            if (std::ranges::count(reached_, grouping.stream->id) == 0) continue;
            Result<bool> found = false;
            if (std::ranges::count(streams_, grouping.stream->name) > 0) {
                if (!std::exchange(is_listed, true) && !statement_.is_explained)
                    TRY(log_entry(log::Erase{view.id, log::Erase::Step::list_keys}));
                scanned_.insert(view.id);
                search_.turn_to(grouping.stream->id);
                found = search_.find_groups(grouping, view);
                search_.turn_to(view.id);
            }
            if (!found && !is_unfit(found.error())) return found.error();
            ++(found && found.value() ? searched : others);
        }
        return searched > 0 ? std::optional(others) : std::nullopt;
    }

    // A listing changes the schema of view.db, which the next query parses as a whole. So the views that come next
    // are listed at the same time, but never more of them than were needed so far.
    Status list_keys_ahead(ObjectId flow) {
        if (listed_ahead_.erase(flow) > 0) return {};
        std::vector<std::pair<ObjectId, std::future<Result<LogIndex>>>> ahead;
        auto next = std::ranges::find(views_behind_, flow);
        while (next != views_behind_.end() && ++next != views_behind_.end() &&
               ahead.size() < std::min(scanned_.size(), listed_ahead_max))
            ahead.emplace_back(*next, TRY(propose_entry(log::Erase{*next, log::Erase::Step::list_keys})));
        TRY(log_entry(log::Erase{flow, log::Erase::Step::list_keys}));
        for (auto& [view, outcome] : ahead)
            if (wait_for_entry(std::move(outcome))) listed_ahead_.insert(view);
        return {};
    }

    Status search_state(const record::Stream& relation, Doomed& doomed) {
        for (int tries = 1;; ++tries) {
            TRY(list_keys_ahead(relation.id));
            Status found = search_.find_rows(doomed, &relation);
            // A derived stream has state only of OVER, whose keys have no hidden columns or members.
            if (found || (!relation.is_table() && is_unfit(found.error()))) return {};
            if (found.error().code != Errc::conflict || tries == list_tries) return found;
        }
    }

    static void add_letters_of(const Doomed& events, const ConnectorCopies& sink, std::vector<std::int64_t>& letters) {
        for (const ConnectorCopies::Letter& letter : sink.letters) {
            if (std::ranges::count(letters, letter.number) == 0 &&
                std::ranges::binary_search(events.offsets, std::pair(letter.partition, letter.offset)))
                letters.push_back(letter.number);
        }
    }

    Result<std::vector<std::int64_t>> find_letters(const Part& part, const record::Stream& relation,
                                                   const ConnectorCopies& sink) {
        return part.is_traced ? std::vector<std::int64_t>() : search_.find_letters(relation, sink);
    }

    // Those that sinks have made since the search. After the entries of the DELETE, no sink has its rows any more.
    Status erase_new_letters(const Part& part) {
        const Doomed& of = part.doomed;
        const record::StreamPtr relation = all_->source(of.name);
        if (!run_.context.connectors_of || relation == nullptr || relation->id != of.id || !(of.count > 0)) return {};
        search_.turn_to(of.id);
        for (const ConnectorCopies& sink : run_.context.connectors_of(of.id)) {
            if (sink.is_source) continue;
            auto found = find_letters(part, *relation, sink);
            std::vector<std::int64_t> letters = found ? std::move(found).value() : std::vector<std::int64_t>();
            if (!relation->is_table()) add_letters_of(of, sink, letters);
            TRY(sink.erase(letters, search_.quoted_values(), !letters.empty()));
        }
        return {};
    }

    Status search_connectors(const record::Stream& relation, std::size_t part) {
        if (!run_.context.connectors_of) return {};
        for (ConnectorCopies& connector : run_.context.connectors_of(relation.id)) {
            const Doomed& of = parts_[part].doomed;
            auto found = find_letters(parts_[part], relation, connector);
            if (!found && !is_unfit(found.error())) return found.error();
            std::vector<std::int64_t> letters = found ? found.value() : std::vector<std::int64_t>();
            if (!relation.is_table()) add_letters_of(of, connector, letters);
            // The names of sinks and sources are for keys without a scope.
            Doomed doomed{run_.caller.streams.is_limited() ? "" : connector.name,
                          connector.is_source ? "source" : "sink"};
            if (!connector.is_source) doomed.count = std::ssize(letters);
            doomed.note = connector.is_source   ? "not reached: the system that it reads. Delete there, too"
                          : relation.is_table() ? "its dead letters. It passes the deletions on, except to files"
                                                : "its dead letters. Not reached: what it has written to its target";
            if (!connector.is_source && removes_old_rows(relation)) append_all(doomed.note, ". ", removed_rows_note);
            if (!found) doomed.note += ". Not all dead letters were searched: " + found.error().detail;
            const bool drops_errors = !connector.is_source && (of.count > 0 || !letters.empty());
            const auto erase = [this, in = std::move(connector.erase), letters, drops_errors] {
                return in(letters, search_.quoted_values(), drops_errors);
            };
            parts_.push_back({std::move(doomed), false, erase});
            if (connector.answers.empty()) continue;
            const std::string answers = visible_->stream(connector.answers) != nullptr ? connector.answers : "";
            add_note(answers, "stream",
                     "not reached: each answer has a copy of its event. Delete there too, by the members of `input`");
        }
        return {};
    }

    // A flow may have other names for the target's columns. Returns its origins as the condition for it names them.
    ColumnOrigins translate_for(const record::Stream& flow, const ColumnOrigins& origins) {
        ColumnOrigins translated = origins;
        const record::Stream& target = *all_->source(parts_[0].doomed.name);
        if (std::optional<std::string> condition = condition_in_flow(*all_, statement_, target, flow, translated))
            search_.set_condition_of(flow.id, std::move(*condition), origins);
        return translated;
    }

    // Returns the rollups behind a view that count windows which its KEEP has removed.
    std::vector<apply::ViewPtr> rollups_with_expired_rows(ObjectId view) const {
        std::vector<apply::ViewPtr> rollups = flows_behind(*all_, view);
        if (rollups.empty()) return rollups;
        const Result<catalog::Pasts> pasts = catalog::read_pasts(home_, run_.context.clock);
        std::erase_if(rollups, [&pasts](const apply::ViewPtr& flow) {
            return flow->type != apply::FlowType::row_view ||
                   (pasts && !catalog::find_in(pasts.value())(flow->id).has_expired);
        });
        return rollups;
    }

    // Once the ids are freed, a view that the DELETE does not reach counts resent events twice. This notes that fault.
    void note_counts_twice(const apply::ViewDefinition& flow) {
        if ((!statement_.forgets_ids && !statement_.rebuilds) || parts_[0].doomed.count == 0 ||
            !counts_resent_events(*all_, flow))
            return;
        const std::size_t before = faults_.size();
        for (const ObjectId source : flow.sources) {
            const record::StreamPtr stream = catalog::find_stream(*all_, {}, source);
            if (stream != nullptr && !stream->is_table() && std::ranges::count(reached_, source) > 0)
                faults_.push_back(catalog::deleted_events_fault(flow.id, source));
        }
        // Its rollups keep such totals even if it is replaced.
        for (const apply::ViewPtr& rollup :
             faults_.size() > before ? rollups_with_expired_rows(flow.id) : std::vector<apply::ViewPtr>())
            faults_.push_back(catalog::deleted_events_fault(rollup->id, flow.id));
    }

    // Any value of a refreshed view may come from the deleted data, so CASCADE has it run again.
    void add_refreshed(const apply::ViewDefinition& view) {
        const bool runs_now = statement_.cascade || statement_.rebuilds;
        add_note(view.name, "view",
                 runs_now ? "it is refreshed, and its old rows are erased"
                          : "not reached: it keeps its rows until its next refresh. Add CASCADE");
        if (!runs_now) return;
        refreshed_.push_back(view.id);
        for (const ConnectorCopies& sink : sinks_of(view.id))
            add_note(run_.caller.streams.is_limited() ? "" : sink.name, "sink",
                     "all its dead letters. It passes the deletions on, except to files");
    }

    // Returns the names of the flows that join their events with this relation on arrival, directly or through views.
    // The name is empty for a flow that the caller's key does not see.
    std::vector<std::string> joiners_of(ObjectId relation) const {
        std::vector<std::string> names;
        for (const apply::ViewPtr& flow : joiners_on_arrival(*all_, relation))
            names.push_back(visible_->source(flow->name) != nullptr ? flow->name : "");
        return names;
    }

    static std::string flow_list(std::vector<std::string> names) {
        if (std::erase(names, "") > 0) names.emplace_back("flows that this key does not see");
        return join_with(names, ", ");
    }

    // If its refresh fails, CASCADE empties a refreshed view and stops the flows that join it.
    void warn_of_refreshed() {
        for (const ObjectId view : refreshed_) {
            const std::vector<std::string> joiners = joiners_of(view);
            if (joiners.empty() || apply::RefreshState::of(*all_->objects, view).failure.empty()) continue;
            warnings_.emplace_back(WarningCode::stops_flows,
                                   concat("the last refresh of a view below ", parts_[0].doomed.name,
                                          " has failed (see SHOW HEALTH). If it fails again, CASCADE empties the "
                                          "view and stops ",
                                          flow_list(joiners)));
        }
    }

    // A TRUNCATE is often followed by a load, and the events in between find no partner.
    void note_emptied_table() {
        const Doomed& target = parts_[0].doomed;
        if (target.kind != "table" || !(target.count > 0) || !search_.names_no_column()) return;
        const std::vector<std::string> joiners = joiners_of(target.id);
        if (joiners.empty()) return;
        faults_.push_back(apply::emptied_table(target.id));
        warnings_.emplace_back(
            WarningCode::flow_behavior,
            concat("until ", target.name, " has rows again, new events find no partner in ", flow_list(joiners),
                   ". To replace its rows in one step, delete and insert them in one transaction"));
    }

    std::vector<ConnectorCopies> sinks_of(ObjectId view) const {
        return run_.context.connectors_of ? run_.context.connectors_of(view) : std::vector<ConnectorCopies>();
    }

    Status search_flow(const record::Stream& flow, const ColumnOrigins& origins, Status meaning) {
        const record::Stream& target = *all_->source(parts_[0].doomed.name);
        const std::string left = TRY(search_.follow_join(target, flow, origins, std::move(meaning)));
        const std::size_t at = parts_.size();
        TRY(search(flow));
        std::string& note = parts_[at].doomed.note;
        append_all(note, note.empty() || left.empty() ? "" : "; ", left);
        return {};
    }

    // The rows of the answer for what a derived stream or table has made of the target's events.
    Status add_traced(const apply::ViewDefinition& flow, const query::TracedEvents& traced, std::string note) {
        const std::size_t at = parts_.size();
        const auto add = [&](std::string name, const char* kind, const query::EventPlaces& places) {
            parts_.push_back(
                {.doomed = {std::move(name), kind, flow.id, std::ssize(places), {}, places}, .is_traced = true});
        };
        add(flow.name, apply::flow_kind_name(flow.kind), traced.events);
        parts_[at].doomed.note = std::move(note);
        if (!traced.dead_letters.empty())
            add(concat(flow.name, sql::dead_letters_suffix), "dead letters", traced.dead_letters);
        return search_connectors(*all_->source(flow.name), at);
    }

    // The rows of a table would outlast their changes, so it is corrected as by REBUILD. False: that is not possible.
    Result<bool> plan_table_repair(const apply::ViewDefinition& table, const query::TracedEvents& traced) {
        if (traced.may_have_expired || all_->format < since::retractions) return false;
        log::Retract repair{.stream = table.id, .rebuilt = {table.id}};
        add_removes(table.id, traced.events, repair.removed);
        if (repair.removed.empty()) return true;
        if (const Result<LogIndex> checked = log_entry(repair); !checked)
            return checked.error().code == Errc::conflict ? Result<bool>(false) : checked.error();
        repair.step = log::Retract::Step::rebuild;
        table_repairs_.push_back(std::move(repair));
        return true;
    }

    // CASCADE also finds derived events by their origins. Returns whether that has found all of them. `why`: if the
    // condition has not reached the flow, the reason.
    Result<bool> trace_for_cascade(const apply::ViewDefinition& flow, std::size_t first_part, const std::string& why) {
        const bool is_table = flow.type == apply::FlowType::derived_table && first_part == parts_.size();
        if (!trace_ || (flow.type != apply::FlowType::derived_stream && !is_table)) return false;
        const query::TracedEvents traced = TRY(trace_->follow(flow));
        const auto is_known = [this](ObjectId source) { return !untraced_.contains(source); };
        if (first_part == parts_.size()) {
            const bool is_whole = traced.is_whole && std::ranges::all_of(flow.sources, is_known) &&
                                  (!is_table || TRY(plan_table_repair(flow, traced)));
            if (!is_whole) trace_->forget(flow.id);
            const std::string left = concat("not reached: what it has made of events that had left ",
                                            parts_[0].doomed.name, " earlier, because ", why);
            if (is_whole) TRY(add_traced(flow, traced, trace_->has_all_events() ? "" : left));
            return is_whole;
        }
        Doomed& found = parts_[first_part].doomed;
        query::EventPlaces both;
        std::ranges::set_union(found.offsets, traced.events, std::back_inserter(both));
        found.offsets = std::move(both);
        return traced.is_whole && std::ranges::all_of(flow.sources, is_known);
    }

    // ---- REBUILD

    Result<std::vector<ObjectId>> spared_flows() const {
        const std::vector<apply::ViewPtr> behind = flows_behind(*all_, parts_[0].doomed.id);
        std::vector<ObjectId> spared;
        for (const std::string& name : statement_.kept_flows) {
            const apply::ViewPtr flow = visible_->flow(visible_->declared_name(name));
            if (std::ranges::count(behind, flow) == 0)
                return make_error(Errc::invalid_argument, "KEEP RESULTS OF names ", name,
                                  ", which is not a flow behind ", parts_[0].doomed.name,
                                  "; nothing was deleted: correct the name");
            spared.push_back(flow->id);
        }
        return spared;
    }

    // Adds the obstacles that only apply can see.
    Result<RebuildPlan> plan_and_check(std::span<const ObjectId> spared) {
        RebuildPlan plan = TRY(plan_rebuild(run_.context, *all_, parts_[0].doomed, spared));
        if (plan.entry.rebuilt.empty()) return plan;
        const Result<LogIndex> checked = log_entry(plan.entry);
        if (checked) return plan;
        if (checked.error().reason != Reason::cannot_rebuild) return prefixed(checked, "nothing was deleted: ").error();
        std::ranges::move(apply::obstacles_in(checked.error()), std::back_inserter(plan.obstacles));
        return plan;
    }

    Status search_rebuilt() {
        const std::string name = parts_[0].doomed.name;
        if (parts_[0].doomed.kind != "stream")
            return make_error(Errc::invalid_argument, "REBUILD corrects the flows behind the events of a stream, and ",
                              name, " is not one; nothing was deleted: leave REBUILD out");
        TRY(require_format(all_->format, since::retractions, "DELETE ... REBUILD"));
        RebuildPlan plan = TRY(plan_and_check(TRY(spared_flows())));
        obstacles_ = std::move(plan.obstacles);
        for (const RebuildPlan::Flow& one : plan.flows) {
            reached_.push_back(one.definition->id);
            if (visible_->source(one.definition->name) != nullptr)
                TRY(add_rebuilt(one));
            else if (one.fate != RebuildPlan::Fate::unchanged)  // a key must not change what it cannot see
                obstacles_.push_back({one.definition->id, {}});
        }
        if (parts_[0].doomed.offsets.empty()) return {};
        rebuild_ = std::move(plan.entry);
        rebuild_->step = log::Retract::Step::rebuild;
        rebuild_->forgets_ids =
            !all_->stream(name)->schema.dedup_key.empty() && !statement_.is_explained && may_have_ids(parts_[0].doomed);
        return {};
    }

    // A sink's dead letter is a copy of a row, so it goes if the correction changes or removes that row.
    Status watch_letters(const apply::ViewDefinition& view) {
        for (ConnectorCopies& sink : sinks_of(view.id)) {
            if (sink.letters.empty() || statement_.is_explained) continue;
            const std::vector<std::int64_t> before = TRY(letters_with_rows(run_, *view.as_table, sink));
            parts_.push_back({.doomed = {.name = run_.caller.streams.is_limited() ? "" : sink.name,
                                         .kind = "sink",
                                         .note = "its dead letters of the rows that change"}});
            parts_.back().erase = [this, rows = view.as_table, sink = std::move(sink), before]() -> Status {
                std::vector<std::int64_t> gone;
                std::ranges::set_difference(before, TRY(letters_with_rows(run_, *rows, sink)),
                                            std::back_inserter(gone));
                return sink.erase(gone, search_.quoted_values(), !gone.empty());
            };
        }
        return {};
    }

    // Senders get a 503 while ids are freed, which is needless if WITHIN has ended for all these events.
    bool may_have_ids(const Doomed& events) {
        log::Retract check{.stream = events.id, .step = log::Retract::Step::check_ids};
        add_removes(events.id, events.offsets, check.removed);
        return all_->format < since::retractions || !fits_in_entry(check) || !log_entry(check);
    }

    Status add_rebuilt(const RebuildPlan::Flow& one) {
        const apply::ViewDefinition& flow = *one.definition;
        const auto obstacle = std::ranges::find(obstacles_, flow.id, &apply::RebuildObstacle::flow);
        std::string note = flow.type == apply::FlowType::change_stream ? "it gets the rows that change" : "unchanged";
        switch (obstacle == obstacles_.end() ? one.fate : RebuildPlan::Fate::kept) {
            case RebuildPlan::Fate::traced:
                return add_traced(flow, one.events,
                                  flow.kind == apply::FlowKind::table
                                      ? "changes. Each of their keys goes back to its newest remaining change"
                                      : "");
            case RebuildPlan::Fate::refreshed:
                add_refreshed(flow);
                return {};
            case RebuildPlan::Fate::rebuilt:
                note = "it no longer counts these events";
                TRY(watch_letters(flow));
                break;
            case RebuildPlan::Fate::kept:
                note_counts_twice(flow);
                note = obstacle == obstacles_.end()
                           ? concat("not reached: KEEP RESULTS OF", repeat_note(flow),
                                    counts_resent_events(*all_, flow)
                                        ? ", or ACCEPT DELETED EVENTS. Until then it is incomplete"
                                        : "")
                           : "not reached: it cannot be rebuilt, because " + obstacle->why;
                break;
            case RebuildPlan::Fate::unchanged:
                break;
        }
        add_note(flow.name, apply::flow_kind_name(flow.kind), std::move(note));
        return {};
    }

    // ---- What becomes of the flows

    // Returns the statement with this clause at its end, as its sender can repeat it.
    std::string with_clause(std::string_view clause) const {
        const Request& request = run_.request;
        std::string_view text = request.logged_text.empty() ? request.text : request.logged_text;
        if (sql::same_word(sql::first_word(text), "TRUNCATE"))
            return concat("DELETE FROM ", sql::quoted_if_needed(parts_[0].doomed.name), " WHERE true ", clause);
        const std::vector<sql::Token> words = sql::names_in(text);
        const auto verb = std::ranges::find_if(words, [](const sql::Token& word) { return !word.is_word("EXPLAIN"); });
        text = text.substr(0, text.find_last_not_of("; \t\r\n") + 1).substr(verb == words.end() ? 0 : verb->position);
        // On the PostgreSQL port, the text is a translation, which that port may not take.
        const bool fits = !request.has_no_rows && text.size() <= quoted_statement_bytes_max &&
                          text.find("--") == text.npos && text.find_first_of(";\n") == text.npos;
        return concat(fits ? text : "DELETE ...", ' ', clause);
    }

    std::string name_of_flow(ObjectId id) const {
        for (const auto& [name, flow] : visible_->views)
            if (flow->id == id) return name;
        return {};
    }

    // Returns the clause that spares these flows. Empty: the key cannot name one.
    std::string sparing_clause(const std::vector<apply::RebuildObstacle>& obstacles) const {
        std::vector<std::string> names;
        for (const apply::RebuildObstacle& one : obstacles)
            if (names.emplace_back(name_of_flow(one.flow)).empty()) return {};
        for (std::string& name : names)
            name = sql::quoted_if_needed(name);
        return "KEEP RESULTS OF " + join_with(names, ", ");
    }

    Error refusal_of_rebuild(const std::vector<apply::RebuildObstacle>& obstacles) const {
        const std::string clause = sparing_clause(obstacles);
        if (clause.empty())
            return make_error(Errc::invalid_argument, "REBUILD would have to change flows behind ",
                              parts_[0].doomed.name,
                              " that this key does not see; nothing was deleted: use a key that covers them");
        std::vector<std::string> causes;
        for (const apply::RebuildObstacle& one : obstacles)
            if (causes.size() < refusal_flows_max)
                causes.push_back(concat(name_of_flow(one.flow), " cannot be computed again, because ", one.why));
        return make_error(Errc::invalid_argument, join_with(causes, "; "),
                          ". Nothing was deleted. To correct the other flows, and leave such a view incomplete until "
                          "you rebuild it or accept its results, run\n  ",
                          with_clause(clause));
    }

    // Returns the clause with REBUILD that would work now. Empty: there is none.
    std::string working_rebuild() {
        if (all_->format < since::retractions) return {};
        const Result<RebuildPlan> plan = plan_and_check({});
        if (!plan) return {};
        for (const RebuildPlan::Flow& one : plan.value().flows)
            if (name_of_flow(one.definition->id).empty() && one.fate != RebuildPlan::Fate::unchanged) return {};
        return plan.value().obstacles.empty() ? "REBUILD" : "REBUILD " + sparing_clause(plan.value().obstacles);
    }

    // People delete events to correct totals, to erase a person, and to free space under totals that must stay.
    Status check_flows() {
        if (!obstacles_.empty()) return refusal_of_rebuild(obstacles_);
        const Doomed& target = parts_[0].doomed;
        if (statement_.rebuilds || statement_.cascade || statement_.keeps_results) return {};
        if (target.kind == "view" && !rollups_with_expired_rows(target.id).empty())
            return make_error(
                Errc::invalid_argument, "a rollup also counts the windows that the KEEP of ", target.name,
                " has removed, so it would lose only a part of these groups. Nothing was deleted. Run one "
                "of these:\n  ",
                with_clause("CASCADE"), "  -- to erase them there too\n  ", with_clause("KEEP RESULTS"),
                "  -- to leave its totals of the removed windows");
        if (target.kind != "stream" || target.offsets.empty()) return {};
        std::vector<std::string> readers;
        for (const auto& [name, flow] : all_->views)
            if (std::ranges::count(flow->sources, target.id) > 0 && !flow->traits().is_recomputed &&
                !follows_events(*all_, *flow))
                readers.push_back(visible_->source(name) != nullptr ? name : "");
        if (readers.empty()) return {};
        if (readers.size() > refusal_flows_max) {
            const std::size_t more = readers.size() - refusal_flows_max;
            readers.resize(refusal_flows_max);
            readers.push_back(concat(more, " more"));
        }
        const std::string rebuild = working_rebuild();
        return make_error(
            Errc::invalid_argument, "flows have read these events of ", target.name, " (", flow_list(readers),
            "), so the DELETE must say what becomes of their results. Nothing was deleted. Run one of these:",
            rebuild.empty() ? ""
                            : concat("\n  ", with_clause(rebuild),
                                     rebuild == "REBUILD" ? "  -- to correct them, and free the ids"
                                                          : "  -- to correct the others, and free the ids"),
            "\n  ", with_clause("CASCADE"), "  -- to erase a person's events and groups, and keep other totals\n  ",
            with_clause("KEEP RESULTS"), "  -- to leave the flows as they are");
    }

    // Returns the entry that tells views of the results that they keep, if any does.
    std::optional<log::Retract> kept_results() const {
        const Doomed& target = parts_[0].doomed;
        log::Retract keep{.stream = target.id,
                          .step = statement_.keeps_results ? log::Retract::Step::purge : log::Retract::Step::keep};
        if (target.kind == "view" && !target.keys.empty()) keep.erased.push_back(target.id);
        std::set<ObjectId> losers;
        for (const Part& part : parts_) {
            if (part.doomed.kind != "stream" || part.doomed.id.is_null()) continue;
            losers.insert(part.doomed.id);
            add_removes(part.doomed.id, part.doomed.offsets, keep.removed);
        }
        for (const apply::ViewPtr& flow :
             target.kind == "stream" ? flows_behind(*all_, target.id) : std::vector<apply::ViewPtr>()) {
            if ((flow->kind != apply::FlowKind::view && !statement_.keeps_results) || flow->traits().is_recomputed)
                continue;
            const auto keeps_its_events = [&](ObjectId source) {
                return !losers.contains(source) && std::ranges::count(reached_, source) > 0;
            };
            if (!erased_.contains(flow->id))
                keep.kept.push_back(flow->id);
            else if (std::ranges::any_of(event_sources(*all_, *flow), keeps_its_events))
                keep.erased.push_back(flow->id);
        }
        if (!fits_in_entry(keep))  // they then count as different in all their windows
            std::ranges::copy(std::exchange(keep.kept, {}), std::back_inserter(keep.erased));
        if (keep.kept.empty()) keep.removed.clear();
        if (all_->format < since::retractions || (keep.removed.empty() && keep.erased.empty())) return std::nullopt;
        return keep;
    }

    // Makes flows remember what they lose, if its events stay in the stream where they began.
    Status log_erasures() {
        const std::vector<apply::ViewPtr> flows = all_->flows_in_order();
        const auto flow_of = [&flows](const Doomed& of) {
            const auto found = std::ranges::find(flows, of.id, &apply::ViewDefinition::id);
            return found == flows.end() ? nullptr : *found;
        };
        const Doomed& target = parts_[0].doomed;
        if (flow_of(target) == nullptr || all_->format < since::retractions) return {};
        log::Retract note{.stream = target.id, .step = log::Retract::Step::erasure};
        for (const Part& part : parts_) {
            const Doomed& of = part.doomed;
            const apply::ViewPtr flow = flow_of(of);
            if (flow == nullptr || flow->type == apply::FlowType::declared_table ||
                flow->type == apply::FlowType::change_stream || flow->traits().is_recomputed ||
                (of.keys.empty() && of.offsets.empty()))
                continue;
            if (of.kind == "dead letters") {
                TRY(log_erased_letters(of));
                continue;
            }
            note.erased.push_back(of.id);
            if (of.kind == "stream") add_removes(of.id, of.offsets, note.removed);
        }
        if (!fits_in_entry(note)) note.removed.clear();
        if (!note.erased.empty()) TRY(log_entry(note));
        return {};
    }

    Status log_erased_letters(const Doomed& letters) {
        for (std::span left(letters.offsets); !left.empty();) {
            const auto some = left.first(std::min(left.size(), log::removed_ranges_max));
            log::Retract note{.stream = letters.id, .step = log::Retract::Step::erasure, .erased = {letters.id}};
            add_removes(letters.id, {some.begin(), some.end()}, note.removed);
            TRY(log_entry(note));
            left = left.subspan(some.size());
        }
        return {};
    }

    // ---- Searching the flows by the condition

    // Searches the flows below the target, each after its sources.
    Status search_below() {
        if (reached_.empty()) return {};
        Lineage lineage(*all_, *all_->source(parts_[0].doomed.name));
        std::size_t hidden = 0;
        const std::vector<apply::ViewPtr> flows = flows_behind(*all_, parts_[0].doomed.id);
        const auto is_derived = [](const apply::ViewPtr& flow) { return flow->kind != apply::FlowKind::view; };
        if (statement_.cascade && parts_[0].doomed.kind == "stream" && run_.context.disk != nullptr &&
            std::ranges::any_of(flows, is_derived))
            trace_ = TRY(EventTrace::open(run_.context, parts_[0].doomed));
        for (const apply::ViewPtr& flow : flows)
            if (flow->type == apply::FlowType::aggregation && visible_->source(flow->name) != nullptr)
                views_behind_.push_back(flow->id);
        for (const apply::ViewPtr& flow : flows) {
            reached_.push_back(flow->id);
            untraced_.insert(flow->id);
            const ColumnOrigins& origins = lineage.add(*flow);
            const record::StreamPtr relation = visible_->source(flow->name);
            if (relation == nullptr) {
                hidden++;
                note_counts_twice(*flow);
                continue;
            }
            if (kept_data(*all_, *flow) == KeptData::last_result) {
                add_refreshed(*flow);
                continue;
            }
            search_.turn_to(flow->id);
            if (flow->type == apply::FlowType::change_stream) {
                TRY(search_changes(flow, *relation, origins));
                continue;
            }
            std::string why = statement_.keeps_results ? "KEEP RESULTS" : "add CASCADE";
            const std::size_t first_part = parts_.size();
            const auto follow_trace = [&]() -> Result<bool> {
                const bool is_whole = TRY(trace_for_cascade(*flow, first_part, why));
                // The trace does not show which events were joined with a table's rows.
                if (is_whole && flow->kind == apply::FlowKind::stream) untraced_.erase(flow->id);
                return is_whole;
            };
            if (statement_.cascade && search_.names_places()) {
                why = "its offsets are those of other events";
            } else if (statement_.cascade) {
                Status found = search_.check_meaning(*relation, translate_for(*relation, origins));
                found = search_flow(*relation, origins, std::move(found));
                if (found) {
                    erased_.insert(flow->id);
                    TRY(follow_trace());
                    continue;
                }
                if (!is_unfit(found.error())) return found;
                why = found.error().detail;
                if (found.error().reason == Reason::no_such_column)
                    why = concat("it has no column ", found.error().subject,
                                 ", so it keeps what it computed from these rows. To remove that, DELETE FROM ",
                                 sql::quoted_if_needed(flow->name), " by its own columns");
            }
            if (first_part == parts_.size() && TRY(follow_trace())) continue;
            Doomed doomed{flow->name, apply::flow_kind_name(flow->kind), flow->id};
            const bool may_have_groups = statement_.cascade && !search_.names_places();
            if (const auto others = may_have_groups ? TRY(search_groups(*flow, doomed, false)) : std::nullopt) {
                if (!statement_.is_explained) doomed.count = std::ssize(doomed.keys);
                doomed.note = concat("the groups of these events, so its rows no longer count them",
                                     *others > 0 ? ". Not reached: its other groups, which lack these columns" : "");
                if (*others > 0) note_counts_twice(*flow);
                if (*others == 0) erased_.insert(flow->id);
                parts_.push_back({std::move(doomed)});
                continue;
            }
            const bool follows = follows_deleted_rows(*all_, *flow, reached_) || follows_events(*all_, *flow);
            doomed.note = follows ? "it follows what it reads" : "not reached: " + why;
            const auto loses_rows = [this](ObjectId source) {
                return (source == parts_[0].doomed.id && parts_[0].doomed.kind == "view") || erased_.contains(source);
            };
            if (!follows && flow->traits().follows_rows && event_sources(*all_, *flow).empty() &&
                std::ranges::any_of(flow->sources, loses_rows))
                doomed.note =
                    "it loses the rows that its source loses. Not reached: its totals of the windows that KEEP has "
                    "removed there";
            if (!follows) search_.note_counted_values(*flow, doomed);
            if (!follows && statement_.forgets_ids && parts_[0].doomed.count > 0) doomed.note += repeat_note(*flow);
            note_counts_twice(*flow);
            parts_.push_back({std::move(doomed)});
        }
        if (hidden > 0) add_note("", "flow", concat("not reached: ", hidden, " that this key does not see"));
        return {};
    }

    // ---- Streams of changes (change_records.h)

    struct Changes {
        apply::ViewPtr flow;
        std::size_t part = 0;
        std::optional<std::set<std::string>> keys = {};  // of the matching records. None: it lacks a column
        bool is_exact = false;                           // the condition means the same here
        // The condition cannot find all that belongs to the deleted rows, so only the present rows stay.
        bool takes_all_history = false;
    };

    Status search_changes(const apply::ViewPtr& flow, const record::Stream& stream, const ColumnOrigins& origins) {
        if (!statement_.cascade) {
            add_note(stream.name, "stream",
                     "it follows the rows of its source. Not reached: its earlier records; add CASCADE");
            return {};
        }
        Changes changes{flow, parts_.size()};
        Doomed doomed{stream.name, "stream", stream.id};
        const Status meaning = search_.names_places() ? Error{Errc::invalid_argument, "its offsets are others"}
                                                      : search_.check_meaning(stream, translate_for(stream, origins));
        const Result<std::string> fits =
            search_.follow_join(*all_->source(parts_[0].doomed.name), stream, origins, meaning);
        if (!fits && !is_unfit(fits.error())) return fits.error();
        // Too many matches do no harm, because they only cost earlier versions of rows, as a compaction would.
        if (!search_.names_places()) {
            Result<std::set<std::string>> keys = search_.find_record_keys(stream, doomed);
            if (!keys && !is_unfit(keys.error())) return keys.error();
            if (keys) changes.keys = std::move(keys).value();
        }
        const auto keeps_its_rows = [&](const auto& other) {
            const apply::ViewDefinition& source = *other.value;
            return source.id == flow->sources.at(0) && source.type == apply::FlowType::aggregation &&
                   source.id != reached_.front() && !erased_.contains(source.id);
        };
        changes.is_exact = fits && changes.keys;
        // In a view, the earlier values of a table's row may have had other keys.
        const record::Stream& target = *all_->source(parts_[0].doomed.name);
        search_.turn_to(target.id);
        const bool has_other_keys = flow->sources.at(0) != target.id && TRY(search_.had_other_values(target));
        search_.turn_to(stream.id);
        changes.takes_all_history = (!changes.is_exact || has_other_keys) &&
                                    std::none_of(all_->views.begin(), all_->views.end(), keeps_its_rows);
        parts_.push_back({.doomed = std::move(doomed), .is_traced = !changes.keys});
        changes_.push_back(std::move(changes));
        Doomed letters{concat(stream.name, sql::dead_letters_suffix), "dead letters", stream.id};
        TRY(search_.find_dead_letters(stream, letters));
        if (letters.count || !letters.note.empty()) parts_.push_back({std::move(letters)});
        return search_connectors(stream, changes_.back().part);
    }

    struct Derived {
        apply::ViewPtr flow;
        query::TracedEvents traced;
        bool is_whole = false;  // the stream of changes still has all records that the flow has read
    };

    // Returns what each derived stream or table has made of these records.
    Result<std::vector<Derived>> trace_records(ObjectId stream, const query::EventPlaces& records) {
        std::vector<Derived> all;
        const std::vector<apply::ViewPtr> flows = flows_behind(*all_, stream);
        if (flows.empty() || run_.context.disk == nullptr) return all;
        EventTrace trace =
            TRY(EventTrace::open(run_.context, {.name = {}, .kind = {}, .id = stream, .offsets = records}));
        std::set<ObjectId> streams{stream};
        for (const apply::ViewPtr& flow : flows) {
            if ((flow->type != apply::FlowType::derived_stream && flow->type != apply::FlowType::derived_table) ||
                std::ranges::find_first_of(flow->sources, streams) == flow->sources.end() ||
                visible_->source(flow->name) == nullptr)
                continue;
            if (flow->kind == apply::FlowKind::stream) streams.insert(flow->id);
            all.push_back({flow, TRY(trace.follow(*flow)), trace.has_all_events()});
        }
        return all;
    }

    // Removes what flows have made of the `matched` records, and of earlier ones of the deleted rows. `unread`: by
    // flow, the events that stay for a reader.
    Status erase_derived(const Changes& changes, const ChangeRecords::Found& matched,
                         const std::map<std::string, query::EventPlaces>& unread) {
        query::EventPlaces records;
        std::ranges::merge(matched.outdated, matched.tombstones, std::back_inserter(records));
        std::set<ObjectId> keyed{changes.flow->id};  // all their events have the keys of the stream
        for (Derived& one : TRY(trace_records(changes.flow->id, records))) {
            const apply::ViewDefinition& flow = *one.flow;
            const bool is_table = flow.kind == apply::FlowKind::table;
            query::EventPlaces found = one.traced.events, places;
            if (std::ranges::all_of(event_sources(*all_, flow), [&keyed](ObjectId id) { return keyed.contains(id); })) {
                keyed.insert(flow.id);
                found =
                    TRY(ChangeRecords(run_, *all_, *changes.flow)
                            .events_with(concat(flow.name, is_table ? apply::changes_suffix : ""), matched.gone_keys));
            }
            std::ranges::set_union(found, one.traced.events, std::back_inserter(places));
            const auto part = std::ranges::find(parts_, flow.name, [](const Part& of) { return of.doomed.name; });
            if (part == parts_.end()) continue;
            Doomed& doomed = part->doomed;
            std::erase_if(places, [&](const auto& place) {  // the search has removed the first ones
                return std::ranges::binary_search(doomed.offsets, place) ||
                       (unread.contains(flow.name) && std::ranges::binary_search(unread.at(flow.name), place));
            });
            one.traced.events = places;
            table_repairs_.clear();
            if (is_table && !places.empty() && !TRY(plan_table_repair(flow, one.traced))) {
                doomed.note =
                    "not reached: some of what it has made of the deleted rows, because it cannot be computed again. "
                    "DELETE FROM it by its own columns";
                continue;
            }
            for (const log::Retract& repair : table_repairs_)
                TRY(log_entry(repair));
            if (!is_table) TRY(log_offsets({.name = {}, .kind = {}, .id = flow.id, .offsets = places}));
            TRY(log_offsets({.name = {}, .kind = {}, .id = flow.id, .offsets = one.traced.dead_letters}));
            if (!keyed.contains(flow.id) && !one.is_whole)
                doomed.note = concat("not reached: what it has made of records that had left ", changes.flow->name,
                                     " earlier, unless the condition matches it");
            else if (!doomed.count)
                doomed.note = one.is_whole
                                  ? ""
                                  : concat("not reached: what it has made of records that had left ",
                                           changes.flow->name, " earlier, unless this DELETE has removed their rows");
            if (!is_table || !doomed.count) doomed.count = doomed.count.value_or(0) + std::ssize(places);
            std::ranges::copy(places, std::back_inserter(doomed.offsets));  // for the dead letters of its sinks
            std::ranges::sort(doomed.offsets);
        }
        return {};
    }

    // After the stream's source has lost its rows.
    Status erase_changes(const Changes& changes) {
        const auto is_erasing = [this](ObjectId view) {
            return apply::RefreshState::of(*run_.context.catalog.snapshot()->objects, view).is_erasing();
        };
        while (std::ranges::any_of(refreshed_, is_erasing) && !run_.context.stopping &&
               run_.context.clock.monotonic_us() < run_.request.deadline_us())
            pause_statement();
        std::vector<std::string> notes;
        if (std::ranges::any_of(refreshed_, is_erasing))
            notes.emplace_back("not done yet: send the DELETE again after the refresh");
        const ChangeRecords records(run_, *all_, *changes.flow);
        const ChangeRecords::Found matched =
            changes.keys ? TRY(records.records_of(&*changes.keys)) : ChangeRecords::Found();
        ChangeRecords::Found found = changes.takes_all_history ? TRY(records.records_of(nullptr)) : matched;
        std::map<std::string, query::EventPlaces> unread{{changes.flow->name, found.tombstones}};
        for (Derived& one : TRY(trace_records(changes.flow->id, found.tombstones)))
            if (one.flow->kind == apply::FlowKind::stream) unread[one.flow->name] = std::move(one.traced.events);
        if (found.tombstones.empty() || TRY(records.wait_for_readers(unread))) {
            unread.clear();
        } else {
            notes.push_back(concat("not done yet: ", found.tombstones.size(),
                                   " tombstones have the keys of deleted rows, because a consumer group or a sink has "
                                   "not read them. Send the DELETE again when it has, or compaction removes them"));
            found.tombstones.clear();
        }
        if (matched.present_rows > 0)
            notes.push_back(concat("not reached: the last records of ", matched.present_rows, " rows that stay"));
        if (changes.takes_all_history)
            notes.emplace_back("the earlier records of all its rows, because the condition cannot tell whose they are");
        else if (!changes.keys)
            notes.emplace_back("not reached: it has the rows of a view that is not reached");
        // Other records may be anybody's, so what flows have made of those stays.
        if (changes.is_exact) TRY(erase_derived(changes, matched, unread));
        Doomed& doomed = parts_[changes.part].doomed;
        std::ranges::merge(found.outdated, found.tombstones, std::back_inserter(doomed.offsets));
        doomed.count = std::ssize(doomed.offsets);
        doomed.note = join_with(notes, "; ");
        return log_offsets(doomed);
    }

    // The response to a request with an Idempotency-Key quotes the events that were rejected.
    Status search_answers() {
        if (is_surely_empty(log::answers_stream(home_.id()), 0)) return {};
        std::vector<std::string> values, streams;
        for (const std::string& value : search_.quoted_values())
            append_json_text(values.emplace_back(), value);
        for (const std::string& name : streams_)
            append_json_string(streams.emplace_back("\"stream\":"), name);
        if (values.empty() || streams.empty() || run_.context.disk == nullptr) return {};
        const auto quotes_value = [&](std::string_view answer) {
            const auto has_any = [](std::string_view text, const std::vector<std::string>& all) {
                return std::ranges::any_of(all, [text](const std::string& one) { return text.find(one) != text.npos; });
            };
            const std::size_t errors = answer.find("\"errors\":[{");
            return errors != answer.npos && has_any(answer, streams) && has_any(answer.substr(errors), values);
        };
        Doomed doomed{"Idempotency-Key", "responses", log::answers_stream(home_.id())};
        for (const std::int64_t offset :
             TRY(query::find_answers(*run_.context.disk, home_.data_dir(), home_.id(), quotes_value)))
            doomed.offsets.emplace_back(0, offset);
        doomed.count = std::ssize(doomed.offsets);
        if (doomed.count > 0) parts_.push_back({std::move(doomed)});
        return {};
    }

    Status search_transactions() {
        if (is_surely_empty(log::staging_stream, 0)) return {};
        auth::Caller unlimited = run_.caller;
        unlimited.streams = {};
        Request request{.text = "SELECT 1 FROM sys.transactions WHERE records > 0", .stays_here = true};
        request.arrived_us = run_.context.clock.monotonic_us();
        EachRow rows;
        const query::QuerySummary open =
            TRY(read_rows({run_.context, unlimited, request, rows}, run_.context.own_queries, request.text, rows));
        if (open.rows > 0)
            add_note("sys.transactions", "transactions",
                     "not reached: events of open Kafka transactions. Delete again when those have ended");
        return {};
    }

    // The searches went by names, and the entries go by ids. After a SWAP they would name another stream's events.
    Status check_names_unchanged() {
        bool is_current = TRY(wait_until_current());
        if (!is_current && home_.disk_full() && is_of_letters()) {
            TRY(make_room_for_entries());
            is_current = TRY(wait_until_current());
        }
        const auto present = run_.context.catalog.snapshot();
        const auto is_same = [&](const std::string& name) {
            const record::StreamPtr now = present->source(name);
            return now != nullptr && now->id == all_->source(name)->id;
        };
        const auto is_missed = [&](const auto& flow) {
            const apply::ViewPtr searched = all_->flow(flow.value->name);
            return (searched == nullptr || searched->id != flow.value->id) &&
                   std::ranges::find_first_of(flow.value->sources, reached_) != flow.value->sources.end();
        };
        if (is_current && std::ranges::all_of(streams_, is_same) &&
            std::none_of(present->views.begin(), present->views.end(), is_missed))
            return {};
        return Error{Errc::conflict,
                     "a definition may have changed during the search; nothing was deleted: send it again"};
    }

    // ---- Logging

    Result<LogIndex> log_entry(const log::Section& section) { return wait_for_entry(TRY(propose_entry(section))); }

    Result<std::future<Result<LogIndex>>> propose_entry(const log::Section& section) {
        const auto promise = std::make_shared<std::promise<Result<LogIndex>>>();
        auto outcome = promise->get_future();
        const auto applied = [promise](LogIndex index, const Status& status) {
            promise->set_value(status ? Result<LogIndex>(index) : status.error());
        };
        if (!home_.propose({std::exchange(mark_, {}) + log::encode_section(section), applied, /*gives_id=*/true}))
            return Error{Errc::shutting_down, "the server is stopping"};
        return outcome;
    }

    static Result<LogIndex> wait_for_entry(std::future<Result<LogIndex>> outcome) {
        if (outcome.wait_for(deletion_entry_patience) != std::future_status::ready)
            return Error{Errc::timed_out, "the log did not take an entry within 30 s"};
        return outcome.get();
    }

    Status log_offsets(const Doomed& doomed) {
        const bool forgets_ids = forgets_ids_ && &doomed == &parts_[0].doomed;
        std::vector<log::Remove> removes;
        add_removes(doomed.id, doomed.offsets, removes);
        for (const log::Remove& remove : removes) {
            for (std::span<const log::OffsetRange> left = remove.offsets; !left.empty();) {
                const auto some = left.first(std::min(left.size(), log::removed_ranges_max));
                TRY(log_entry(log::Remove{doomed.id, remove.partition, {some.begin(), some.end()}, forgets_ids}));
                left = left.subspan(some.size());
            }
        }
        return {};
    }

    Status log_keys(const Doomed& doomed) {
        const auto step = doomed.kind == "late rows" ? log::Erase::Step::late_rows : log::Erase::Step::rows;
        for (std::span<const record::Fingerprint> left = doomed.keys; !left.empty();) {
            const auto some = left.first(std::min(left.size(), doomed.row_keys ? row_keys_max_ : erased_keys_max));
            log::Erase erase{
                doomed.id, doomed.row_keys ? log::Erase::Step::keyed_rows : step, {some.begin(), some.end()}};
            for (const record::Fingerprint& key : some)
                if (doomed.row_keys && doomed.row_keys->contains(key))
                    erase.row_keys.push_back(doomed.row_keys->at(key));
            std::ranges::sort(erase.row_keys);
            erase.row_keys.erase(std::unique(erase.row_keys.begin(), erase.row_keys.end()), erase.row_keys.end());
            TRY(log_entry(erase));
            left = left.subspan(some.size());
        }
        return {};
    }

    // A sink's earlier error or position may quote the deleted data. This empty entry makes each node rewrite its
    // state store, as any DELETE in a view does.
    Status erase_old_connector_states(const Part& part) {
        const Doomed& of = part.doomed;
        if ((part.has_matches() || !of.offsets.empty()) && !of.id.is_null() &&
            catalog::find_stream(*all_, {}, of.id) != nullptr && !sinks_of(of.id).empty())
            TRY(log_entry(log::Remove{of.id, dead_letter_partition, {}}));
        return {};
    }

    Status erase_refreshed(ObjectId view) {
        TRY(log_entry(log::Refresh{view, log::Refresh::Step::erase}));
        if (run_.context.wake_refresher) run_.context.wake_refresher();
        for (const ConnectorCopies& sink : sinks_of(view)) {
            std::vector<std::int64_t> letters(sink.letters.size());
            std::ranges::transform(sink.letters, letters.begin(), &ConnectorCopies::Letter::number);
            TRY(sink.erase(letters, {}, true));
        }
        return {};
    }

    // An undo parses this text, so a statement that is too long keeps its name and its clauses.
    std::string logged_text() const {
        std::string text = sql::without_literals(run_.request.text);
        if (text.size() <= log::Author::text_bytes_max) return text;
        std::ranges::replace(text, '\n', ' ');
        text = concat("DELETE FROM ", sql::quoted_if_needed(statement_.name), " WHERE ?",
                      statement_.cascade ? " CASCADE" : "", statement_.forgets_ids ? " FORGET IDS" : "",
                      statement_.rebuilds ? " REBUILD" : "", statement_.keeps_results ? " KEEP RESULTS" : "",
                      " -- shortened from: ", text);
        return std::string(cut_utf8(text, log::Author::text_bytes_max));
    }

    // Returns the statement's text for the records.
    std::string begin_changes() {
        has_changed_ = true;
        std::string text = logged_text();
        log::Mark mark{log::Mark::Kind::deletion, text};
        if (const record::StreamPtr object = all_->source(parts_[0].doomed.name)) mark.object = object->id;
        if (sql::same_word(sql::first_word(run_.request.logged_text), "TRUNCATE"))
            mark.statement = "TRUNCATE " + sql::quoted_if_needed(statement_.name);
        // Its entry does not show which keys had a row, and an undo must know whether it has removed any.
        if (whole_keys_) mark.changes = {0, parts_[0].doomed.count.value_or(0)};
        mark_ = catalog::mark_for_archive(*all_, mark);
        return text;
    }

    // The table is last, because its entry records the DELETE, and its round erases what the others leave behind.
    Result<LogIndex> carry_out_by_keys() {
        const std::string text = begin_changes();
        for (const Part& part : parts_)
            if (part.erase) TRY(part.erase());
        TRY(erase_old_connector_states(parts_[0]));
        Doomed& target = parts_[0].doomed;
        Result<LogIndex> erased = log_entry(log::Erase{.flow = target.id,
                                                       .step = log::Erase::Step::whole_keys,
                                                       .row_keys = *whole_keys_,
                                                       .version = all_->source(target.name)->version,
                                                       .author = {run_.caller.name, text}});
        has_refused_keys_ = !erased && (erased.error().code == Errc::conflict || erased.error().code == Errc::building);
        if (!erased && erased.error().code != Errc::not_found) return erased;
        if (!erased) target.count = 0;
        TRY(erase_new_letters(parts_[0]));
        return erased ? erased.value() : home_.visible();
    }

    Result<LogIndex> carry_out() {
        const std::string text = begin_changes();
        std::int64_t deleted = 0;
        if (!trim_) TRY(log_erasures());
        if (const Result<LogIndex> rebuilt = rebuild_ ? log_entry(*rebuild_) : LogIndex(); !rebuilt) {
            const Error& error = rebuilt.error();
            has_changed_ = error.code != Errc::conflict && error.code != Errc::building;
            if (error.reason == Reason::cannot_rebuild) return refusal_of_rebuild(apply::obstacles_in(error));
            return has_changed_ ? error : prefixed(rebuilt, "nothing was deleted: ").error();
        }
        if (const std::optional<log::Retract> keep = statement_.rebuilds ? std::nullopt : kept_results())
            TRY(log_entry(*keep));
        for (const log::Retract& repair : table_repairs_)
            TRY(log_entry(repair));
        for (const log::ObjectPut& fault : faults_)
            TRY(log_entry(fault));
        // The target is last, and its events before its rows: a second try finds each by what is left of the other.
        for (auto part = parts_.rbegin(); part != parts_.rend(); ++part) {
            TRY(erase_old_connector_states(*part));
            const bool is_retracted =
                rebuild_ ? part->is_traced || &*part == parts_.data() : part->is_traced && part->doomed.kind == "table";
            if (!is_retracted) TRY(log_offsets(part->doomed));
            TRY(log_keys(part->doomed));
            if (part->erase) TRY(part->erase());
        }
        for (const ObjectId view : refreshed_)  // after their inputs, so that no run brings the values back
            TRY(erase_refreshed(view));
        for (const Changes& changes : changes_)
            TRY(erase_changes(changes));
        if (trim_) {
            TRY(log_entry(*trim_));
            TRY(log_erasures());  // the full disk had no room for that before
        }
        // No query finds what Kafka's DeleteRecords has hidden, or the staged batches of transactions that have ended.
        for (const Part& part : parts_)
            if (part.doomed.kind == "stream")
                TRY(log_entry(log::Erase{part.doomed.id, log::Erase::Step::hidden_events}));
        TRY(log_entry(log::Erase{log::staging_stream, log::Erase::Step::hidden_events}));
        for (Part& part : parts_) {
            TRY(erase_new_letters(part));
            // Only for the answer, so the statement may be out of time by now.
            const auto left = part.is_row_view ? search_.count(part.doomed.name) : Result<std::int64_t>(0);
            if (left && left.value() > 0) {
                part.doomed.count = std::max<std::int64_t>(part.doomed.count.value_or(0) - left.value(), 0);
                part.doomed.note = concat("not reached: ", left.value(),
                                          " rows that follow from other rows, or that came meanwhile. Delete those in "
                                          "the streams and tables that it reads, with CASCADE");
            }
            deleted += part.doomed.count.value_or(0);
        }
        const Doomed& target = parts_[0].doomed;
        const apply::ViewPtr flow = all_->flow(streams_.empty() ? target.name : streams_[0]);
        const bool is_view = flow != nullptr && flow->id == target.id && flow->kind == apply::FlowKind::view;
        return log_entry(log::ObjectPut{apply::deletion_kind_name,
                                        "",
                                        {run_.caller.name, target.name, text, std::to_string(deleted),
                                         std::to_string((is_view ? flow->stream : target.id).packed())}});
    }

    // ---- The answer

    // A row view loses rows only by following its inputs. The DELETE itself may have stopped it, so this looks again.
    void note_stopped_views() {
        const auto present = run_.context.catalog.snapshot();
        for (Part& part : parts_) {
            const apply::ViewPtr flow = present->flow(part.doomed.name);
            if (flow == nullptr || flow->id != part.doomed.id || !flow->state.is_stopped()) continue;
            if (!flow->traits().follows_rows) {
                if (run_.context.shards != nullptr)
                    append_all(part.doomed.note, part.doomed.note.empty() ? "not reached: " : ". Also not reached: ",
                               "what other nodes had computed beyond this one when it stopped. Drop it to be sure");
                continue;
            }
            if (statement_.is_explained) part.doomed.count.reset();
            part.doomed.note = concat(
                "not reached: it has stopped, and keeps the rows that it had. Drop it, or use "
                "ALTER MATERIALIZED VIEW ",
                sql::quoted_if_needed(flow->name), " REBUILD");
        }
    }

    void note_refreshed_views() {
        const auto present = run_.context.catalog.snapshot();
        for (Part& part : parts_) {
            const apply::ViewPtr view = part.doomed.kind == "view" ? all_->flow(part.doomed.name) : nullptr;
            if (!has_changed_ || view == nullptr || std::ranges::count(refreshed_, view->id) == 0) continue;
            const auto state = apply::RefreshState::of(*present->objects, view->id);
            if (state.is_erasing()) part.doomed.note = "not done yet: it keeps its rows until its refresh has ended";
            if (state.is_erasing() || !state.was_erased || state.failure.empty()) continue;
            part.doomed.note = "its refresh has failed, so all its rows are erased";
            warnings_.emplace_back(WarningCode::not_current,
                                   concat(view->name,
                                          " is empty, because its refresh has failed. Its sinks wait, and "
                                          "the flows that join it have stopped. SHOW HEALTH says what to do"));
        }
    }

    void wait_for_nodes(LogIndex index) {
        if (!run_.context.cluster_state) return;
        Clock& clock = run_.context.clock;
        const std::int64_t until_us = std::min(run_.request.deadline_us(), clock.monotonic_us() + purge_patience_us);
        std::vector<cluster::NodeState> nodes;
        const auto is_away = [](const cluster::NodeState& node) { return node.role == cluster::NodeRole::away; };
        for (;; pause_statement()) {
            nodes = run_.context.cluster_state().nodes;
            std::erase_if(nodes, [index](const cluster::NodeState& node) { return node.scrub.erased >= index.value; });
            if (std::ranges::all_of(nodes, is_away) || clock.monotonic_us() >= until_us || run_.context.stopping) break;
        }
        for (const cluster::NodeState& node : nodes)
            add_note(node.name, "node", "not done yet: it has to " + node.erasure_left() + ". See sys.deletions");
    }

    query::QuerySummary answer(LogIndex index) const {
        query::QuerySummary summary{.applied_index = index, .warnings = warnings_};
        if (has_changed_ && listed_.is_cancelled())
            summary.warnings.emplace_back(WarningCode::outcome,
                                          "CANCEL QUERY came after the search, when the DELETE could not be stopped");
        const auto text = [](std::string_view one) { return one.empty() ? store::Value() : store::Value::of(one); };
        if (run_.request.has_no_rows) {
            summary.rows = parts_[0].doomed.count.value_or(0);
            for (const Part& part : parts_) {
                const Doomed& of = part.doomed;
                const std::string count = of.count ? std::to_string(*of.count) : "";
                summary.warnings.emplace_back(
                    WarningCode::outcome,
                    concat(of.name, " (", of.kind, "): ", count, of.count && !of.note.empty() ? "; " : "", of.note));
            }
            return summary;
        }
        (void)run_.sink.columns({{"relation", "TEXT"}, {"kind", "TEXT"}, {"deleted", "INTEGER"}, {"note", "TEXT"}});
        for (const Part& part : parts_) {
            const Doomed& of = part.doomed;
            (void)run_.sink.row(
                {text(of.name), text(of.kind), of.count ? store::Value::of(*of.count) : store::Value(), text(of.note)});
            summary.rows++;
        }
        return summary;
    }

    const Run& run_;
    const sql::DeleteRows& statement_;
    const query::QueryLog::Running& listed_;
    shard::Handle& home_;
    DeleteSearch search_;
    std::shared_ptr<const catalog::CatalogSnapshot> all_, visible_;
    std::vector<log::ObjectPut> faults_;       // logged first, because a second try may find no events
    std::vector<Part> parts_;                  // the target's is the first
    std::vector<ObjectId> reached_;            // the target, and the flows below it
    std::vector<ObjectId> refreshed_;          // the refreshed views among those, which CASCADE runs again
    std::vector<ObjectId> views_behind_;       // the aggregations among them, in the order of the search
    std::set<ObjectId> listed_ahead_;          // those whose keys were listed for a search that is still to come
    std::set<ObjectId> erased_;                // the flows that CASCADE reaches by its condition
    std::optional<EventTrace> trace_;          // of CASCADE
    std::set<ObjectId> untraced_;              // the flows of which that may miss events
    std::vector<log::Retract> table_repairs_;  // of CASCADE
    std::vector<Changes> changes_;             // of CASCADE
    std::optional<log::Retract> rebuild_;
    std::vector<apply::RebuildObstacle> obstacles_;
    std::set<ObjectId> scanned_;        // the flows whose rows and state apply goes through
    std::optional<log::Trim> trim_;     // frees whole files of dead letters, where a rewrite may have no room
    std::vector<std::string> streams_;  // that lose events or dead letters
    std::string mark_;                  // for the next entry
    Warnings warnings_;
    Warnings refusals_;                               // what EXPLAIN has found before the search
    std::string notice_;                              // of EXPLAIN
    std::size_t row_keys_max_ = erased_row_keys_max;  // in one entry
    bool forgets_ids_ = false;                        // FORGET IDS, unless they have expired
    std::optional<std::vector<std::string>> whole_keys_;
    bool has_changed_ = false, has_refused_keys_ = false;
};

// Expands each search() for the target's fields. The condition also runs on flows and dead letters, where a search
// would otherwise read other fields.
Result<sql::DeleteRows> with_written_searches(const Run& run, sql::DeleteRows deletion, const sql::FindShape& find) {
    if (find(deletion.name) == nullptr) return deletion;
    const std::string head = concat("SELECT 1 FROM ", sql::quoted_name(deletion.name), " AS ",
                                    sql::quoted_name(deletion.qualifier()), " WHERE ");
    const std::string whole = head + deletion.condition;
    const Result<sql::ExpandedSearches> written = sql::write_searches({whole}, find);
    if (!written) return Error{written.error().code, written.error().detail};
    Request request = run.request;
    request.parameters.clear();
    request.on_read = nullptr;
    for (const sql::Member& field : written.value().excluded) {
        if (field.stream.empty()) continue;
        bool is_found = false;
        EachRow rows([&is_found](const std::vector<store::Value>&) { is_found = true; });
        const std::string query = concat("SELECT 1 FROM ", sql::quoted_name(field.stream), " WHERE search(",
                                         sql::quote_string(concat('"', field.name, "\":*")), ") LIMIT 1");
        TRY(read_rows({run.context, run.caller, request, rows}, run.context.queries, query, rows));
        if (!is_found)
            return make_error(Errc::invalid_argument, "no event of ", field.stream, " has a field ", field.name,
                              ", so excluding it would keep none of them. Nothing was changed. Correct the name, or "
                              "remove that term");
    }
    deletion.condition = written.value().text.sql.substr(head.size());
    return deletion;
}

}  // namespace

Outcome perform(const Run& run, const sql::DeleteRows& statement) {
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    sql::TableShape last;
    const sql::FindShape find = [&](std::string_view name) {
        const record::StreamPtr source = visible->source(visible->declared_name(std::string(name)));
        return source == nullptr ? nullptr : &(last = sql::source_shape(*source));
    };
    const Result<sql::DeleteRows> written = with_written_searches(run, statement, find);
    if (!written) return {written.error(), Cause::statement};
    if (is_edit(run.request, statement)) return delete_table_rows(run, statement);
    query::QueryLog::Running listed(run.context.queries.log(), run.context.clock, asker_of(run.caller),
                                    sql::without_literals(run.request.text), run.request.arrived_us);
    std::optional<Deletion> tried(std::in_place, run, written.value(), listed);
    Result<query::QuerySummary> summary = tried->perform(true);
    if (tried->has_refused_keys()) summary = tried.emplace(run, written.value(), listed).perform(false);
    const Deletion& deletion = *tried;
    // An error's text may quote the condition.
    const bool is_cancelled = listed.is_cancelled() && !summary && summary.error().code == Errc::cancelled;
    const Status ended = listed.end(summary ? Status() : Error{summary.error().code, errc_name(summary.error().code)});
    if (is_cancelled && !deletion.has_changed())
        return {make_error(Errc::cancelled, ended.error().detail, "; nothing was deleted"), Cause::cancel_query};
    if (summary || !deletion.has_changed()) {
        Outcome outcome{std::move(summary), Cause::statement, deletion.has_changed()};
        outcome.notice = deletion.notice();
        return outcome;
    }
    Error error = std::move(summary).error();
    error.detail += "; the DELETE may be done in part: send it again";
    return {std::move(error), Cause::statement, true};
}

}  // namespace weir::statement

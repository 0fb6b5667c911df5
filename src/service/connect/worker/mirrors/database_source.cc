#include "connect/worker/mirrors/database_source.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/detail/source_lists.h"
#include "connect/worker/mirrors/mirror_columns.h"
#include "connect/worker/mirrors/source_tables.h"
#include "connect/worker/sinks/comparison.h"
#include "os/bell.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>
#include <utility>

namespace weir::connect {
namespace {

using adapters::ListedTable;
using adapters::LogMessage;

// A table's error is shown only if it lasts, because a migration's lock is nothing to alert about.
constexpr std::int64_t quiet_failure_us = 2'000'000, retry_table_us = 250'000, retry_snapshot_us = 2'000'000;
constexpr std::size_t later_targets_max = 8;
constexpr const char* missing_table_version = "none";  // for SourceTable::stopped_version

bool is_idle(const SourceTable& table) {
    return table.target.empty() || table.state == MirrorState::stopped || table.state == MirrorState::skipped ||
           table.state == MirrorState::retired;
}

// A commit is sent a moment before other sessions see it, and much earlier if it waits for a standby.
Result<bool> becomes_visible(Database& database, std::uint32_t transaction) {
    constexpr std::chrono::milliseconds pause_max{512};
    for (std::chrono::milliseconds pause{1}; !TRY(database.have_ended(std::to_string(transaction))); pause *= 2) {
        if (pause > pause_max) return false;
        os::Bell().wait_for(pause);
    }
    return true;
}

}  // namespace

void SoughtTables::add(const SourceTable& table) {
    ids.push_back(table.id);
    for (const std::string& name : table.later_targets)
        patterns.push_back(adapters::table_pattern(name));
}

void DatabaseSource::add_sought_tables(SoughtTables& sought) const {
    std::ranges::move(patterns_of(job_.definition.said), std::back_inserter(sought.patterns));
    for (const Table& table : tables_)
        sought.add(table.at.state);
}

Status DatabaseSource::load() {
    for (const std::string& text : TRY(job_.ask(message::ListTables{job_.definition.id})))
        tables_.push_back({parts_.store.add_table(job_, tables_.size(), decode_source_table(text))});
    for (Table& table : tables_) {
        SourceTable& state = table.at.state;
        if (state.planned_columns.empty()) continue;
        const record::StreamPtr mirror = TRY(job_.in_snapshot([&] { return job_.find_stream(state.relation); }));
        resolve_planned_columns(state, mirror != nullptr ? mirror->version : state.planned_version);
        table.at.must_save = true;
    }
    const Verification last = decode_verification(TRY(job_.load(verification_part)));
    answered_ = last.state == VerificationState::running ? 0 : last.number;
    return {};
}

std::size_t DatabaseSource::table_count() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(tables_, [](const Table& table) { return !table.at.state.target.empty(); }));
}

void DatabaseSource::add_published_tables(std::vector<std::uint32_t>& ids) const {
    for (const Table& table : tables_)
        if (!is_idle(table.at.state)) ids.push_back(table.at.state.id);
}

std::vector<FollowedTable*> DatabaseSource::tables() const {
    std::vector<FollowedTable*> all;
    for (const Table& table : tables_)
        if (!table.at.state.target.empty()) all.push_back(&table.at);
    return all;
}

Mirror* DatabaseSource::mirror_of(const FollowedTable& table) const {
    const Table& own = tables_.at(table.index);
    return own.is_ready ? own.mirror.get() : nullptr;
}

void DatabaseSource::await_inspection(const FollowedTable& changed) {
    Table& table = tables_.at(changed.index);
    if (is_idle(table.at.state)) return;
    std::erase_if(by_id_, [&table](const auto& item) { return item.second == &table; });
    if (table.mirror) table.mirror->need_copy();
    table.at.state.state = MirrorState::copying;
    table.at.must_save = true;
    table.is_ready = false;
    table.inspected.clear();
}

std::string DatabaseSource::resume_text() const {
    return "RESUME SOURCE " + sql::quoted_if_needed(job_.definition.said.name);
}

void DatabaseSource::stop(const std::string& why) {
    if (has_stream()) parts_.store.discard(tables_.front().at);
    job_.progress.state = ConnectorState::stopped;
    job_.progress.error = job_.shown(why);
}

void DatabaseSource::stop_at_gap(const std::string& why, bool is_final) {
    const std::string gap = job_.shown(why);
    stop(concat(gap, ", so changes may be missing. To copy all rows again: ", resume_text(), " FROM BEGINNING"));
    if (is_final) at_.gap = gap;
}

void DatabaseSource::set_idle(Table& table, MirrorState state, const std::string& why) {
    std::erase_if(by_id_, [&table](const auto& item) { return item.second == &table; });
    if (job_.definition.has_only_slot_state()) at_.copied = 0;
    table.mirror.reset();
    table.events.reset();
    table.is_ready = false;
    table.at.state.state = state;
    table.at.state.error = job_.shown(why);
    table.at.state.epoch = job_.definition.epoch;
    table.at.state.revision = job_.definition.revision;
    table.at.must_save = true;
}

// Keeps the failure of one table from ending the run.
Status DatabaseSource::absorb(Table& table, const Status& outcome) {
    const std::int64_t now_us = job_.clock.monotonic_us();
    if (outcome) {
        if (std::exchange(table.failing_since_us, 0) != 0 && !is_idle(table.at.state)) table.at.state.error.clear();
        return {};
    }
    const Error& failure = outcome.error();
    if (failure.code == Errc::not_found) return Error{Errc::recovering, "a mirror was dropped"};
    if (failure.code == Errc::unsupported) {
        table.events ? stop(failure.detail) : set_idle(table, MirrorState::stopped, failure.detail);
        return {};
    }
    if (failure.code != Errc::overloaded) return failure;
    if (table.failing_since_us == 0) table.failing_since_us = now_us;
    if (now_us - table.failing_since_us >= quiet_failure_us) table.at.state.error = job_.shown(failure.detail);
    table.retry_us = now_us + (table.events ? retry_snapshot_us : retry_table_us);
    return {};
}

Status read_stopped_flows(Job& job, Listing& listing) {
    listing.stopped_flows.clear();
    return job.in_snapshot([&] {
        return job.tables->query_internal("SELECT name, state FROM main._objects WHERE state LIKE 'stopped%'",
                                          [&listing](const std::vector<store::Value>& row) {
                                              listing.stopped_flows.emplace(row[0].text, row[1].text);
                                          });
    });
}

Status DatabaseSource::inspect(Listing& listing) {
    const std::vector<const ListedTable*> matching = matching_tables(job_.definition.said, listing.tables);
    job_.progress.warning.clear();
    for (Table& table : tables_)
        if (!is_wanted(table.at.state, locate(table, listing.tables))) forget(table);
    if (!job_.definition.has_into() && is_active()) add_new_tables(listing, matching);
    for (Table& table : tables_) {
        const Status inspected = inspect_table(table, locate(table, listing.tables), listing);
        if (table.is_ready && (!table.at.json_nulls.empty() || !table.at.zero_dates.empty())) set_warning(table);
        // The error of a copy stays until that copy gets on.
        const bool copies = table.is_ready && table.at.state.state == MirrorState::copying;
        if (!inspected || !copies) TRY(absorb(table, inspected));
    }
    return answer_verification();
}

// Finds the table in the listing, and notes if it was renamed. It searches by all earlier names first, and then by id.
// So a new table with such a name replaces it, as when a migration first renames the old table.
const ListedTable* DatabaseSource::locate(Table& table, const std::vector<ListedTable>& listed) {
    SourceTable& state = table.at.state;
    std::vector<std::string>& later = state.later_targets;
    if (state.target.empty()) return nullptr;
    for (std::size_t renames = 0; renames <= later.size(); renames++) {
        adapters::TablePattern name = adapters::table_pattern(renames > 0 ? later[renames - 1] : state.target);
        if (renames == 0 && job_.definition.has_into()) name = patterns_of(job_.definition.said)[0];
        const auto found = std::ranges::find_if(listed, [&name](const ListedTable& one) { return one.matches(name); });
        // A migration may leave a view under the old name, for the application's older instances.
        if (found == listed.end() ||
            (!found->is_whole && found->id != state.id && std::ranges::count(listed, state.id, &ListedTable::id) > 0))
            continue;
        later.resize(renames);
        return &*found;
    }
    const auto renamed = std::ranges::find(listed, state.id, &ListedTable::id);
    if (renamed == listed.end() || !may_follow(state, *renamed)) return nullptr;
    if (later.size() == later_targets_max) later.erase(later.begin());
    later.push_back(renamed->target());
    table.at.must_save = true;
    return &*renamed;
}

bool DatabaseSource::may_follow(const SourceTable& state, const ListedTable& renamed) const {
    const std::string name = renamed.target();
    const auto has_name = [&name](const Table& other) {
        return other.at.state.target == name || std::ranges::count(other.at.state.later_targets, name) > 0;
    };
    return state.relation_id != 0 && !state.is_dropped && !state.database.empty() &&
           state.database == parts_.database.identity() && !covers_table(job_.definition.said.excepted, name) &&
           std::ranges::none_of(tables_, has_name);
}

// False: ALTER SOURCE has taken the table off the list.
bool DatabaseSource::is_wanted(const SourceTable& state, const ListedTable* listed) const {
    const sql::ChangeConnector& said = job_.definition.said;
    if (job_.definition.has_into() || state.target.empty()) return true;
    const auto excepts = [&](const std::string& text) {
        if (listed != nullptr && state.later_targets.empty()) return listed->matches(adapters::table_pattern(text));
        return covers_table({text}, state.target) || covers_table({text}, state.current_target());
    };
    return (covers_table(said.tables, state.target) || covers_table(said.tables, state.current_target())) &&
           std::ranges::none_of(said.excepted, excepts);
}

// Frees the table's place. Its mirror, if it has one, becomes an ordinary table.
void DatabaseSource::forget(Table& table) {
    set_idle(table, MirrorState::skipped, "");
    table.at.state = {};
    table.at.stream = nullptr;
    table.at.json_nulls.clear();
    table.at.zero_dates.clear();
}

// Whether a stopped table gets another try without a RESUME, because it has changed in the database.
bool DatabaseSource::resumes(Table& table, const ListedTable* listed) const {
    SourceTable& state = table.at.state;
    if (!is_active() || listed == nullptr || state.stopped_version.empty() || state.stopped_version == listed->version)
        return false;
    state.state = MirrorState::copying;
    state.error.clear();
    table.inspected.clear();
    return true;
}

void DatabaseSource::add_new_tables(Listing& listing, const std::vector<const ListedTable*>& matching) {
    std::set<std::string> known;
    for (const Table& table : tables_)
        known.insert({table.at.state.target, table.at.state.current_target()});
    for (const ListedTable* listed : matching) {
        if (known.contains(listed->target())) continue;
        if (listing.free_places == 0) {
            job_.progress.warning = job_.shown(concat(listed->target(), " is left out, because a ",
                                                      job_.definition.has_slot() ? "replication slot" : "source",
                                                      " takes ", slot_tables_max, " tables"));
            return;
        }
        listing.free_places--;
        auto place = std::ranges::find_if(tables_, [](const Table& table) { return table.at.state.target.empty(); });
        if (place == tables_.end()) {
            tables_.push_back({parts_.store.add_table(job_, tables_.size(), {})});
            place = std::prev(tables_.end());
        }
        place->at.state.target = listed->target();
        place->at.state.relation = job_.definition.said.prefix + listed->name;
        for (const FoundTable& added : job_.definition.added_tables)
            if (added.target == listed->target() && added.id == listed->id) place->at.state = first_state_of(added);
        place->at.must_save = true;  // the states have no gaps between their indexes
        place->inspected.clear();
    }
}

// Returns false if it was dropped, and stays away.
Result<bool> DatabaseSource::find_relation(Table& table) {
    SourceTable& state = table.at.state;
    if (state.relation_id == 0) return true;
    record::StreamPtr found = TRY(job_.in_snapshot([&] { return job_.find_stream(state.relation); }));
    if (found != nullptr && found->id.packed() == state.relation_id) {
        table.at.stream = std::move(found);
        if (!table.at.stream->is_table() && !table.events)
            table.events = std::make_unique<ChangeEvents>(table.at, parts_);
        return true;
    }
    if (!job_.definition.has_into() && !state.epoch.empty() && state.epoch != job_.definition.epoch) {
        state = {.target = state.target, .relation = state.relation, .later_targets = state.later_targets};
        return true;
    }
    if (table.at.stream != nullptr) return Error{Errc::recovering, "its lines can no longer be stored"};
    set_idle(table, MirrorState::skipped,
             concat(state.relation, " was dropped. To mirror the table again: ", resume_text(), " FROM BEGINNING"));
    state.is_dropped = true;
    return false;
}

// The database no longer has the table. That needs a person only while something reads its mirror.
Status DatabaseSource::miss_table(Table& table) {
    SourceTable& state = table.at.state;
    if (state.state == MirrorState::retired && state.revision == job_.definition.revision) return {};
    const bool copies_replaced = job_.definition.said.copies_replaced.value_or(false) && !table.events;
    const std::string missing = concat(table.at.database_name(), " has no table ", state.current_target(), " any more");
    const std::string drop = "DROP TABLE " + sql::quoted_if_needed(state.relation);
    std::string reader;
    if (!table.events) {
        reader = TRY(job_.ask(message::AnyReader{state.relation}));
        if (reader.empty()) {
            set_idle(table, MirrorState::retired, concat(missing, ". Its last rows stay until ", drop));
            return {};
        }
    }
    if (state.state == MirrorState::stopped) return {};
    state.stopped_version = copies_replaced ? missing_table_version : "";
    return make_error(Errc::unsupported, missing, reader.empty() ? "" : concat(", and ", reader, " reads its mirror"),
                      ". When it is back, ", copies_replaced ? "it is copied again" : resume_text(),
                      table.events ? "" : ". If it is gone for good, " + drop);
}

Status DatabaseSource::inspect_table(Table& table, const ListedTable* listed, const Listing& listing) {
    SourceTable& state = table.at.state;
    if (state.target.empty()) return {};
    const bool is_dropped = state.is_dropped || !TRY(find_relation(table));
    if (listed == nullptr && (is_dropped ? !job_.definition.has_into() : state.relation_id == 0 && is_active())) {
        forget(table);
        return {};
    }
    if (listed == nullptr && !is_dropped && is_active()) return miss_table(table);
    if (listed != nullptr && listed->is_ahead) {
        await_inspection(table.at);
        return {};
    }
    if (is_dropped || (state.state == MirrorState::stopped && !resumes(table, listed))) return {};
    state.stopped_version.clear();
    if (!is_active()) return watch_idle_table(table, listed);
    if (state.state == MirrorState::retired) {
        state.state = MirrorState::copying;
        table.inspected.clear();
    }
    if (const auto stopped = listing.stopped_flows.find(state.relation);
        state.relation_id != 0 && !table.events && stopped != listing.stopped_flows.end())
        return make_error(Errc::unsupported, "table ", state.relation, " is ", stopped->second);
    state.estimated_rows = listed->rows;
    const std::string published = published_as(table, listed->published);
    const auto both_sides = [&](const std::string& entry) {
        return concat(listed->id, ' ', listed->version, ' ', entry, listed->publication_fault, ' ',
                      table.at.stream ? table.at.stream->version : 0);
    };
    if (table.inspected != both_sides(published)) {
        table.inspected.clear();
        table.is_ready = false;
        TRY(follow_table(table, *listed));
        table.inspected = both_sides(table.is_ready ? state.published : published);
    }
    if (table.events && table.is_ready)
        state.state = needs_snapshot() || at_.lsn == 0 ? MirrorState::copying : MirrorState::running;
    return {};
}

std::string DatabaseSource::published_as(const Table& table, const std::string& entry) const {
    return table.events ? entry : parts_.database.published_for_mirror(entry);
}

// While its source is paused or stopped, a table can still leave the publication.
Status DatabaseSource::watch_idle_table(Table& table, const ListedTable* listed) {
    SourceTable& state = table.at.state;
    if (listed == nullptr || listed->id != state.id || state.published.empty() || !at_.gap.empty() ||
        state.epoch != job_.definition.epoch || state.published == published_as(table, listed->published))
        return {};
    const std::string fault = TRY(parts_.database.describe(*listed))->fault;
    state.published.clear();
    table.at.must_save = true;
    if (table.events && at_.lsn != 0)
        stop_at_gap(concat(fault, fault.empty() ? "" : ". ", state.target, " has left the publication"));
    else if (!table.events && !fault.empty())
        set_idle(table, MirrorState::stopped, concat(fault, ". Then ", resume_text()));
    return {};
}

Status DatabaseSource::follow_table(Table& table, const ListedTable& listed) {
    SourceTable& state = table.at.state;
    const Result<std::shared_ptr<const adapters::DatabaseTable>> described = parts_.database.describe(listed);
    // Before its first inspection in this run, nothing would notice the changes that the table misses.
    if (!described && state.relation_id != 0 && !by_id_.contains(state.id))
        return Error{Errc::io, described.error().detail};
    if (!described) return described.error();
    const adapters::DatabaseTable& now = *described.value();
    if (state.relation_id == 0 && !TRY(open_mirror(table, listed, now))) return {};
    const bool is_replaced = state.id != 0 && state.id != now.id;
    const std::string published = published_as(table, listed.published);
    // Version 0.3 stores no entry, and its publication has this table or none.
    const bool has_entry = state.epoch == job_.definition.epoch || !job_.definition.has_only_slot_state();
    const bool is_published = !is_replaced && !published.empty() && (!has_entry || published == state.published);
    table.at.must_save = true;
    if (table.events && at_.lsn != 0 && !is_published) {
        stop_at_gap(concat(now.fault, now.fault.empty() ? "" : ". ", state.target,
                           " was replaced, or has left the publication"));
        return {};
    }
    // A migration may drop a key and add another in two transactions.
    if (!table.events && (!now.fault.empty() || now.key.empty())) state.stopped_version = listed.version;
    if (!now.fault.empty()) return make_error(Errc::unsupported, now.fault, ". Then ", resume_text());
    if (is_replaced) std::erase_if(by_id_, [&table](const auto& item) { return item.second == &table; });
    state.id = now.id;
    if (state.later_targets.empty()) state.target = listed.target();
    // Version 0.4 stores no database. A table that is still running in its epoch has the same slot, and so the same
    // database.
    const bool is_same_database = state.database.empty()
                                      ? state.epoch == job_.definition.epoch && state.state == MirrorState::running
                                      : state.database == now.database;
    if (is_replaced || !is_same_database) match_columns_by_name(state, now);
    state.database = now.database;
    if (is_replaced && !table.events && state.epoch == job_.definition.epoch &&
        state.revision == job_.definition.revision && !job_.definition.said.copies_replaced.value_or(false))
        return make_error(Errc::unsupported, state.current_target(),
                          " was replaced. To copy the new table: ", resume_text(),
                          ". To do that each time: ALTER SOURCE ", sql::quoted_if_needed(job_.definition.said.name),
                          " ON REPLACE COPY");
    by_id_[now.id] = &table;
    if (table.events) {
        TRY(table.events->inspect(described.value()));
    } else {
        if (!table.mirror) table.mirror = std::make_unique<Mirror>(table.at, parts_);
        TRY(table.mirror->inspect(described.value(), is_published));
    }
    state.epoch = job_.definition.epoch;
    state.revision = job_.definition.revision;
    state.published = published;
    set_warning(table);
    if (published.empty()) state.published = published_as(table, TRY(parts_.database.publish(table.at, listed)));
    state.error.clear();
    table.is_ready = true;
    return {};
}

// Returns false if the table is skipped.
Result<bool> DatabaseSource::open_mirror(Table& table, const ListedTable& listed, const adapters::DatabaseTable& now) {
    SourceTable& state = table.at.state;
    const FoundTable found = found_table(job_.definition.said, listed, now, true, job_.definition.created_in);
    std::string why = found.error;
    for (const Table& other : tables_)
        if (other.at.state.relation_id != 0 && same_text(other.at.state.relation, state.relation))
            why = concat(other.at.state.target, " has the mirror ", state.relation, " already");
    if (why.empty()) {
        // If the run ends before the state is stored, the next one must know that the empty table is the source's.
        const bool is_missing = TRY(job_.in_snapshot([&] { return job_.find_stream(state.relation); })) == nullptr;
        if (is_missing) {
            state.is_created = true;
            state.first_numbers = found.first_numbers;
        }
        state.id = now.id;
        state.database = now.database;
        TRY(parts_.store.flush(true));
        const message::MirrorChange answer =
            TRY(job_.ask(message::OpenMirror{job_.definition.id, state.relation, found.columns, state.target}));
        if (answer.may_pass) return Error{Errc::overloaded, answer.refusal};
        why = answer.refusal;
        state.relation_id = answer.opened_id;
    }
    if (!why.empty()) {
        state.is_created = false;
        state.first_numbers.clear();
        set_idle(table, MirrorState::skipped, why);
        return false;
    }
    state.state = MirrorState::copying;
    state.error.clear();
    return find_relation(table);
}

void DatabaseSource::set_warning(Table& table) const {
    const adapters::DatabaseTable& source = *table.at.source;
    std::vector<std::string> warnings{table.events ? table.events->warning() : warning_of_columns(table.at)};
    for (const std::string& name : source.generated)
        warnings.push_back("column " + name + " is left out, because it is generated. Compute it in a view");
    warnings.push_back(source.warning);
    std::erase(warnings, "");
    table.at.state.warning = job_.shown(join_with(warnings, "; "));
}

void DatabaseSource::move_position(const LogMessage& message) {
    if (message.kind != LogMessage::Kind::begin) {
        at_.lsn = std::max(at_.lsn, message.lsn);
        return;
    }
    skips_transaction_ = message.lsn < at_.lsn;
    if (skips_transaction_) return;
    if (std::exchange(at_.commit, message.lsn) != message.lsn) at_.changes = 0;
    at_.lag_ms = std::max<std::int64_t>(message.sent_ms - message.commit_ms, 0);
}

// Other columns mean that a migration is newer than the last inspection, or that these changes are older.
Status DatabaseSource::take_relation(const LogMessage& message, std::uint32_t transaction, const Listing& listing) {
    const auto found = by_id_.find(message.tables[0]);
    if (found == by_id_.end()) return {};
    Table& table = *found->second;
    table.events ? table.events->forget_logged_columns() : table.mirror->forget_logged_columns();
    if (skips_transaction_) return {};
    // A masked column may have taken the name and the type of another one, which only its number shows.
    const record::StreamPtr latest = TRY(job_.in_snapshot([&] { return job_.find_stream(table.at.state.relation); }));
    const bool is_masked = latest != nullptr && !latest->schema.masks.empty();
    if (!is_masked && (table.events || table.mirror->has_columns(message.columns))) return {};
    // An inspection that misses a DROP COLUMN takes these changes for older ones, and fills the wrong columns.
    if (!TRY(becomes_visible(parts_.database, transaction))) {
        if (table.events) return Error{Errc::recovering, "a commit is not visible to other sessions yet"};
        table.mirror->need_copy();
    }
    SoughtTables sought{{adapters::table_pattern(table.at.state.target)}, {}};
    sought.add(table.at.state);
    const std::vector<ListedTable> listed = TRY(parts_.database.list(sought.patterns, sought.ids));
    const Status inspected = inspect_table(table, locate(table, listed), listing);
    // A stream cannot leave its changes to a copy.
    if (!inspected && table.events && inspected.error().code == Errc::overloaded)
        return Error{Errc::io, inspected.error().detail};
    return inspected ? inspected : absorb(table, inspected);
}

Status DatabaseSource::take_change(const LogMessage& message, const Arriving& arriving) {
    if (skips_transaction_ || arriving.changes <= at_.changes) return {};  // an earlier run has stored it
    for (const std::uint32_t id : message.tables) {
        const auto found = by_id_.find(id);
        const auto columns = arriving.columns.find(id);
        if (found == by_id_.end()) continue;
        if (columns == arriving.columns.end())
            return make_error(Errc::io, job_.definition.database_name(), " has sent a change without its columns");
        Table& table = *found->second;
        const Status taken = table.events ? table.events->take(message, columns->second, arriving.commit_ms)
                                          : table.mirror->take(message, columns->second, arriving.transaction);
        if (!taken) TRY(absorb(table, taken));
        if (!is_active()) return {};
    }
    at_.changes = arriving.changes;
    return {};
}

bool DatabaseSource::has_copies() const {
    return std::ranges::any_of(tables_, [](const Table& table) { return table.mirror && table.mirror->has_work(); });
}

std::size_t DatabaseSource::turns_held() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(tables_, [](const Table& table) { return table.mirror && table.mirror->holds_turn(); }));
}

Result<bool> DatabaseSource::step_copies(std::size_t& turns) {
    bool has_worked = false;
    for (Table& table : tables_) {
        if (!table.is_ready || !table.mirror || !table.mirror->has_work() || job_.clock.monotonic_us() < table.retry_us)
            continue;
        const bool had_turn = table.mirror->holds_turn();
        const Result<bool> stepped = table.mirror->step(turns > 0);
        if (!had_turn && table.mirror->holds_turn()) turns--;
        has_worked |= stepped && stepped.value();
        if (!stepped || stepped.value()) TRY(absorb(table, stepped ? Status() : stepped.error()));
    }
    return has_worked;
}

bool DatabaseSource::needs_snapshot() const {
    return is_active() && has_stream() && tables_.front().is_ready &&
           (at_.lsn == 0 || tables_.front().events->needs_copy());
}

Status DatabaseSource::take_snapshot(const std::function<Result<TableSnapshot>(FollowedTable& table)>& open,
                                     const std::function<Status(std::uint64_t until)>& catch_up) {
    Table& table = tables_.front();
    if (job_.clock.monotonic_us() < table.retry_us) return {};
    Status followed;
    const auto copy = [&]() -> Status {
        const TableSnapshot snapshot = TRY(open(table.at));
        job_.progress.warning.clear();
        if (at_.lsn != 0) followed = catch_up(snapshot.lsn);
        if (!followed || !is_active()) return {};
        at_.lsn = std::max(at_.lsn, snapshot.lsn);
        if (table.events->needs_copy()) TRY(table.events->copy(snapshot));
        table.at.state.state = MirrorState::running;
        job_.mark_healthy();
        return {};
    };
    Status copied = copy();
    TRY(std::move(followed));
    // The copy has its own connections, so the other tables can go on.
    if (!copied && copied.error().code != Errc::unsupported) copied = Error{Errc::overloaded, copied.error().detail};
    TRY(absorb(table, copied));
    return parts_.store.flush(true);
}

Status DatabaseSource::answer_verification() {
    const auto asked = leading_number<std::int64_t>(TRY(job_.load(request_part)));
    if (asked <= answered_ || job_.definition.is_paused) return {};
    if (!verification_ || verification_->number != asked) {
        const auto is_uninspected = [](const Table& table) {
            return !is_idle(table.at.state) && !table.mirror && !table.events;
        };
        if (is_active() && std::ranges::any_of(tables_, is_uninspected)) return {};
        verification_.emplace().number = asked;
        verification_->time_ms = job_.clock.wall_ms();
        for (Table& table : tables_)
            if (table.mirror) table.mirror->verify();
        TRY(job_.save(verification_part, encode_verification(*verification_)));
    }
    Verification sum = *verification_;
    if (!is_active()) sum.error = "the source is stopped: " + job_.progress.error;
    for (const Table& table : tables_) {
        const SourceTable& state = table.at.state;
        const bool is_stopped = state.state == MirrorState::stopped;
        if (sum.error.empty() && job_.definition.has_into() &&
            (is_stopped || state.is_dropped || state.state == MirrorState::retired))
            sum.error = concat(state.target, " is ", enum_name(state.state), ": ", state.error);
        if (is_stopped) sum.differences.insert(sum.differences.begin(), printable("stopped " + state.target));
        if (!table.mirror || !is_active()) continue;
        if (table.mirror->is_verifying()) return {};
        const Verification& own = table.mirror->verification();
        sum.rows += own.rows, sum.target_rows += own.target_rows, sum.unchecked += own.unchecked;
        sum.missing += own.missing, sum.extra += own.extra, sum.changed += own.changed;
        sum.differences.insert(sum.differences.end(), own.differences.begin(), own.differences.end());
    }
    sum.differences.resize(std::min(sum.differences.size(), differences_listed_max));
    const bool differs = sum.missing + sum.extra + sum.changed > 0 || !sum.differences.empty();
    sum.state = !sum.error.empty() ? VerificationState::failed
                : differs          ? VerificationState::different
                                   : VerificationState::equal;
    sum.time_ms = job_.clock.wall_ms();
    answered_ = asked;
    verification_.reset();
    return job_.save(verification_part, encode_verification(sum));
}

}  // namespace weir::connect

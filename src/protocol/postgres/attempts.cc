// The edits of a batch without BEGIN. In PostgreSQL such a batch is one transaction, which waits for locks and so never
// fails for a conflict. Here, an *attempt* holds the edits as a transaction does, so an error drops them. It also keeps
// its messages, and holds its answers back. After a conflict it runs again, and the client notices nothing.
//
// An attempt ends when its rows are stored: at a Sync or Flush, before a statement that cannot be held, or when it is
// full. A batch that cannot be stored in one step runs a last time without an attempt, and then stores each edit at
// once. Its attempt has still shown that no statement fails.
#include "base/check.h"
#include "postgres/session.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::postgres {
namespace {

constexpr std::size_t input_piece_bytes = 64 << 10;
// A statement without a plan may decode all held rows. Beyond this sum, that costs more than storing each edit.
constexpr std::int64_t attempt_rows_read_max = 500'000;

}  // namespace

bool Session::erases(const Command& command) const {
    return command.tag == "DELETE" && !command.change.returns_rows &&
           (command.is_truncate() || !variables_.is_on("weir.strict"));
}

Checked<bool> Session::join_batch(Portal& portal) {
    const Command& command = portal.prepared->command;
    const pgsql::Outline& change = command.change;
    const pgsql::Translation& translation = portal.translation;
    const bool has_held = held_.count() > 0;
    if (command.kind == Command::Kind::rollback || portal.without_held) return true;
    const auto present = commons_.context.catalog.snapshot();
    const record::StreamPtr target = present->stream(present->declared_name(change.table));
    const bool is_table = target != nullptr && target->is_table();
    // An upsert reads the rows that it changes, so it can meet a conflict as an UPDATE can.
    if (command.has_only_values() && !(is_table && change.has_conflict_clause)) return true;
    if (!may_attempt() || (is_awaited_ && !has_held && !attempt_)) return false;
    if (command.kind == Command::Kind::query) {
        const auto is_sys = [](const std::string& relation) { return relation.starts_with("sys."); };
        if (is_awaited_ || (!has_held && !attempt_) || !translation.settings.empty() || !translation.signals.empty() ||
            std::ranges::any_of(translation.relations, is_sys))
            return false;
        if (misses_held_rows({.stored = translation.relations}) && !TRY(read_held_rows(portal))) return false;
    } else {
        if (!command.is_translated || !command.changes_rows()) return false;
        // The held rows would have to travel to another shard with each statement.
        if (command.is_insert() ? target == nullptr || !change.has_values : !is_table || change.must_erase)
            return false;
        if (has_held && change.reads_others && !TRY(read_held_rows(portal))) return false;
    }
    if (!attempt_) begin_attempt(output.size());
    return true;
}

Checked<bool> Session::read_held_rows(Portal& portal) {
    if (!portal.parameters) return false;
    pgsql::Translation translation = portal.translation;
    HeldReads reads = TRY(include_held_rows(portal.prepared->command, *portal.parameters, translation));
    // A stream may be huge, and is read much faster without held rows.
    const auto present = commons_.context.catalog.snapshot();
    const auto is_table = [&](const std::string& name) {
        const record::StreamPtr stream = present->stream(name);
        return stream != nullptr && stream->is_table();
    };
    if (misses_held_rows(reads) || !std::ranges::all_of(reads.streams, is_table)) return false;
    portal.without_held = std::exchange(portal.translation, std::move(translation));
    portal.held = std::move(reads);
    return true;
}

Checked<> Session::run_in_attempt(Portal& portal, std::string& tag) {
    const Command& command = portal.prepared->command;
    const bool edits_held = command.is_translated && !command.is_insert() && held_.find(command.change.table);
    if (attempt_ && erases(command)) attempt_->has_erased = true;
    Checked<> ran = run(portal, tag);
    if (!attempt_) return ran;
    if (ran) {
        if (edits_held || portal.without_held) attempt_->rows_read += held_.count();
        return ran;
    }
    // These errors may come only from holding the rows.
    const std::string& state = ran.error().state;
    if (state == "54000" || (state == "0A000" && edits_held) || (erases(command) && !state.empty() && state != "57014"))
        return give_up_attempts();
    return ran;
}

void Session::begin_attempt(std::size_t output_at) {
    CHECK(may_attempt());
    CHECK(!attempt_);
    Attempt& attempt = attempt_.emplace(Attempt{.share = Share(memory_),
                                                .prepared = prepared_,
                                                .portals = portals_,
                                                .held = {held_.all().begin(), held_.all().end()},
                                                .output_at = output_at});
    for (const auto& [name, portal] : portals_)
        if (!portal->has_run) attempt.unused_portals.push_back(portal);
    if (script_) attempt.script_at.emplace(script_->at, script_->character);
}

void Session::note_handled(Attempt& attempt, std::string_view handled) {
    if (attempt.input.empty() || attempt.input.back().size() >= input_piece_bytes) attempt.input.emplace_back();
    attempt.input.back() += handled;
    attempt.input_bytes += handled.size();
    std::size_t bytes = attempt.input_bytes + attempt.output.size();
    for (const statement::HeldRows& rows : attempt.held)
        bytes += rows.lines.size() + rows.seen.size();
    // It leaves room for what cannot give way, such as the statements of this and other sessions.
    attempt.is_full =
        !attempt.share.resize(bytes) || memory_.is_half_used() || attempt.rows_read > attempt_rows_read_max;
}

// A conflict in a second table would come after the first is stored. And a held DELETE erases less than it should.
Checked<> Session::check_can_store(const Attempt& attempt) {
    const auto may_conflict = [](const statement::HeldRows& rows) { return !rows.seen.empty(); };
    if (attempt.has_erased || std::ranges::count_if(held_.all(), may_conflict) > 1) return give_up_attempts();
    return {};
}

Problem Session::give_up_attempts() {
    CHECK(attempt_.has_value());
    failed_attempts_ = attempts_max;
    return {"40001", "the batch must run again"};
}

void Session::repeat_attempt() {
    CHECK(attempt_.has_value());
    Attempt& attempt = *attempt_;
    ++failed_attempts_;
    held_.go_back_to({});
    for (statement::HeldRows& rows : attempt.held)
        (void)held_.add(std::move(rows));  // they have fitted before
    for (const std::shared_ptr<Portal>& portal : attempt.unused_portals) {
        if (portal->without_held) portal->translation = *std::exchange(portal->without_held, std::nullopt);
        portal->held = {};
        portal->rows = nullptr;
        portal->rows_left = all_rows;
        portal->has_run = false;
    }
    if (attempt.script_at && script_) {
        script_->at = attempt.script_at->first;
        script_->character = attempt.script_at->second;
    } else {
        script_.reset();
    }
    repeated_input_.push_front(std::exchange(input, {}));
    std::move(attempt.input.rbegin(), attempt.input.rend(), std::front_inserter(repeated_input_));
    sending_.reset();
    began_us_.reset();
    general_bytes_ = 0;
    for (const std::string& key : attempt.unnamed)
        unnamed_.erase(key);
    drop_attempt();
}

void Session::drop_attempt() {
    CHECK(attempt_.has_value());
    output.resize(attempt_->output_at);
    prepared_ = std::move(attempt_->prepared);
    portals_ = std::move(attempt_->portals);
    attempt_.reset();
}

void Session::end_attempt() {
    if (attempt_) output.insert(attempt_->output_at, attempt_->output);
    attempt_.reset();
}

}  // namespace weir::postgres

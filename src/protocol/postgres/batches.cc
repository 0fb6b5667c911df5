// Prepared statements that run from a kept plan. A batch is a row of Parse, Bind, Describe and Execute messages for
// such statements about one relation. Its rows are held or stored together before any of its answers leaves. Where a
// plan declines, the messages take the general way, so both ways give the same rows, counts and
// errors. A batch has its notices about rounding and duplicates once, at its end.
#include "postgres/session.h"
#include "query/row_source.h"
#include "statement/held_rows.h"

#include <algorithm>
#include <utility>

namespace weir::postgres {
namespace {

using statement::RowBatch;
using RowKind = statement::RowPlan::Kind;

constexpr std::size_t batch_output_bytes = 64 << 10, batch_row_bytes = 1 << 20;
constexpr std::size_t gathered_bytes_max = 32 << 10, loop_input_bytes_max = 2 << 10;
constexpr std::size_t planned_text_bytes_max = 16 << 10, unnamed_plans_max = 64;

// Takes the first message from `bytes`, if it is whole and valid.
std::optional<Message> take_message(std::string_view& bytes) {
    auto size = message_size(bytes, true, message_bytes_max);
    if (!size || size.value() == 0) return std::nullopt;
    auto message = parse_message(bytes.substr(0, size.value()));
    bytes.remove_prefix(size.value());
    return message ? std::optional(std::move(message).value()) : std::nullopt;
}

// Whether an INSERT into a stream must tell exactly which events are new. A plain one saves that cost.
bool asks_what_is_new(const Command& command) {
    return command.change.has_conflict_clause || command.change.returns_rows;
}

}  // namespace

struct Session::Execution {
    std::shared_ptr<const Prepared> prepared;
    Message bind;
    bool is_parsed = false, is_described = false;
    std::int32_t rows_max = 0;
    std::size_t size = 0;  // of its messages; 0: they have not all arrived
};

std::shared_ptr<const Session::Prepared> Session::planned_statement(std::string_view bytes) const {
    Reader in(bytes);
    const std::string_view type = in.take(1);
    const std::int64_t length = in.integer(4);
    if (type == "P" && length > 5 && in.text().empty()) {
        const auto same = unnamed_.find(in.take(static_cast<std::size_t>(length) - 5));
        return same != unnamed_.end() && same->second->kept.plan != nullptr ? same->second : nullptr;
    }
    if (type != "B") return nullptr;
    const std::string_view portal = in.text(), name = in.text();
    const auto found = in.ok() && portal.empty() ? prepared_.find(name) : prepared_.end();
    return found != prepared_.end() && found->second->kept.plan != nullptr ? found->second : nullptr;
}

bool Session::begins_batch(std::string_view bytes) const {
    return general_bytes_ == 0 && !awaits_sync_ && !has_failed_ && !sending_ && !script_ && !copying_ &&
           copy_data_left_ == 0 && planned_statement(bytes) != nullptr;
}

bool Session::gathers_batch() {
    if (input.size() >= gathered_bytes_max || !begins_batch(input)) return false;
    while (gathered_bytes_ < input.size()) {
        if (std::string_view("PBDE").find(input[gathered_bytes_]) == std::string_view::npos) return false;
        auto size = message_size(std::string_view(input).substr(gathered_bytes_), true, message_bytes_max);
        if (!size) return false;
        if (size.value() == 0) break;
        gathered_bytes_ += size.value();
    }
    return true;
}

bool Session::is_quick() const {
    return input.size() <= loop_input_bytes_max && begins_batch(input);
}

std::optional<Session::Execution> Session::execution_at(std::string_view bytes) const {
    Execution execution{planned_statement(bytes), {}};
    if (execution.prepared == nullptr) return std::nullopt;
    std::string_view rest = bytes;
    std::optional<Message> message = take_message(rest);
    execution.is_parsed = message && message->type == 'P';
    if (execution.is_parsed) message = take_message(rest);
    if (execution.is_parsed && message &&
        (message->type != 'B' || !message->statement.empty() || !message->portal.empty()))
        return std::nullopt;
    if (message) execution.bind = *std::exchange(message, take_message(rest));
    execution.is_described = message && message->type == 'D' && message->target == 'P' && message->portal.empty();
    if (execution.is_described) message = take_message(rest);
    if (!message) return execution;
    if (message->type != 'E' || !message->portal.empty()) return std::nullopt;
    execution.rows_max = message->rows_max;
    execution.size = bytes.size() - rest.size();
    return execution;
}

// Outside a block, an edit is held only in an attempt, and an INSERT waits for the Sync, as in run_own().
std::optional<Session::BatchKind> Session::batch_kind(const Prepared& prepared) const {
    const RowKind kind = prepared.kept.plan->kind();
    if (!savepoints_.empty()) return kind == RowKind::query ? BatchKind::reads : BatchKind::holds;
    const bool has_held = held_.count() > 0;
    if (kind == RowKind::append || kind == RowKind::insert) return BatchKind::holds;
    if (kind == RowKind::lock || (erases(prepared.command) && !attempt_) || (has_held && !may_attempt()))
        return std::nullopt;
    if (kind == RowKind::query) return has_held && !attempt_ ? std::nullopt : std::optional(BatchKind::reads);
    return may_attempt() ? BatchKind::holds : BatchKind::stores;
}

// Returns the number of rows. Nothing: the plan has declined, and nothing has changed.
std::optional<std::int64_t> Session::run_planned(RowBatch& batch, statement::RowTools& tools,
                                                 const Execution& execution) {
    const Command& command = execution.prepared->command;
    statement::RowPlan& plan = *execution.prepared->kept.plan;
    const std::vector<pgsql::Column>& columns = plan.results();
    const std::vector<bool>& binary = execution.bind.binary_columns;
    auto parameters = parameters_of(*execution.prepared, execution.bind);
    if (!parameters || (binary.size() > 1 && binary.size() != columns.size())) return std::nullopt;
    std::optional<statement::RowResult> result = batch.run(plan, parameters.value(), tools);
    if (!result || (execution.rows_max > 0 && std::ssize(result->returned) >= execution.rows_max)) return std::nullopt;
    if (!savepoints_.empty() && plan.kind() == RowKind::append && !plan.relation().schema.dedup_key.empty() &&
        asks_what_is_new(command)) {  // as in run_own()
        const record::StreamPtr stream = commons_.context.catalog.snapshot()->stream(plan.relation().name);
        if (stream == nullptr || stream->id != plan.relation().id) return std::nullopt;
        Result<std::string> seen = statement::seen_ids(tools.decode, stream, result->lines);
        if (!seen) return std::nullopt;
        result->seen = std::move(seen).value();
    }
    const std::size_t before = output.size();
    if (execution.is_parsed) put_message(output, '1');
    put_message(output, '2');
    if (execution.is_described && columns.empty()) put_message(output, 'n');
    if (execution.is_described && !columns.empty()) put_columns(output, columns, binary);
    if (!result->returned.empty()) {
        const RowWriter writer{columns, binary, command.copy, variables_.text_style()};
        std::vector<store::Value> values(columns.size());
        for (const std::vector<query::OwnedValue>& row : result->returned) {
            std::ranges::transform(row, values.begin(), query::borrow);
            if (writer.put_row(output, values, false)) continue;
            output.resize(before);
            return std::nullopt;
        }
    }
    const std::int64_t count = result->count;
    put_texts(output, 'C', {concat(command.tag, ' ', count)});
    batch.add(plan, std::move(*result));
    return count;
}

Checked<> Session::run_batch(std::string_view bytes, bool may_wait_for_input, std::size_t& size) {
    const statement::Context& context = commons_.context;
    std::optional<Execution> next = execution_at(bytes);
    if (next && next->size == 0 && may_wait_for_input) {
        wanted_ = Need::input;
        return Problem();
    }
    const std::optional<BatchKind> kind = next && next->size > 0 ? batch_kind(*next->prepared) : std::nullopt;
    const auto decline = [this](std::size_t declined_bytes) {
        general_bytes_ = declined_bytes;
        return Checked<>();
    };
    if (!kind || backend_->is_cancelled) return decline(1);
    const std::shared_ptr<const Prepared> first = next->prepared;
    statement::RowPlan& plan = *first->kept.plan;
    const bool is_current = RowBatch::is_current(context, plan);
    const bool blocks = !is_current || RowBatch::needs_check(plan) || (savepoints_.empty() && kind != BatchKind::reads);
    if (blocks) TRY(kind == BatchKind::reads ? begin_job(true) : begin_write(first->command));
    settle_caller();
    if (!is_current && !RowBatch::catch_up(context, caller_, plan, timeout_ms())) return decline(1);
    const auto catalog = commons_.planning.catalog();
    const std::string settings = variables_.key_of_plans();
    // An INSERT that reads no rows has not waited for them.
    const bool shows_rows = is_current || plan.kind() != RowKind::append;
    // Only the general way notes what a transaction reads, and refuses a flow that lacks its rows.
    const Isolation level = isolation();
    const bool is_flow = plan.relation().view || plan.relation().is_derived;
    if (kind == BatchKind::reads && (level != Isolation::read_committed || (is_flow && held_.count() > 0)))
        return decline(1);
    const bool ignores_held =
        plan.kind() == RowKind::append && !plan.relation().is_table() && !asks_what_is_new(first->command);
    const auto belongs = [&](const Prepared& prepared) {
        if (ignores_held && asks_what_is_new(prepared.command)) return false;
        const KeptPlan& kept = prepared.kept;
        if (level == Isolation::serializable && !prepared.command.is_insert()) return false;
        return kept.catalog.lock() == catalog && kept.settings == settings &&
               &kept.plan->relation() == &plan.relation() && batch_kind(prepared) == kind &&
               (shows_rows || kept.plan->kind() == RowKind::append);
    };
    const std::size_t output_before = output.size();
    const bool has_held = held_.count() > 0;
    RowBatch batch(context, caller_, ignores_held ? nullptr : held_.find(plan.relation().name), plan);
    std::vector<std::pair<const Command*, std::int64_t>> counts;
    std::size_t used = 0;
    bool has_edit = false;                   // that only an attempt can hold
    std::shared_ptr<const Prepared> parsed;  // the last one, which becomes the unnamed statement
    if (const auto borrowed = commons_.planning.borrow_tools()) {
        while (next && next->size > 0 && belongs(*next->prepared) &&
               output.size() - output_before < batch_output_bytes && batch.rows().lines.size() < batch_row_bytes) {
            const std::optional<std::int64_t> count = run_planned(batch, borrowed->tools, *next);
            if (!count) break;
            counts.emplace_back(&next->prepared->command, *count);
            const RowKind ran = next->prepared->kept.plan->kind();
            has_edit |= ran == RowKind::update || ran == RowKind::deletion || ran == RowKind::merge;
            used += next->size;
            if (next->is_parsed) parsed = next->prepared;
            next = execution_at(bytes.substr(used));
            if (next && parsed != nullptr && !next->is_parsed) break;
        }
        batch.end_reading();
    }
    if (used == 0) return decline(1);
    const bool is_awaited = bytes.substr(used).starts_with('S') || (has_edit && bytes.substr(used).starts_with('H'));
    const bool stores = kind == BatchKind::stores ||
                        (kind == BatchKind::holds && savepoints_.empty() && !has_held && !attempt_ && is_awaited);
    if (has_edit && !stores && may_attempt() && !attempt_) begin_attempt(output_before);
    Checked<bool> is_kept = kind == BatchKind::reads ? Checked<bool>(true) : keep_batch(batch, stores);
    if (blocks) engine_ = nullptr;
    if (!is_kept || !is_kept.value()) output.resize(output_before);
    if (!TRY(std::move(is_kept))) {
        // After a conflict, several edits try their plans again, which is much faster than the general way.
        if (stores && has_edit && counts.size() > 1 && ++failed_attempts_ < attempts_max) return {};
        return decline(used);
    }
    for (const auto& [command, count] : counts) {
        if (attempt_ && erases(*command)) attempt_->has_erased = true;
        if (stores) note_done(command->is_insert() ? "INSERT" : command->tag, count);
        if (command->has_query() || command->change.returns_rows) commons_.rows.add(static_cast<double>(count));
    }
    commons_.statements.add(static_cast<double>(counts.size()));
    commons_.planned.add(static_cast<double>(counts.size()));
    show_activity(counts.back().first);
    if (parsed != nullptr) prepared_[""] = parsed;
    portals_.erase("");
    began_us_.reset();
    size = used;
    return {};
}

// False: the batch has left nothing behind, and must run again in the general way.
Checked<bool> Session::keep_batch(RowBatch& batch, bool stores) {
    if (!batch.check()) return false;
    if (stores) {
        const Result<std::optional<Warnings>> stored = batch.store();
        if (!stored) return problem_of(stored.error());
        if (stored.value()) notify("NOTICE", "00000", *stored.value());
        return stored.value().has_value();
    }
    if (batch.rows().count == 0 && batch.rows().seen.empty()) return true;
    const HeldInserts::Mark before = held_.mark();
    if (held_.add(batch.take())) return true;
    held_.go_back_to(before);
    return false;
}

std::shared_ptr<const Session::Prepared> Session::parsed_before(const Message& parse, std::string& parsed) {
    if (!parse.statement.empty() || parse.text.size() > planned_text_bytes_max || has_failed_) return nullptr;
    std::string key = concat(parse.text, '\0');
    put16(key, std::ssize(parse.types));
    for (const pgsql::Type type : parse.types)
        put32(key, static_cast<std::uint32_t>(type));
    if (const auto same = unnamed_.find(key); same != unnamed_.end()) {
        const KeptPlan& kept = same->second->kept;
        if (kept.catalog.lock() == commons_.planning.catalog() && kept.settings == variables_.key_of_plans())
            return same->second;
        unnamed_.erase(same);
    }
    const std::size_t hash = std::hash<std::string>()(key);
    if (std::exchange(unnamed_hashes_.at(hash % unnamed_hashes_.size()), hash) == hash) parsed = std::move(key);
    return nullptr;
}

void Session::keep_plan(Engine& engine, const Job& job, const Portal& portal,
                        const std::shared_ptr<const void>& catalog) {
    const Prepared& prepared = *portal.prepared;
    const Command& command = prepared.command;
    const pgsql::Translation& translation = portal.translation;
    KeptPlan& kept = prepared.kept;
    if (!std::exchange(kept.has_run, true) || command.text.size() > planned_text_bytes_max ||
        translation.relations.size() != 1 || !translation.notices.empty())
        return;
    std::string settings = variables_.key_of_plans();
    if (kept.catalog.lock() == catalog && kept.settings == settings) return;
    kept = {catalog, std::move(settings), nullptr, true};
    auto relation = engine.relation(job, translation.relations.front());
    if (!relation) return;
    std::vector<pgsql::Parameter> parameters;
    for (const pgsql::Type type : prepared.parameters)
        parameters.push_back({type});
    auto statement =
        pgsql::row_statement(command.text, command.is_translated, dialect_session(), relation.value(), parameters);
    const std::string zone = variables_.zone().name;
    if (statement && have_same_types(statement->results, translation.columns) &&
        have_same_types(statement->results, prepared.columns.value_or(translation.columns)))
        kept.plan = statement::RowPlan::make(commons_.context, std::move(*statement), relation.value(),
                                             {command.text, translation.sql, zone == "UTC" ? "" : zone, catalog});
    const std::size_t bytes = 8192 + command.text.size() * 50;  // about what its syntax tree takes
    if (kept.plan == nullptr || !prepared.plan_share.resize(bytes)) {
        kept.plan.reset();
        (void)prepared.plan_share.resize(0);
    } else if (!prepared.parsed.empty()) {
        if (unnamed_.size() >= unnamed_plans_max) {
            unnamed_.clear();
            if (attempt_) attempt_->unnamed.clear();
        }
        unnamed_[prepared.parsed] = portal.prepared;
        if (attempt_) attempt_->unnamed.push_back(prepared.parsed);
    }
}

}  // namespace weir::postgres

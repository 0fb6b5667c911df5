// COPY FROM STDIN in a session. Its rows are stored in batches as they arrive, whether or not a transaction is open. An
// error drops the batch that has begun, so what stays is always a beginning of the input.
#include "base/limits.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "postgres/session.h"
#include "sql/flow.h"
#include "sql/on_conflict.h"

#include <algorithm>
#include <utility>

namespace weir::postgres {
namespace {

constexpr std::size_t copy_batch_bytes = 2 * limits::mib;   // about, as events
constexpr std::size_t copy_piece_bytes = 16 * limits::kib;  // a batch ends only between two pieces
constexpr std::int64_t copy_batch_rows = 50'000;

// COMMIT stores the held changes after the copied rows, so it would delete or overwrite those.
Problem copy_before_held_rows(const std::string& table) {
    return {"0A000",
            concat("COPY stores its rows at once, so it cannot replace rows after this transaction has changed ", table,
                   ". COMMIT before the COPY, or use INSERT ... VALUES, which waits for COMMIT")};
}

}  // namespace

Checked<std::vector<pgsql::Column>> Session::copied_columns(const Job& job, const Command& command) {
    pgsql::Relation relation = TRY(engine_->relation(job, command.table));
    std::vector<pgsql::Column>& all = relation.columns;
    for (pgsql::Column& column : all)
        column.type = column.shown_type(variables_.is_on("weir.uuid"));
    if (command.columns.empty()) return std::move(all);
    if (command.columns.size() > 2 * limits::columns_max)
        return Problem{"54011", "the statement lists too many columns"};
    all.push_back({std::string(sql::deleted_column), pgsql::Type::boolean});  // a table hides it
    std::vector<pgsql::Column> columns;
    for (const std::string& name : command.columns) {
        const pgsql::Column* column = sql::find_named(all, name, &pgsql::Column::name);
        if (column == nullptr)
            return Problem{"42703", concat("column \"", name, "\" of relation \"", relation.name, "\" does not exist")};
        columns.push_back(*column);
    }
    for (const pgsql::Column& column : all)
        if (column.type == pgsql::Type::timestamp && column.defaults_to_now && variables_.zone().name != "UTC" &&
            sql::find_named(columns, column.name, &pgsql::Column::name) == nullptr)
            return Problem{"0A000", concat("COPY would give the timestamp column ", column.name,
                                           " the time in UTC, and not the session's. Send its values too, or first "
                                           "run SET TIME ZONE 'UTC'")};
    return columns;
}

Checked<> Session::begin_copy(const Command& command) {
    TRY(check_may_change(command));
    const std::string zone = variables_.zone().name;
    statement::CopyTarget target{.stream = command.table, .columns = {}, .time_zone = zone == "UTC" ? "" : zone};
    const Job job = TRY(begin_write(command.table));
    std::vector<pgsql::Column> columns = TRY(copied_columns(job, command));
    const CopyOptions options = command.copy.value_or(CopyOptions());
    const bool is_table = TRY(engine_->may_be_table(job, command.table));
    target.needs_new_keys = is_table && !options.replaces;
    const bool overwrites = options.replaces || sql::names_deleted_column(command.columns);
    if (is_table && overwrites && held_.find(command.table) != nullptr) return copy_before_held_rows(command.table);
    const bool is_binary_copy = options.format == CopyOptions::Format::binary;
    std::string body(1, is_binary_copy ? '\1' : '\0');
    put16(body, std::ssize(columns));
    std::size_t name_bytes = 0;
    for (const pgsql::Column& column : columns) {
        put16(body, is_binary_copy ? 1 : 0);
        name_bytes += column.name.size();
        target.columns.push_back(column.name);
    }
    auto opened = std::make_unique<statement::CopyIn>(engine_->context(), caller_, std::move(target));
    if (const Status status = opened->open(); !status) {
        opened->fail(status.error());
        return problem_of(status.error());
    }
    began_us_.reset();
    copying_.emplace(Copying{command.table, CopyReader(options, std::move(columns)), std::move(opened), Share(memory_),
                             name_bytes, commons_.clock.monotonic_us()});
    put_message(output, 'G', body);
    return {};
}

Checked<> Session::on_copy_data(std::string_view bytes, std::size_t& size) {
    Reader in(bytes);
    if (copy_data_left_ == 0) {
        in.take(1);
        copy_data_left_ = static_cast<std::size_t>(in.integer(4)) - 4;
    }
    const std::string_view piece = in.take(std::min({copy_data_left_, in.left(), copy_piece_bytes}));
    copy_data_left_ -= piece.size();
    size = bytes.size() - in.left();
    if (!copying_) return {};
    if (backend_->is_cancelled) return cancelled_by_client();
    Copying& copying = *copying_;
    TRY(copying.reader.read(piece, copying.batch));
    const std::int64_t rows = copying.reader.rows() - copying.target->done();
    const bool has_room = copying.share.resize(copying.batch.size() + copying.reader.held_bytes());
    if (!has_room && rows == 0) return out_of_memory();
    copying.is_due = !has_room || rows >= copy_batch_rows ||
                     copying.batch.size() + static_cast<std::size_t>(rows) * copying.name_bytes >= copy_batch_bytes;
    return {};
}

Checked<> Session::handle_in_copy(Copying& copying, const Message& message) {
    // Drivers send a Sync after each Execute, before they know that it begins a COPY.
    if (message.type == 'S' || message.type == 'H') return {};
    if (message.type == 'f')
        return Problem{"57014", concat("COPY from stdin failed: ", cut_utf8(message.text, limits::kib))};
    if (message.type != 'c')
        return Problem{"08P01", concat("unexpected message type ", message.type, " during COPY from stdin")};
    TRY(copying.reader.finish(copying.batch));
    copying.is_due = copying.has_ended = true;
    return {};
}

Checked<> Session::store_copied(Copying& copying) {
    const std::int64_t limit_ms = variables_.timeout_ms();
    if (limit_ms > 0 && commons_.clock.monotonic_us() - copying.began_us >= limit_ms * 1000) return out_of_time();
    TRY(begin_write(copying.stream));
    engine_ = nullptr;
    began_us_.reset();
    if (const Status stored = copying.target->store(copying.batch); !stored) {
        Problem problem = problem_of(stored.error());
        if (stored.error().reason == Reason::repeated_key && held_.find(copying.stream) != nullptr)
            problem.message = concat("a key of this COPY repeats, or is already in ", copying.stream,
                                     ". COPY does not see the rows that its transaction has deleted: COMMIT before "
                                     "the COPY, or use INSERT ... VALUES");
        if (stored.error().code == Errc::timed_out)
            append_all(problem.message, ". The last ",
                       people_count_of(copying.reader.rows() - copying.target->done(), "row"), " may be stored too");
        if (stored.error().code != Errc::overloaded) return problem;
        wanted_ = Need::pause;
        return Problem();
    }
    std::string().swap(copying.batch);
    if (!copying.share.resize(copying.reader.held_bytes())) return out_of_memory();
    copying.is_due = false;
    if (!copying.has_ended) return {};
    Result<Warnings> warnings = copying.target->finish();
    if (!warnings) return problem_of(warnings.error());
    notify("WARNING", "01000", warnings.value());
    put_texts(output, 'C', {concat("COPY ", copying.target->stored())});
    const bool stays = copying.target->stored() > 0 && !savepoints_.empty();
    end_copy();
    if (stays) last_copy_ = last_change_;
    return {};
}

void Session::end_copy() {
    if (copying_ && copying_->target->stored() > 0) note_done("COPY " + copying_->stream, copying_->target->stored());
    if (copying_) reads_.forget(commons_.context, copying_->stream);
    copying_.reset();
}

std::string Session::copy_progress() const {
    if (!copying_) return {};
    const statement::CopyIn& target = *copying_->target;
    if (target.stored() == 0) return ". COPY has stored no rows";
    return concat(". COPY has stored ", people_count_of(target.stored(), "row"), " of the first ",
                  people_count(target.done()), " of its input, and they stay");
}

}  // namespace weir::postgres

// Reads a table of PostgreSQL: first its rows as of the snapshot of a new slot, then the slot's changes. The position
// goes into the same entry as the events, and PostgreSQL is told of it only afterwards.
//
// A copy that was interrupted, or whose columns have changed, is made again. For a table it takes a new slot, and
// deletes the rows that it has not seen. A stream must not miss a change, so it keeps its slot, and first reads that up
// to the new snapshot.
#include "base/crc32c.h"
#include "base/limits.h"
#include "connect/worker/job.h"
#include "connect/worker/mirror.h"
#include "connect/worker/publication_guard.h"
#include "record/json_string.h"
#include "sql/tokens.h"
#include "target/postgres_reader.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

namespace weir::connect {
namespace {

using target::PostgresColumn;
using target::PostgresReader;
using target::PostgresRow;
using target::WalMessage;
using CellState = target::PostgresCell::State;

constexpr int inspect_every_ms = 1'000, reconnect_every_ms = 10'000;
// A batch ends with a transaction, unless that is large.
constexpr std::size_t changes_bytes = limits::mib, changes_bytes_max = 4 * limits::mib;
constexpr std::size_t change_line_bytes_max = limits::body_bytes_max / 2;

// Its value does not depend on the order of `parts`.
std::uint32_t checksum_of_parts(const std::vector<std::string>& parts) {
    std::uint32_t sum = 0;
    for (const std::string& part : parts)
        sum += crc32c(0, part);
    return sum;
}

// Returns how many of the first `parts` were added since they had `checksum`, or nothing if they changed otherwise.
std::optional<std::size_t> count_added_parts(const std::vector<std::string>& parts, std::uint32_t checksum) {
    std::size_t added = 0;
    for (std::uint32_t sum = checksum_of_parts(parts); sum != checksum; sum -= crc32c(0, parts[added++]))
        if (added == parts.size()) return std::nullopt;
    return added;
}

class PostgresSource {
  public:
    explicit PostgresSource(Job& job) : job_(job), said_(job.definition.said), at_(job.progress.slot), guard_(job) {}

    Error run() {
        Error failure = job_.definition.is_paused || job_.progress.state == "stopped" ? stand_by() : read();
        const std::string& harm = guard_.finish();
        if (harm.empty()) return failure;
        return gap(harm + ". The source has dropped its publication");
    }

  private:
    // How one of columns_ is written.
    struct Field {
        std::size_t cell = 0;  // of PostgreSQL's rows
        std::string label;     // "name":
        target::PostgresType type;
    };

    Error stand_by() {
        while (true) {
            (void)watch_slot();  // its error must not replace the state
            if (guard_.has_unpublished()) return {Errc::unsupported, "the table was unpublished"};
            TRY(job_.pause("", reconnect_every_ms));
        }
    }

    Error read() {
        TRY(job_.pause("", job_.delay_ms));
        reader_ = TRY(PostgresReader::open(job_.connection, job_.definition.slot, job_.run));
        const PostgresReader::Server server = TRY(reader_->connect_replication());
        // This run is still the newest, so whoever replaces it or drops the source will find these connections.
        TRY(job_.ask({Message::Kind::settle}));
        record::StreamPtr stream = TRY(job_.in_snapshot([this] { return job_.stream(); }));
        if (stream->is_table()) mirror_ = std::make_unique<Mirror>(job_, std::move(stream), [this] { return flush(); });
        if (at_.lsn != 0) TRY(check_history(server));
        at_.system = server.system;
        at_.timeline = server.timeline;
        TRY(inspect());
        TRY(reader_->end_earlier_runs());
        if (at_.lsn == 0 || (mirror_ && needs_copy())) {
            TRY(begin_anew());
        } else if (needs_copy()) {
            at_.copied = 0;
            const PostgresReader::Snapshot snapshot = TRY(reader_->take_snapshot(table_, true));
            TRY(follow(snapshot.lsn));
            reader_->end_changes();
            TRY(copy(snapshot));
            return {Errc::recovering, "the copy is complete"};
        }
        return follow(UINT64_MAX).error();
    }

    // Checks that the server has all commits that the source has stored.
    Status check_history(const PostgresReader::Server& server) {
        if (at_.system != server.system) return gap("the connection leads to another PostgreSQL system than before");
        if (at_.timeline != 0 && at_.timeline != server.timeline) {
            const std::uint64_t end = TRY(reader_->end_of_timeline(server, at_.timeline));
            if (end < at_.lsn || (at_.changes > 0 && end <= at_.commit))
                return gap(concat("PostgreSQL failed over or was restored: its timeline ", server.timeline,
                                  " lacks the WAL that the source has read on timeline ", at_.timeline, " up to ",
                                  target::lsn_text(std::max(at_.lsn, at_.commit))));
        }
        if (at_.lsn > server.wal_end) return gap("PostgreSQL was restored: its WAL ends before the source's position");
        return {};
    }

    Error gap(const std::string& why) const {
        return {Errc::unsupported, concat(why, ", so changes may be missing. To copy all rows again: RESUME SOURCE ",
                                          sql::quoted_if_needed(said_.name), " FROM BEGINNING")};
    }

    Result<target::PostgresSlot> measure_slot() {
        const target::PostgresSlot slot = TRY(reader_->slot());
        at_.bytes = slot.bytes;
        at_.bytes_limit = slot.bytes_limit;
        return slot;
    }

    // PostgreSQL also keeps its WAL for a source that does not read.
    Status watch_slot() {
        reader_ = TRY(PostgresReader::open(job_.connection, job_.definition.slot, job_.run));
        while (!guard_.has_unpublished()) {
            TRY(measure_slot());
            TRY(job_.save_progress());
            TRY(job_.pause("", inspect_every_ms));
        }
        return {};
    }

    // PostgreSQL sends no message when a table is altered, and would silently start at a slot that is ahead.
    Status inspect() {
        const target::PostgresSlot slot = TRY(measure_slot());
        const std::string the_slot = "the replication slot " + job_.definition.slot;
        if (at_.lsn != 0 && !slot.exists) return gap(the_slot + " is gone");
        if (at_.lsn != 0 && !slot.is_valid) return gap("PostgreSQL has invalidated " + the_slot);
        if (at_.lsn != 0 && slot.confirmed > at_.lsn) return gap(the_slot + " is ahead of the source's position");
        TRY(describe());
        if (at_.lsn != 0 && slot.table != table_.id) return gap(table_.name + " was replaced, or left its publication");
        if (mirror_ && at_.copied != 0) {
            at_.copied = TRY(is_copy_valid()) ? table_version() : 0;
            at_.table = table_checksums();
        }
        has_inspected_ = true;
        return {};
    }

    // False if rows of the mirrored table may have changed without a message since the last inspection.
    Result<bool> is_copy_valid() {
        const bool is_altered = at_.copied != table_version();
        if (at_.table.columns == 0) return !is_altered;
        // ALTER COLUMN ... USING can keep the type, but it rewrites the table. SET DEFAULT and GRANT do not, and
        // TRUNCATE and VACUUM FULL alter no column.
        if (table_checksums().columns != at_.table.columns || (is_altered && table_.file != at_.table.file))
            return false;
        // While nobody inspected, a new label may have been used and then renamed.
        const auto labels = count_added_parts(table_.enum_labels, at_.table.enum_labels);
        if (is_altered && (!labels || (*labels > 0 && !has_inspected_))) return false;
        const auto partitions = count_added_parts(table_.partitions, at_.table.partitions);
        for (std::size_t p = 0; p < partitions.value_or(0); p++)
            if (!TRY(reader_->was_attached_empty(table_, table_.partitions[p]))) return false;
        return partitions.has_value();
    }

    TableChecksums table_checksums() const {
        std::string text = layout_of(table_.columns, false);
        for (const PostgresColumn& column : table_.columns)
            if (is_read(column)) text += concat(column.number, ' ');
        return {crc32c(0, text) | 1, table_.file, checksum_of_parts(table_.partitions),
                checksum_of_parts(table_.enum_labels)};
    }

    Status describe() {
        table_ = TRY(reader_->describe(said_.target));
        if (mirror_) TRY(mirror_->open(table_));
        std::string warning = mirror_ ? mirror_->warning(table_) : "";
        for (const std::string& name : table_.generated)
            warning += "column " + name + " is left out, because it is generated; ";
        job_.progress.warning = job_.shown(warning.substr(0, warning.rfind(';')));
        return {};
    }

    // From version 18 on, changes also have the generated columns.
    bool is_read(const PostgresColumn& column) const {
        return std::ranges::count(table_.generated, column.name) == 0 &&
               (!mirror_ || mirror_->column_for(column.name) != nullptr);
    }

    // A new modifier changes values only if it rewrites the table.
    std::string layout_of(const std::vector<PostgresColumn>& columns, bool with_modifiers) const {
        std::string text;
        for (const PostgresColumn& one : columns)
            if (is_read(one)) text += concat(one.name, '\0', one.type_id, ' ', with_modifiers ? one.modifier : 0, ' ');
        return text;
    }

    // False if the table had other columns or another REPLICA IDENTITY when it logged the changes that follow.
    bool fits_mirror(const std::vector<PostgresColumn>& logged) const {
        for (const PostgresColumn& column : table_.columns) {
            const auto found = std::ranges::find(logged, column.name, &PostgresColumn::name);
            if (column.is_key && !table_.is_partitioned && (found == logged.end() || !found->is_key)) return false;
        }
        return layout_of(logged, false) == layout_of(table_.columns, false);
    }

    // Changes with the columns, and is never 0. For a mirror it also changes with any ALTER COLUMN and with the
    // partitions, and is_copy_valid() then decides. It is stored, so another formula would copy all tables again.
    std::uint32_t table_version() const {
        std::string text = layout_of(table_.columns, true) + (mirror_ ? table_.partition_files : "");
        for (const PostgresColumn& column : table_.columns)
            if (is_read(column)) text += concat(mirror_ ? column.altered_by : 0, ' ', column.number, ' ');
        return crc32c(0, text) | 1;
    }

    bool needs_copy() const { return said_.from != sql::ChangeConnector::From::now && at_.copied != table_version(); }

    Status begin_anew() {
        at_ = {at_.system, at_.timeline};
        TRY(job_.save_progress());
        TRY(reader_->drop_slot());
        TRY(reader_->publish(table_));
        const PostgresReader::Snapshot snapshot = TRY(reader_->take_snapshot(table_, false));
        if (!mirror_) at_.lsn = snapshot.lsn;
        return needs_copy() ? copy(snapshot) : reader_->end_snapshot();
    }

    Status copy(const PostgresReader::Snapshot& snapshot) {
        TRY(describe());
        TRY(use_columns(table_.columns));
        target::PostgresTable wanted = table_;
        wanted.columns = columns_;
        TRY(use_columns(wanted.columns));
        time_ms_ = snapshot.time_ms;
        TRY(reader_->begin_copy(wanted));
        job_.mark_healthy();
        TRY(flush());
        if (mirror_) TRY(mirror_->begin_copy());
        for (PostgresRow row; TRY(reader_->next_row(row));) {
            TRY(read_members(row, after_));
            if (mirror_) {
                const std::size_t first = lines_.size();
                append_object(lines_, after_);
                TRY(mirror_->note_copied(std::string_view(lines_).substr(first)));
                TRY(end_line(first));
            } else {
                TRY(write_event('r', nullptr, &after_));
            }
            if (lines_.size() >= changes_bytes) TRY(flush());
        }
        TRY(reader_->end_snapshot());
        if (mirror_) TRY(delete_others());
        at_.lsn = std::max(at_.lsn, snapshot.lsn);
        at_.copied = table_version();
        if (mirror_) at_.table = table_checksums();
        return flush();
    }

    // Returns when it has stored the commits before `until`.
    Status follow(std::uint64_t until) {
        TRY(reader_->begin_changes(at_.lsn));
        WalMessage message;
        for (std::int64_t next_us = 0; at_.lsn < until;) {
            if (!is_in_transaction_ && job_.clock.monotonic_us() >= next_us) {
                if (next_us > 0) job_.mark_healthy();
                if (until == UINT64_MAX) TRY(inspect());
                TRY(flush_and_confirm(true));
                if (until == UINT64_MAX && needs_copy()) return Error{Errc::recovering, "the table was altered"};
                next_us = job_.clock.monotonic_us() + inspect_every_ms * std::int64_t{1000};
            }
            const bool is_due = !is_in_transaction_ && !lines_.empty();
            const bool has_message = TRY(reader_->next_message(is_due ? 0 : inspect_every_ms / 4, message));
            if (has_message && message.kind == WalMessage::Kind::begin && message.lsn >= until) break;
            if (has_message) TRY(take(message));
            if (!has_message && !is_due && !is_in_transaction_) at_.lag_ms = 0;
            if ((has_message ? message.wants_reply : is_due) ||
                lines_.size() >= (is_in_transaction_ ? changes_bytes_max : changes_bytes))
                TRY(flush_and_confirm(false));
        }
        return flush();
    }

    Status take(const WalMessage& message) {
        using Kind = WalMessage::Kind;
        if (message.kind == Kind::begin) {
            if (std::exchange(at_.commit, message.lsn) != message.lsn) at_.changes = 0;
            is_in_transaction_ = true;
            changes_seen_ = 0;
            time_ms_ = message.commit_ms;
            at_.lag_ms = std::max<std::int64_t>(message.sent_ms - message.commit_ms, 0);
        }
        if (message.kind == Kind::commit) is_in_transaction_ = false;
        if (!is_in_transaction_ && (message.kind == Kind::commit || message.kind == Kind::keep_alive))
            at_.lsn = std::max(at_.lsn, message.lsn);
        if (std::ranges::count(message.tables, table_.id) == 0) return {};
        if (message.kind == Kind::relation) {
            if (!mirror_ || fits_mirror(message.columns)) return use_columns(message.columns);
            at_.copied = 0;
            TRY(flush());
            return Error{Errc::recovering, "the table was altered"};
        }
        if (++changes_seen_ <= at_.changes) return {};  // an earlier run has stored it
        if (message.kind == Kind::truncate)
            TRY(mirror_ ? delete_others() : write_event('t', nullptr, nullptr));
        else
            TRY(write_change(message));
        at_.changes = changes_seen_;
        return {};
    }

    Status use_columns(const std::vector<PostgresColumn>& all) {
        columns_.clear();
        fields_.clear();
        cell_count_ = all.size();
        for (std::size_t cell = 0; cell < all.size(); cell++) {
            if (!is_read(all[cell])) continue;
            PostgresColumn& column = columns_.emplace_back(all[cell]);
            const auto known = std::ranges::find(table_.columns, column.name, &PostgresColumn::name);
            column.is_key = known != table_.columns.end() && known->is_key;
            Field field{cell, "", target::PostgresType::named(TRY(reader_->type_name(column.type_id)))};
            const bool is_nested = field.type.is_array || field.type.kind == target::PostgresType::Kind::json;
            if (is_nested && mirror_ && mirror_->column_for(column.name)->type == record::ColumnType::text)
                field.type = {};
            record::append_json_string(column.name, field.label);
            field.label += ':';
            fields_.push_back(std::move(field));
        }
        return {};
    }

    // A member is empty if its value was not sent.
    Status read_members(const PostgresRow& row, Members& members, bool has_only_key = false) const {
        if (!row.empty() && row.size() != cell_count_)
            return Error{Errc::io, "PostgreSQL has sent a row that does not match its columns"};
        members.resize(fields_.size());
        for (std::size_t c = 0; c < fields_.size(); c++) {
            const CellState state = row.empty() ? CellState::unchanged : row[fields_[c].cell].state;
            members[c].clear();
            if (state == CellState::text)
                target::append_postgres_json(members[c] = fields_[c].label, fields_[c].type, row[fields_[c].cell].text);
            else if (state == CellState::null && !has_only_key)
                (members[c] = fields_[c].label) += "null";
        }
        return {};
    }

    static void append_object(std::string& out, const Members& members) {
        out += '{';
        for (const std::string& member : members)
            if (!member.empty()) (out += member) += ',';
        if (out.back() == ',') out.pop_back();
        out += '}';
    }

    std::string key_of(const Members& members) const {
        std::string key;
        for (std::size_t c = 0; c < columns_.size(); c++)
            if (columns_[c].is_key && !members[c].empty()) key += (key.empty() ? "" : ",") + members[c];
        return '{' + key + '}';
    }

    Status write_change(const WalMessage& change) {
        TRY(read_members(change.before, before_, change.has_only_key));
        TRY(read_members(change.after, after_));
        // A NULL in `before` is no value, because a partition may log less than its table says.
        for (std::size_t c = 0; c < after_.size(); c++)
            if (after_[c].empty() && !change.before.empty() && change.before[fields_[c].cell].state == CellState::text)
                after_[c] = before_[c];
        const bool has_before = !change.before.empty(), has_after = !change.after.empty();
        const std::string key = key_of(after_), old_key = has_before ? key_of(before_) : key;
        const bool deletes = !has_after || key != old_key;
        if (!mirror_) {
            if (deletes) TRY(write_event('d', &before_, nullptr));
            if (!has_after) return {};
            const bool updates = change.kind == WalMessage::Kind::update && !deletes;
            return write_event(updates ? 'u' : 'c', updates && has_before ? &before_ : nullptr, &after_);
        }
        if (has_after && std::ranges::any_of(after_, &std::string::empty))
            TRY(mirror_->complete(old_key, columns_, after_));
        if (deletes) {
            mirror_->note_change(old_key, {});
            lines_.append(old_key, 0, old_key.size() - 1) += ",\"_deleted\":true}";
            TRY(end_line(lines_.size()));
        }
        if (!has_after) return {};
        mirror_->note_change(key, after_);
        const std::size_t first = lines_.size();
        append_object(lines_, after_);
        return end_line(first);
    }

    Status write_event(char op, const Members* before, const Members* after) {
        const std::size_t first = lines_.size();
        append_all(lines_, R"({"op":")", op, R"(","before":)");
        before != nullptr ? append_object(lines_, *before) : void(lines_ += "null");
        lines_ += ",\"after\":";
        after != nullptr ? append_object(lines_, *after) : void(lines_ += "null");
        std::string unchanged;
        for (std::size_t c = 0; after != nullptr && c < after->size(); c++)
            if ((*after)[c].empty())
                record::append_json_string(columns_[c].name, unchanged += unchanged.empty() ? '[' : ',');
        if (!unchanged.empty()) lines_ += ",\"unchanged\":" + unchanged + ']';
        lines_ += concat(",\"ts_ms\":", time_ms_, '}');
        return end_line(first);
    }

    // The position has not passed the reason for these deletions yet, so another run would repeat them.
    Status delete_others() {
        return mirror_->delete_others([this](std::string_view line) -> Status {
            lines_ += line;
            TRY(end_line(lines_.size()));
            return lines_.size() >= changes_bytes ? flush() : Status();
        });
    }

    // `first`: where the line begins.
    Status end_line(std::size_t first) {
        if (lines_.size() - first > change_line_bytes_max)
            return make_error(Errc::unsupported, "a row of ", table_.name,
                              " has more than 32 MiB as JSON. Read it into a table without its large columns");
        lines_ += '\n';
        line_count_++;
        return {};
    }

    // Nothing else may save the progress while there are lines, because its position is past them.
    Status flush() {
        if (lines_.empty()) return job_.save_progress();
        TRY(job_.store(std::exchange(lines_, {}), std::exchange(line_count_, 0)));
        return {};
    }

    Status flush_and_confirm(bool wants_reply) {
        TRY(flush());
        return reader_->confirm(at_.lsn, wants_reply);
    }

    Job& job_;
    const sql::ChangeConnector& said_;
    SlotPosition& at_;
    PublicationGuard guard_;
    std::unique_ptr<PostgresReader> reader_;
    std::unique_ptr<Mirror> mirror_;       // null: it writes to a stream
    target::PostgresTable table_;          // as of the last inspection
    std::vector<PostgresColumn> columns_;  // those of the arriving rows that are read
    std::vector<Field> fields_;
    std::size_t cell_count_ = 0;
    Members before_, after_;
    bool has_inspected_ = false;
    bool is_in_transaction_ = false;
    std::int64_t changes_seen_ = 0;  // of that transaction
    std::int64_t time_ms_ = 0;       // of its commit, or of the copy
    std::string lines_;
    std::int64_t line_count_ = 0;
};

}  // namespace

Error run_postgres_source(Job& job) {
    return PostgresSource(job).run();
}

Result<std::string> describe_postgres_source(const connection::Connection& connection, const std::string& target,
                                             bool needs_key) {
    const auto reader = TRY(PostgresReader::open(connection, "test", 0));
    TRY(reader->connect_replication());
    const target::PostgresTable table = TRY(reader->describe(target));
    std::string columns, key;
    for (const PostgresColumn& column : table.columns) {
        columns += concat(sql::quoted_name(column.name), ' ', target::mirrored_type(column), ", ");
        if (column.is_key) key += (key.empty() ? "" : ", ") + sql::quoted_name(column.name);
    }
    if (key.empty() && needs_key)
        return make_error(Errc::unsupported, table.name, " has no primary key. Add one, or read it into a stream");
    return concat('(', columns, "PRIMARY KEY (", key, "))");
}

Result<std::string> drop_postgres_slot(const connection::Connection& connection, const std::string& slot) {
    const auto reader = TRY(PostgresReader::open(connection, slot, UINT64_MAX));
    TRY(reader->end_earlier_runs());
    TRY(reader->drop_slot());
    return std::string();
}

}  // namespace weir::connect

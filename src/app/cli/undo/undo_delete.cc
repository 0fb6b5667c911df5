// Stores the events or rows again that a stream or a table has lost since an earlier moment.
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "binder/tokens.h"
#include "cli/undo/undo.h"
#include "definitions/tables.h"
#include "record/identity.h"
#include "record/time.h"
#include "sql/removal.h"
#include "sql/statement.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

using catalog::LiveShard;
using Missing = apply::PastShard::Missing;

constexpr std::int64_t same_mistake_ms = 3'600'000;  // DELETEs this close together may be one mistake

// Returns each cell as JSON.
std::vector<std::string> json_of_cells(const std::vector<Cell>& row) {
    std::vector<std::string> parts;
    for (const Cell& cell : row) {
        std::string& part = parts.emplace_back(cell.kind == Cell::Kind::text ? "" : cell.text);
        if (cell.kind == Cell::Kind::text) append_json_string(part, cell.text);
        if (cell.kind == Cell::Kind::null) part = "null";
    }
    return parts;
}

bool has_same_dedup_key(const record::Schema& a, const record::Schema& b) {
    return a.lenient == b.lenient && a.dedup_if_identical == b.dedup_if_identical &&
           std::ranges::equal(a.dedup_key, b.dedup_key, [&](int in_a, int in_b) {
               const record::Column& one = a.columns[static_cast<std::size_t>(in_a)];
               const record::Column& other = b.columns[static_cast<std::size_t>(in_b)];
               return one.type == other.type && one.source == other.source && one.path == other.path &&
                      one.header == other.header;
           });
}

std::string select_key(const record::Schema& schema, const std::vector<int>& primary_key) {
    std::string select;
    for (const int column : primary_key)
        append_all(select, select.empty() ? "SELECT " : ", ",
                   sql::quoted_name(schema.columns[static_cast<std::size_t>(column)].name));
    return select;
}

std::string from_changes(const std::string& table) {
    return " FROM " + sql::quoted_name(concat(table, apply::changes_suffix));
}

// Returns the condition for the changes that a removal has written. An erasing one writes none.
std::string written_by(const archive::Mark& removal) {
    if (removal.kind == archive::Mark::Kind::deletion) return "false";  // its two offsets only count its rows
    return concat("(_offset >= ", removal.changes_from, " AND _offset < ", removal.changes_to, ')');
}

Result<sql::CreateStream> live_definition(const LiveShard::Object& live) {
    sql::Statement parsed = TRY(sql::parse(live.statement));
    if (auto* const now = std::get_if<sql::CreateStream>(&parsed)) return std::move(*now);
    return make_error(Errc::corrupt, "the definition of ", live.name, " is not that of a stream");
}

class DeleteUndo {
  public:
    DeleteUndo(Undoing& undo, const record::Stream& then, LiveShard::Object live, sql::CreateStream now)
        : undo_(undo),
          then_(then),
          live_(std::move(live)),
          now_(std::move(now)),
          ends_(undo.past.end_offsets(then.id)) {}

    Status run() {
        const bool goes_by_keys = then_.is_table() || then_.schema.needs_keys();
        if (then_.schema.needs_keys() != now_.schema.needs_keys())
            return make_error(Errc::conflict, "the cleanup.policy of ", live_.name,
                              " has changed since: use --as to restore that moment beside it");
        TRY(check_removal());
        const apply::UndoRecord* const record = undo_.live.undo_of(live_.id);
        if (record != nullptr && !goes_by_keys)
            TRY(apply::check_resend(*record, live_.name, undo_.past.moment(), undo_.live.shard));
        Missing missing = TRY(then_.is_table() ? find_rows() : find_events(goes_by_keys ? nullptr : record));
        if (missing.count > 0 && undo_.has_forgotten_ids) TRY(skip_events_sent_again());
        missing.count -= sent_again_;
        if (!goes_by_keys) warn_of_previous_delete(record);
        describe(missing);
        if (missing.count == 0) undo_.risks.clear();
        if (missing.count > 0) TRY(describe_readers(undo_, live_, now_.schema));
        TRY(warn_of_what_came_with_it(missing));
        if (undo_.may_change())
            TRY(undo_.past.send_missing([this](apply::UndoResend&& resend) {
                resend.stream = live_.id;
                resend.checked_end = live_.end_offsets.at(static_cast<std::size_t>(resend.partition));
                return id_checked_ends_.empty() ? send(resend) : send_without_live_ids(resend);
            }));
        if (sent_again_ > 0)
            undo_.lines.front().notes.push_back(concat(
                people_count_of(sent_again_, "event"),
                " skipped, because the same id was sent again after FORGET IDS: --as restores the stream as it was"));
        if (missing.count > 0)
            undo_.console.say("The counters in the sys tables include what comes back as new events.");
        return {};
    }

  private:
    Status check_removal() const {
        if (undo_.options.is_only && !then_.is_table())
            return make_error(Errc::invalid_argument, "--only is for tables, and ", live_.name,
                              " is a stream: leave it out");
        if (!undo_.is_of_last_removal() || !undo_.is_of_oldest_events()) return {};
        const char* const earlier = ". To undo an earlier removal, name it with --to";
        if (then_.is_table())
            return make_error(Errc::conflict, "that has removed old changes of ", live_.name,
                              " and no rows; nothing was changed: use --as to get those changes", earlier);
        if (!sql::loss_between(then_, now_).any()) return {};
        return make_error(
            Errc::conflict, live_.name, " would lose those events again; nothing was changed: first run ALTER STREAM ",
            sql::quoted_if_needed(live_.name), " SET RETAIN ",
            then_.retain_ms == record::retain_forever_ms ? "FOREVER" : record::format_duration(then_.retain_ms),
            then_.retain_bytes >= 0  ? " MAX " + sql::format_size(then_.retain_bytes)
            : now_.retain_bytes >= 0 ? ", MAX NONE"
                                     : "",
            earlier);
    }

    // The copy lacks what was stored between its moment and the removal.
    Status warn_of_what_came_with_it(const Missing& missing) {
        if (missing.count > 0 && undo_.is_of_oldest_events() && now_.retain_bytes >= 0 && undo_.is_of_last_removal())
            undo_.risks.push_back(concat(live_.name, " has a MAX, so what comes back may push out newer events"));
        if (!undo_.is_of_last_removal()) return {};
        std::int64_t count = 0;
        for (std::size_t p = 0; p < ends_.size() && undo_.is_of_oldest_events(); p++)
            count += std::max<std::int64_t>(live_.start_offsets.at(p) - ends_[p], 0);
        if (undo_.is_of(archive::Mark::Kind::rows) && undo_.removal->changes_from > ends_[0]) {
            const std::string keys = select_key(now_.schema, now_.primary_key) + from_changes(live_.name);
            count = TRY(undo_.server.select_number(concat("SELECT count(*) FROM (", keys, since(), " AND _offset < ",
                                                          undo_.removal->changes_from, " INTERSECT ", keys,
                                                          " WHERE _deleted AND ", written_by(*undo_.removal), ')')));
        }
        if (count > 0)
            undo_.risks.push_back(concat(people_count_of(count, then_.is_table() ? "row" : "event"),
                                         " arrived after that moment, and will stay removed"));
        return {};
    }

    Result<LiveShard::Object> look_again() {
        const LiveShard later = TRY(undo_.server.look(undo_.live.shard));
        const LiveShard::Object* const same = later.find(live_.id);
        if (same != nullptr && same->name == live_.name) return *same;
        return make_error(Errc::conflict, live_.name, " was dropped or renamed during the undo: run it again");
    }

    // Returns the condition for the events that came after the moment.
    std::string since() const {
        std::string ends;
        for (std::size_t p = 0; p < ends_.size(); p++)
            append_all(ends, " WHEN ", p, " THEN ", ends_[p]);
        return concat(" WHERE _offset >= CASE _partition", ends, " ELSE 0 END");
    }

    // Returns FROM and WHERE for the table's changes that the undo leaves in force.
    Result<std::string> changes_that_stay() {
        const std::string others =
            concat(from_changes(live_.name), since(), " AND NOT ", written_by(undo_.removal.value_or(archive::Mark())));
        if (undo_.options.is_only || (undo_.is_of_last_removal() && undo_.is_of(archive::Mark::Kind::rows)))
            return others;
        const std::int64_t count = TRY(undo_.server.select_number(concat("SELECT count(*)", others, " AND _deleted")));
        if (undo_.is_of_last_removal() && count == 0) return others;
        if (undo_.is_of_last_removal())  // before format 7, row deletions have no marks
            return make_error(Errc::conflict, "rows of ", live_.name,
                              " were deleted later, and the archive does not list that; "
                              "nothing was changed: name a time with --to, or add --only to undo the statement above");
        if (count > 0 && undo_.removal)
            undo_.risks.push_back(concat("this also undoes ", people_count_of(count, "later deletion"),
                                         " of a row. Add --only to undo just the first removal"));
        return others + " AND _deleted IS NOT TRUE";
    }

    Result<Missing> find_rows() {
        const std::string key = select_key(now_.schema, now_.primary_key);
        const auto add_key = [this](const std::vector<Cell>& row) {
            return undo_.past.add_live_key(then_, json_of_cells(row));
        };
        TRY(undo_.server.select(concat(key, " FROM ", sql::quoted_name(live_.name)), add_key));
        TRY(undo_.server.select(key + TRY(changes_that_stay()), add_key));
        return undo_.past.find_missing_rows(then_.id);
    }

    Result<std::optional<std::vector<std::int64_t>>> offsets_in(PartitionNo p, log::OffsetRange range,
                                                                std::int64_t count) {
        const std::string from = concat(" FROM ", sql::quoted_name(live_.name), " WHERE _partition = ", p,
                                        " AND _offset >= ", range.from, " AND _offset < ", range.to);
        std::vector<std::int64_t> numbers;
        const auto add = [&numbers](const std::vector<Cell>& row) {
            numbers.push_back(leading_number<std::int64_t>(row.at(0).text));
            return Status();
        };
        TRY(undo_.server.select("SELECT count(_offset)" + from, add));
        if (!numbers.empty() && numbers.back() == count) return std::optional<std::vector<std::int64_t>>();
        numbers.clear();
        TRY(undo_.server.select("SELECT _offset" + from, add));
        std::ranges::sort(numbers);
        return std::optional(std::move(numbers));
    }

    // What is below the start of a partition has expired. It comes back only if the removal has moved that start or
    // --to names the moment, and if the present RETAIN and MAX would keep it.
    Result<Missing> find_events(const apply::UndoRecord* record) {
        const auto has_key = [this](const std::vector<Cell>& row) {
            return undo_.past.add_live_key(then_, {from_hex(row.at(0).text).value_or("")});
        };
        if (then_.schema.needs_keys())
            TRY(undo_.server.select(concat("SELECT hex(_key) FROM ", sql::quoted_name(live_.name), since()), has_key));
        const apply::PastShard::Expiry expiry = undo_.past.expiry(then_.id, undo_.live.now_ms - now_.retain_ms);
        const bool is_resumed = record != nullptr && record->state == apply::UndoRecord::State::resent &&
                                record->moment == undo_.past.moment();
        const bool has_less_room =
            (now_.retain_bytes >= 0 && (then_.retain_bytes < 0 || now_.retain_bytes <= then_.retain_bytes)) ||
            now_.retain_min_ms >= 0;
        const std::vector<std::int64_t> starts = undo_.past.expiry(then_.id, INT64_MIN).starts;
        std::vector<std::int64_t> from = live_.start_offsets;
        for (std::size_t p = 0; p < ends_.size(); p++) {
            if (undo_.is_of(archive::Mark::Kind::trim) ||
                (undo_.has_chosen_moment ? !has_less_room : undo_.is_of_oldest_events()))
                from.at(p) = std::min(from.at(p), expiry.starts[p]);
            has_expired_ = has_expired_ || from.at(p) > starts[p];
            if (is_resumed && p < record->progress.size()) from[p] = std::max(from[p], record->progress[p]);
        }
        const auto find = [this](PartitionNo p, log::OffsetRange range, std::int64_t count) {
            return offsets_in(p, range, count);
        };
        const Missing missing = TRY(undo_.past.find_missing_events(then_.id, from, find));
        // Events that have expired during the search look as if they were deleted.
        const LiveShard::Object later = TRY(look_again());
        std::int64_t expired = 0;
        for (std::size_t p = 0; p < ends_.size(); p++)
            expired += TRY(undo_.past.forget_missing(static_cast<PartitionNo>(p),
                                                     {live_.start_offsets[p], later.start_offsets.at(p)}));
        return Missing{missing.count - expired, missing.skipped};
    }

    // After FORGET IDS the stream has accepted the deleted events' ids again, and each id must stay there only once.
    Status skip_events_sent_again() {
        if (then_.is_table() || then_.schema.dedup_key.empty()) return {};
        if (!has_same_dedup_key(then_.schema, now_.schema)) {
            undo_.risks.push_back(
                concat("the DEDUP KEY of ", live_.name,
                       " has changed, so events that were sent again after FORGET IDS will be stored twice"));
            return {};
        }
        id_checked_ends_ = ends_;
        TRY(read_live_ids());
        sent_again_ = TRY(undo_.past.forget_missing_with_live_ids(then_.id));
        return {};
    }

    // Reads the ids of the events that the stream has stored since the last call.
    Status read_live_ids() {
        const LiveShard::Object now = TRY(look_again());
        std::string select = "SELECT ";
        for (const int column : now_.schema.dedup_key)
            append_all(select, sql::quoted_name(now_.schema.columns[static_cast<std::size_t>(column)].name), ", ");
        append_all(select, record::shares_keys(then_.schema) ? "hex(_value)" : "''", " FROM ",
                   sql::quoted_name(live_.name));
        const auto add_id = [this](const std::vector<Cell>& row) {
            std::vector<std::string> parts = json_of_cells(row);
            parts.pop_back();
            return undo_.past.add_live_id(then_, parts, from_hex(row.back().text).value_or(""));
        };
        id_checked_ends_.resize(now.end_offsets.size());
        for (std::size_t p = 0; p < now.end_offsets.size(); p++) {
            const std::int64_t from = std::exchange(id_checked_ends_[p], now.end_offsets[p]);
            if (from >= now.end_offsets[p]) continue;
            TRY(undo_.server.select(concat(select, " WHERE _partition = ", p, " AND _offset >= ", from,
                                           " AND _offset < ", now.end_offsets[p]),
                                    add_id));
        }
        return {};
    }

    Status send(const apply::UndoResend& resend) {
        return undo_.server.send(undo_.live.shard, {live_.name, undo_.past.moment(), 0, 0, resend});
    }

    // The server refuses a batch if one of its ids has come since read_live_ids(). Each further round has fewer events.
    Status send_without_live_ids(apply::UndoResend& resend) {
        for (Status sent;;) {
            TRY(read_live_ids());
            const std::int64_t dropped = TRY(undo_.past.drop_live_ids(resend, then_.id));
            sent_again_ += dropped;
            undo_.lines.front().count -= dropped;
            if (resend.batch.empty()) return {};
            if (!sent && dropped == 0) return sent;
            resend.id_checked_ends = id_checked_ends_;
            sent = send(resend);
            if (sent) return undo_.past.note_sent_ids(resend, then_.id);
            if (!undo_.server.was_refused()) return sent;
        }
    }

    // Once events are back, apply::check_resend() refuses every earlier moment.
    void warn_of_previous_delete(const apply::UndoRecord* record) {
        const auto& previous = undo_.previous_delete;
        if (!previous || previous->index < live_.id.index ||
            (record != nullptr && previous->index < record->resent_at) ||
            undo_.past.moment_ms() - previous->time_ms > same_mistake_ms)
            return;
        undo_.risks.push_back(concat(
            "what was deleted at ", record::format_rfc3339(previous->time_ms),
            " stays deleted, and after this undo only --as can restore it. To undo that DELETE as well, add --to ",
            undo_.live.shard.value, ':', previous->index.value, ". It was: ", previous->statement));
    }

    void describe(const Missing& missing) {
        UndoLine line{live_.name, live_.type, missing.count};
        std::vector<std::string>& notes = line.notes;
        if (missing.count == 0 && sent_again_ == 0) notes.emplace_back("nothing of that moment is missing");
        if (missing.count > 0 && !then_.is_table()) notes.emplace_back("they have new offsets, and arrive now");
        if (then_.is_table())
            notes.emplace_back("a key that was written since keeps what it has: --as restores the table as it was");
        if (missing.skipped > 0)
            notes.push_back(concat(people_count_of(missing.skipped, "key"), " skipped, which had been written since"));
        if (missing.altered > 0)
            notes.push_back(
                concat("for ", people_count_of(missing.altered, "row"), " no event gives exactly the old values"));
        if (has_expired_)
            notes.emplace_back("events that RETAIN or MAX has removed since stay away: --as restores them");
        const auto has_earlier_defaults = [](const record::Column& one) { return !one.earlier_defaults.empty(); };
        if (missing.count > 0 && std::ranges::any_of(now_.schema.columns, has_earlier_defaults))
            notes.emplace_back("they are read with the present DEFAULTs");
        const auto has_earlier_paths = [](const record::Column& one) { return !one.earlier_paths.empty(); };
        if (missing.count > 0 && std::ranges::any_of(now_.schema.columns, has_earlier_paths))
            notes.emplace_back("they are read by the present names of the renamed columns");
        if (const sql::Loss loss = sql::loss_between(then_, now_); !loss.columns.empty())
            notes.push_back("these columns stay dropped: " + join_with(loss.columns, ", "));
        if (undo_.past.has_dead_letters(then_.id)) notes.emplace_back("deleted dead letters stay away");
        undo_.is_partial = missing.altered > 0;
        undo_.lines.push_back(std::move(line));
    }

    Undoing& undo_;
    const record::Stream& then_;
    const LiveShard::Object live_;
    const sql::CreateStream now_;
    const std::vector<std::int64_t> ends_;  // of the copy
    bool has_expired_ = false;
    std::int64_t sent_again_ = 0;                // missing events whose ids the stream has again
    std::vector<std::int64_t> id_checked_ends_;  // up to which read_live_ids() has read; empty: ids are not compared
};

}  // namespace

Status undo_delete(Undoing& undo, const record::Stream& object, const LiveShard::Object& live) {
    if (object.view || object.is_derived)
        return make_error(Errc::conflict, live.name,
                          " is computed by a flow, so nothing can be stored in it: undo the DELETE in the stream that "
                          "it reads, or use --as to restore it beside itself");
    return DeleteUndo(undo, object, live, TRY(live_definition(live))).run();
}

// Each write has either added a row or replaced one. A single query counts the writes and the rows, so that the two
// counts agree while senders keep writing.
Result<std::int64_t> count_replacements(Undoing& undo, const record::Stream& table, std::int64_t erased) {
    const LiveShard::Object* const live = undo.live.find(table.id);
    if (live == nullptr || !table.is_table() || table.is_derived || !undo.options.as.empty()) return 0;
    const std::int64_t end = undo.past.end_offsets(table.id).at(0);
    const std::int64_t expired = std::max<std::int64_t>(live->start_offsets.at(0) - end, 0);
    const std::int64_t writes_less_rows = TRY(
        undo.server.select_number(concat("SELECT (SELECT count(*)", from_changes(live->name), " WHERE _offset >= ", end,
                                         ") - (SELECT count(*) FROM ", sql::quoted_name(live->name), ')')));
    return expired + writes_less_rows + TRY(undo.past.count_rows(table.id)) - erased;
}

Result<bool> has_removed_nothing(Undoing& undo, const record::Stream& table) {
    const LiveShard::Object* const live = undo.live.find(table.id);
    if (live != nullptr && undo.is_of(archive::Mark::Kind::trim))
        return undo.past.expiry(table.id, INT64_MIN).starts == live->start_offsets;
    // The copy cannot tell if the same entry has earlier changes, or if the request itself has written rows.
    if (!undo.is_of(archive::Mark::Kind::rows) || live == nullptr ||
        undo.removal->changes_from != undo.past.end_offsets(table.id).at(0))
        return false;
    const sql::CreateStream now = TRY(live_definition(*live));
    const std::string keys =
        concat(select_key(now.schema, now.primary_key), from_changes(live->name), " WHERE ", written_by(*undo.removal));
    if (TRY(undo.server.select_number(concat("SELECT count(*) FROM (", keys, " AND _deleted INTERSECT ", keys,
                                             " AND _deleted IS NOT TRUE)"))) > 0)
        return false;
    bool has_keys = false, has_row = false;  // the changes may have expired
    TRY(undo.server.select(keys + " AND _deleted", [&](const std::vector<Cell>& row) -> Status {
        has_keys = true;
        has_row = has_row || TRY(undo.past.has_row(table, json_of_cells(row)));
        return {};
    }));
    return has_keys && !has_row;
}

}  // namespace weir::cli

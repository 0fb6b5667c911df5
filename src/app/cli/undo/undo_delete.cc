// Stores the events or rows again that a stream or a table has lost since an earlier moment.
#include "apply/tables.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "cli/undo/undo.h"
#include "record/identity.h"
#include "record/time.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

using apply::NameType;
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
    return a.lenient == b.lenient && std::ranges::equal(a.dedup_key, b.dedup_key, [&](int in_a, int in_b) {
               const record::Column& one = a.columns[static_cast<std::size_t>(in_a)];
               const record::Column& other = b.columns[static_cast<std::size_t>(in_b)];
               return one.type == other.type && one.source == other.source && one.path == other.path &&
                      one.header == other.header;
           });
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
        const apply::UndoRecord* const record = undo_.live.undo_of(live_.id);
        if (record != nullptr && !goes_by_keys)
            TRY(apply::check_resend(*record, live_.name, undo_.past.moment(), undo_.live.shard));
        Missing missing = TRY(then_.is_table() ? find_rows() : find_events(goes_by_keys ? nullptr : record));
        if (missing.count > 0 && undo_.has_forgotten_ids) TRY(skip_events_sent_again());
        missing.count -= sent_again_;
        if (!goes_by_keys) warn_of_previous_delete(record);
        describe(missing);
        if (missing.count == 0) undo_.risks.clear();
        if (missing.count > 0 && !then_.is_table()) describe_flows();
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

    Result<Missing> find_rows() {
        std::string key;
        for (const int column : now_.primary_key)
            append_all(key, key.empty() ? "SELECT " : ", ",
                       sql::quoted_name(now_.schema.columns[static_cast<std::size_t>(column)].name));
        const auto add_key = [this](const std::vector<Cell>& row) {
            return undo_.past.add_live_key(then_, json_of_cells(row));
        };
        TRY(undo_.server.select(concat(key, " FROM ", sql::quoted_name(live_.name)), add_key));
        TRY(undo_.server.select(
            concat(key, " FROM ", sql::quoted_name(concat(live_.name, apply::changes_suffix)), since()), add_key));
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

    // What is below the start of a partition has expired, unless --to names a moment before a shorter RETAIN or MAX,
    // and the present ones would keep it.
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
            now_.retain_bytes >= 0 && (then_.retain_bytes < 0 || now_.retain_bytes <= then_.retain_bytes);
        const std::vector<std::int64_t> starts = undo_.past.expiry(then_.id, INT64_MIN).starts;
        std::vector<std::int64_t> from = live_.start_offsets;
        for (std::size_t p = 0; p < ends_.size(); p++) {
            if (undo_.has_chosen_moment && !has_less_room) from.at(p) = std::min(from.at(p), expiry.starts[p]);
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
        if (undo_.past.has_dead_letters(then_.id)) notes.emplace_back("deleted dead letters stay away");
        undo_.is_partial = missing.altered > 0;
        undo_.lines.push_back(std::move(line));
    }

    // Follows the events through derived streams. Views over tables and views only follow those.
    void describe_flows() {
        std::vector<std::string> twice;
        std::vector<std::pair<ObjectId, bool>> streams{{live_.id, false}};  // and whether it has the events twice
        for (std::size_t i = 0; i < streams.size(); i++) {
            for (const LiveShard::Object& flow : undo_.live.objects) {
                const bool is_listed = std::ranges::count(undo_.lines, flow.name, &UndoLine::name) > 0;
                if (is_listed || std::ranges::count(flow.sources, streams[i].first) == 0) continue;
                const bool is_twice = flow.type != NameType::table && still_counts(flow, streams[i].second);
                undo_.lines.push_back({flow.name, flow.type, -1, {note_of(flow, is_twice)}});
                if (is_twice) twice.push_back(flow.name);
                if (flow.type == NameType::stream) streams.emplace_back(flow.id, is_twice);
            }
        }
        if (!twice.empty())
            undo_.risks.push_back(concat("these flows will count the events a second time: ", join_with(twice, ", ")));
    }

    static bool is_refreshed(const LiveShard::Object& flow) {
        if (flow.type != NameType::view) return false;
        const auto view = sql::stored_view(flow.statement);
        return view && view.value().is_refreshed();
    }

    bool still_counts(const LiveShard::Object& flow, bool has_source_twice) const {
        if (undo_.reached && undo_.reached->contains(flow.id)) return false;
        if (is_refreshed(flow) || undo_.past.loses_deleted_events(flow.id)) return has_source_twice;
        // A view that was built after the DELETE has never seen them.
        const auto later =
            std::ranges::upper_bound(undo_.live.deletions, undo_.past.moment(), {}, &LiveShard::Deletion::index);
        const bool is_new = undo_.reached && later != undo_.live.deletions.end() && flow.id.index > later->index &&
                            undo_.live.undo_of(flow.id) == nullptr && !flow.keeps_old_rows;
        return has_source_twice || !is_new;
    }

    std::string note_of(const LiveShard::Object& flow, bool is_twice) const {
        if (flow.type == NameType::table) return "it applies these events again";
        if (is_refreshed(flow)) return "its next refresh reads these events";
        if (!is_twice) return "it takes these events as new ones, so closed windows do not get them";
        const char* const unless = undo_.reached ? "" : ", unless a DELETE with CASCADE had reached it";
        if (flow.type == NameType::stream) return concat("it gets these events a second time", unless);
        return concat("it counts these events a second time", unless, ". To correct that, use ALTER MATERIALIZED VIEW ",
                      sql::quoted_if_needed(flow.name), " REBUILD");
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
    sql::Statement parsed = TRY(sql::parse(live.statement));
    auto* const now = std::get_if<sql::CreateStream>(&parsed);
    if (now == nullptr) return make_error(Errc::corrupt, "the definition of ", live.name, " is not that of a stream");
    return DeleteUndo(undo, object, live, std::move(*now)).run();
}

}  // namespace weir::cli

// A DROP under a running sender: its next event has created the stream again, without the definition.
//
// That stream takes events until the old one is ready. Then it is set aside, and senders wait while its events are
// copied, so that none overtakes them. The copy goes through the intake, so MASK, CHECKs and the DEDUP KEY apply.
#include "base/text.h"
#include "binder/tokens.h"
#include "cli/undo/undo.h"
#include "sql/statement.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

using catalog::LiveShard;

constexpr int append_tries = 4;  // an INSERT that a change of leader has stopped looks like a refusal

// A stream has no order across partitions among the events of one millisecond.
Result<std::int64_t> count_unordered_keys(Undoing& undo, const record::Stream& table, const std::string& newer) {
    std::string groups = "_append_time";
    for (const int c : table.primary_key) {
        const record::Column& column = table.schema.columns[static_cast<std::size_t>(c)];
        if (column.source == record::ColumnSource::key) groups += ", _key";
        if (column.source == record::ColumnSource::value)
            append_all(groups, ", iif(json_valid(_value), _value, NULL) ->> ", sql::quote_string(column.path_text));
    }
    return undo.server.select_number(concat("SELECT count(*) FROM (SELECT 1 FROM ", sql::quoted_name(newer),
                                            " GROUP BY ", groups, " HAVING min(_partition) < max(_partition))"));
}

// Returns why the stream that was set aside has to stay. Empty: it is dropped.
Result<std::string> move_newer_events(UndoServer& server, const std::string& from, const std::string& to) {
    const std::string source = sql::quoted_name(from), count = "SELECT count(*) FROM " + source;
    const std::int64_t before = TRY(server.select_number(count));
    for (int tries = 1;; tries++) {  // the server stores each batch of this INSERT only once
        const auto copied =
            server.select_number(concat("INSERT INTO ", sql::quoted_name(to), " SELECT * FROM ", source));
        if (copied) break;
        if (!server.was_refused()) return copied.error();
        if (tries == append_tries) return copied.error().detail;
        TRY(server.pause(250));
    }
    if (TRY(server.select_number(count)) > before) return std::string("it got more events during the copy");
    if (TRY(server.select_number("SELECT count(*) FROM " + sql::quoted_name(concat(from, sql::dead_letters_suffix)))) >
        0)
        return std::string("all its events are appended, but it also has dead letters");
    const auto dropped = server.select_number("DROP STREAM IF EXISTS " + source);
    if (!dropped && !server.was_refused()) return dropped.error();
    return dropped ? std::string() : dropped.error().detail;
}

// Whether it looks as if a sender has created it, and nothing depends on it.
bool is_made_by_sender(const LiveShard& shard, const LiveShard::Object& now) {
    const apply::UndoRecord* const record = shard.undo_of(now.id);
    const auto reads_it = [&now](const LiveShard::Object& flow) {
        return std::ranges::count(flow.sources, now.id) > 0;
    };
    if ((record != nullptr && !record->is_unfinished()) || std::ranges::any_of(shard.objects, reads_it)) return false;
    const Result<sql::Statement> parsed = sql::parse(now.statement);
    const auto* const create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    return create != nullptr && !create->query && !create->is_protected &&
           (create->schema.lenient || create->schema.keeps_all());
}

}  // namespace

Result<std::optional<NewerEvents>> find_newer_events(Undoing& undo, const record::Stream& object) {
    const std::string aside = object.name + replica::set_aside_suffix;
    if (!undo.options.as.empty() || object.view || object.is_derived || !sql::check_name(aside))
        return std::optional<NewerEvents>();
    NewerEvents newer;
    std::optional<LiveShard::Object> named;
    for (const LiveShard& shard : TRY(undo.server.look_at_all(undo.live.shard))) {
        newer.shards.push_back(shard.shard);
        if (const LiveShard::Object* moved = shard.find(aside)) newer.stream = *moved;
        const LiveShard::Object* const now = shard.find(object.name);
        if (now != nullptr && now->name == object.name && is_made_by_sender(shard, *now) &&
            (shard.shard != undo.live.shard || now->id.index > undo.past.moment()))
            named = *now;
    }
    const bool has_begun = std::ranges::count(undo.live.undos, aside, &LiveShard::Undo::name) > 0;
    if (named && newer.stream)
        return make_error(Errc::conflict, "an earlier undo has left the stream ", sql::quoted_name(aside),
                          "; nothing was changed: drop or rename that, or choose a new name with --as");
    if (named) newer.stream = named;
    return named || has_begun ? std::optional(std::move(newer)) : std::nullopt;
}

Status describe_newer_events(Undoing& undo, const record::Stream& object, const NewerEvents& newer, UndoLine& line) {
    if (!newer.stream) return {};
    const std::string& name = newer.stream->name;
    undo.console.say("A sender has created ", printable(object.name),
                     " again. The undo replaces that stream, and keeps its events. "
                     "To leave it as it is, use --as.");
    const std::int64_t count = TRY(undo.server.select_number("SELECT count(*) FROM " + sql::quoted_name(name)));
    line.notes.push_back(concat("it also gets what came after the DROP",
                                object.schema.masks.empty() ? "" : ", through its MASK", ": ",
                                people_count_of(count, "event"), " so far"));
    if (object.is_table() && TRY(count_unordered_keys(undo, object, name)) > 0)
        undo.risks.emplace_back("some keys got several changes at once after the DROP, and the order of those is lost");
    return undo.server.select(
        "SELECT DISTINCT group_name FROM sys.group_offsets WHERE committed > 0 AND stream = " + sql::quote_string(name),
        [&undo](const std::vector<Cell>& row) {
            undo.risks.push_back(concat("the consumer group ", row.at(0).text,
                                        " will read the events that came after the DROP a second time"));
            return Status();
        });
}

// The stream's own shard is the last, because a sender could create a free name in any other.
Status set_newer_events_aside(Undoing& undo, const NewerEvents& newer, const std::string& name) {
    if (!newer.stream) return {};
    const apply::UndoStep step{name, undo.past.moment(), 0, 0, apply::UndoSetAside{newer.stream->id}};
    for (const ShardId shard : newer.shards)
        if (shard != newer.stream->id.shard) TRY(undo.server.send(shard, step));
    return undo.server.send(newer.stream->id.shard, step);
}

Status append_newer_events(Undoing& undo, const NewerEvents& newer, UndoLine& line) {
    const std::string aside = line.name + replica::set_aside_suffix;
    undo.console.say("appending the newer events of ", printable(line.name));
    const std::string obstacle = newer.stream ? TRY(move_newer_events(undo.server, aside, line.name)) : "";
    if (!obstacle.empty()) {
        undo.is_partial = true;
        line.notes.push_back(concat("the stream ", sql::quoted_name(aside),
                                    " still has them as they were sent, so check it and drop it: ", obstacle));
    }
    // The object's shard comes last, because a repeated command finds the unfinished undo there.
    for (auto shard = newer.shards.rbegin(); shard != newer.shards.rend(); ++shard)
        TRY(undo.server.send(*shard, {aside, {}, 0, 0, apply::UndoCancel()}));
    return {};
}

}  // namespace weir::cli

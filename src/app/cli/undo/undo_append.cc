// A DROP under a running sender: its next event has created the stream again, without the definition.
//
// That stream takes events until the old one is ready. Then it is set aside, and senders wait while its events are
// copied, so that none overtakes them. The copy goes through the intake, so MASK, CHECKs and the DEDUP KEY apply.
#include "base/text.h"
#include "cli/undo/undo.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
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

}  // namespace

bool is_made_by_sender(const Undoing& undo, const record::Stream& object, const LiveShard::Object& now) {
    const std::string aside = now.name + replica::set_aside_suffix;
    const apply::UndoRecord* const record = undo.live.undo_of(now.id);
    const auto reads_it = [&now](const LiveShard::Object& flow) {
        return std::ranges::count(flow.sources, now.id) > 0;
    };
    if (!undo.options.as.empty() || object.view || object.is_derived || now.name != object.name ||
        now.id.index <= undo.past.moment() || (record != nullptr && !record->is_unfinished()) ||
        !sql::check_name(aside) || undo.live.find(aside) != nullptr || std::ranges::any_of(undo.live.objects, reads_it))
        return false;
    const Result<sql::Statement> parsed = sql::parse(now.statement);
    const auto* const create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    return create != nullptr && !create->query && !create->is_protected &&
           (create->schema.lenient || create->schema.keeps_all());
}

Status describe_newer_events(Undoing& undo, const record::Stream& object, const LiveShard::Object& newer,
                             UndoLine& line) {
    undo.console.say("A sender has created ", printable(object.name),
                     " again. The undo replaces that stream, and keeps its events. "
                     "To leave it as it is, use --as.");
    const std::int64_t count = TRY(undo.server.select_number("SELECT count(*) FROM " + sql::quoted_name(newer.name)));
    line.notes.push_back(concat("it also gets what came after the DROP",
                                object.schema.masks.empty() ? "" : ", through its MASK", ": ",
                                people_count_of(count, "event"), " so far"));
    if (object.is_table() && TRY(count_unordered_keys(undo, object, newer.name)) > 0)
        undo.risks.emplace_back("some keys got several changes at once after the DROP, and the order of those is lost");
    return undo.server.select(
        "SELECT DISTINCT group_name FROM sys.group_offsets WHERE committed > 0 AND stream = " +
            sql::quote_string(newer.name),
        [&undo](const std::vector<Cell>& row) {
            undo.risks.push_back(concat("the consumer group ", row.at(0).text,
                                        " will read the events that came after the DROP a second time"));
            return Status();
        });
}

Status append_newer_events(Undoing& undo, UndoLine& line) {
    const std::string aside = line.name + replica::set_aside_suffix;
    undo.console.say("appending the newer events of ", printable(line.name));
    undo.live = TRY(undo.server.look(undo.live.shard));
    const std::string obstacle =
        undo.live.find(aside) == nullptr ? "" : TRY(move_newer_events(undo.server, aside, line.name));
    if (!obstacle.empty()) {
        undo.is_partial = true;
        line.notes.push_back(concat("the stream ", sql::quoted_name(aside),
                                    " still has them as they were sent, so check it and drop it: ", obstacle));
    }
    return undo.server.send(undo.live.shard, {aside, {}, 0, 0, apply::UndoCancel()});
}

}  // namespace weir::cli

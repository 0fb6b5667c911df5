// CREATE, DROP, PAUSE, RESUME and ALTER of sinks and sources.
#include "base/ascii.h"
#include "record/path.h"
#include "record/text_encoding.h"
#include "record/time.h"
#include "sql/parse/parsers.h"

namespace weir::sql {
namespace {

constexpr std::size_t target_bytes_max = 512, targets_max = 1000;

Result<std::string> parse_target(Cursor& cursor) {
    std::string target = TRY(cursor.string("a table, key, path or topic in single quotes"));
    if (target.size() > target_bytes_max) return cursor.error(cursor.previous(), "a target has at most 512 bytes");
    return target;
}

// Behind the opening parenthesis.
Result<std::vector<std::string>> parse_targets(Cursor& cursor) {
    std::vector<std::string> targets;
    do {
        if (targets.size() == targets_max) return cursor.error("a source names at most 1,000 tables; use 'schema.*'");
        targets.push_back(TRY(parse_target(cursor)));
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the target"));
    return targets;
}

// connection('target'); a webhook needs no target.
Status parse_endpoint(Cursor& cursor, ChangeConnector& change) {
    change.connection = TRY(cursor.name("the name of a connection"));
    if (!cursor.accept_op("(") || cursor.accept_op(")")) return {};
    if (change.is_source) {
        change.tables = TRY(parse_targets(cursor));
        return {};
    }
    change.target = TRY(parse_target(cursor));
    return cursor.expect_op(")", "the target");
}

// Behind a source's ON.
Status parse_on_error(Cursor& cursor, ChangeConnector& change) {
    TRY(cursor.expect({"ERROR"}));
    change.stops_on_error = cursor.accept({"STOP"});
    change.continues_on_error = !change.stops_on_error && cursor.accept({"CONTINUE"});
    return change.stops_on_error || change.continues_on_error ? Status() : cursor.unexpected({"STOP", "CONTINUE"});
}

// Behind ON REPLACE.
Status parse_on_replace(Cursor& cursor, ChangeConnector& change) {
    change.copies_replaced = cursor.accept({"COPY"});
    return *change.copies_replaced || cursor.accept({"STOP"}) ? Status() : cursor.unexpected({"COPY", "STOP"});
}

// Behind ON MIGRATION.
Status parse_on_migration(Cursor& cursor, ChangeConnector& change) {
    change.copies_migrated = cursor.accept({"COPY"});
    return *change.copies_migrated || cursor.accept({"CONTINUE"}) ? Status() : cursor.unexpected({"COPY", "CONTINUE"});
}

// Reads the duration or FOREVER that follows REMEMBER.
Status parse_remember(Cursor& cursor, ChangeConnector& change) {
    if (cursor.accept({"FOREVER"})) {
        change.ttl_ms = change.verb == ChangeConnector::Verb::alter ? -1 : 0;
        return {};
    }
    change.ttl_ms = TRY(cursor.duration("REMEMBER"));
    return change.ttl_ms > 0 ? Status() : cursor.error(cursor.previous(), "REMEMBER must be longer than 0");
}

Status parse_encoding(Cursor& cursor, ChangeConnector& change) {
    change.encoding = lower_ascii(TRY(cursor.filled_string("an encoding in single quotes, such as 'windows-1252'")));
    if (record::parse_text_encoding(change.encoding)) return {};
    return cursor.error(cursor.previous(), concat("ENCODING takes ", record::text_encodings_read));
}

Status parse_each_path(Cursor& cursor, ChangeConnector& change) {
    change.each = TRY(cursor.filled_string("the path of an array in single quotes, such as '$.Records'"));
    const auto steps = record::parse_path(change.each);
    const auto is_element = [](const record::PathStep& step) { return step.index >= 0; };
    if (steps && !steps.value().empty() && std::ranges::none_of(steps.value(), is_element)) return {};
    return cursor.error(cursor.previous(), "EACH takes the path of an array by its names, such as '$.Records'");
}

// Returns false if the cursor is at no clause that only a source has.
Result<bool> parse_source_clause(Cursor& cursor, ChangeConnector& change) {
    if (TRY(cursor.accept_once({"INTO"}))) {
        change.relation = TRY(cursor.name("a stream after INTO"));
    } else if (TRY(cursor.accept_once({"EXCEPT"}))) {
        TRY(cursor.expect_op("(", "EXCEPT"));
        change.excepted = TRY(parse_targets(cursor));
    } else if (TRY(cursor.accept_once({"WITH", "GROUPS"}))) {
        change.with_groups = true;
    } else if (TRY(cursor.accept_once({"REMEMBER"}))) {
        TRY(parse_remember(cursor, change));
    } else if (TRY(cursor.accept_once({"ENCODING"}))) {
        TRY(parse_encoding(cursor, change));
    } else if (TRY(cursor.accept_once({"EACH"}))) {
        TRY(parse_each_path(cursor, change));
    } else if (TRY(cursor.accept_once({"PREFIX"}))) {
        change.prefix = TRY(cursor.name("the beginning of a name after PREFIX"));
    } else if (TRY(cursor.accept_once({"SHARD"}))) {
        if (cursor.accept({"OF"}))
            change.shard_of = TRY(cursor.name("a stream after SHARD OF"));
        else
            change.shard = static_cast<std::int32_t>(TRY(cursor.integer("SHARD", 0, UINT16_MAX)));
    } else if (TRY(cursor.accept_once({"PUBLICATION"}))) {
        change.publication = TRY(cursor.filled_string("the name of a publication in single quotes"));
    } else if (TRY(cursor.accept_once({"ON", "REPLACE"}))) {
        TRY(parse_on_replace(cursor, change));
    } else if (TRY(cursor.accept_once({"ON", "MIGRATION"}))) {
        TRY(parse_on_migration(cursor, change));
    } else if (TRY(cursor.accept_once({"ON"}))) {
        TRY(parse_on_error(cursor, change));
    } else {
        return false;
    }
    return true;
}

// (column [AS name], ...), behind the opening parenthesis.
Result<CallClauses::Named> parse_request_columns(Cursor& cursor) {
    CallClauses::Named all;
    do {
        const std::string column = TRY(cursor.name("a column"));
        all.emplace_back(column, cursor.accept({"AS"}) ? TRY(cursor.name("a name after AS")) : column);
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the columns"));
    return all;
}

Result<std::int64_t> parse_call_duration(Cursor& cursor, const char* clause, std::int64_t ms_max) {
    const std::int64_t ms = TRY(cursor.duration(clause));
    if (ms > 0 && ms <= ms_max) return ms;
    return cursor.error(cursor.previous(),
                        concat(clause, " must be longer than 0, and at most ", record::format_duration(ms_max)));
}

// Returns false if the cursor is at none of `call_limits`.
Result<bool> parse_call_limit(Cursor& cursor, CallClauses& call) {
    constexpr std::int64_t minute_ms = 60'000, day_ms = 86'400'000;
    if (TRY(cursor.accept_once({"CONCURRENCY"}))) {
        call.concurrency = TRY(cursor.integer("CONCURRENCY", 1, 256));
    } else if (TRY(cursor.accept_once({"ATTEMPTS"}))) {
        call.attempts = TRY(cursor.integer("ATTEMPTS", 0, 1000));
    } else if (TRY(cursor.accept_once({"RATE"}))) {
        call.rate = TRY(cursor.integer("RATE", 0, 1'000'000'000));
        call.rate_per_ms = cursor.accept({"PER"}) ? TRY(parse_call_duration(cursor, "PER", day_ms)) : 1000;
    } else if (TRY(cursor.accept_once({"TIMEOUT"}))) {
        call.timeout_ms = TRY(parse_call_duration(cursor, "TIMEOUT", 15 * minute_ms));
    } else if (TRY(cursor.accept_once({"CACHE"}))) {
        call.cache_ms = TRY(cursor.duration("CACHE"));
    } else {
        return false;
    }
    return true;
}

// Returns false if the cursor is at no clause of a sink that makes calls. Those that shape the request follow RETURNING
// INTO.
Result<bool> parse_call_clause(Cursor& cursor, CallClauses& call) {
    if (TRY(cursor.accept_once({"RETURNING"}))) {
        TRY(cursor.expect({"INTO"}));
        call.stream = TRY(cursor.name("a stream after RETURNING INTO"));
        if (!cursor.has_had("CONCURRENCY")) call.concurrency = CallClauses::returning_concurrency;
        if (!cursor.has_had("ATTEMPTS")) call.attempts = CallClauses::returning_attempts;
        return true;
    }
    if (call.stream.empty()) return parse_call_limit(cursor, call);
    if (TRY(cursor.accept_once({"METHOD"}))) {
        call.uses_get = cursor.accept({"GET"});
        if (!call.uses_get && !cursor.accept({"POST"})) return cursor.unexpected({"GET", "POST"});
    } else if (TRY(cursor.accept_once({"PATH"}))) {
        for (const NameAt& column : TRY(cursor.names("PATH", "a column of the path", "the columns of the path")))
            call.path.push_back(column.name);
    } else if (TRY(cursor.accept_once({"QUERY"}))) {
        TRY(cursor.expect_op("(", "QUERY"));
        call.query = TRY(parse_request_columns(cursor));
    } else if (TRY(cursor.accept_once({"BODY"}))) {
        if (cursor.accept_op("("))
            call.members = TRY(parse_request_columns(cursor));
        else
            call.body = TRY(cursor.name("a column, or columns in parentheses, after BODY"));
    } else {
        return parse_call_limit(cursor, call);
    }
    if (call.uses_get && cursor.has_had("BODY"))
        return cursor.error(cursor.previous(), "a GET has no BODY: send the columns with QUERY or PATH");
    return true;
}

// With INTO, a source has one target.
Status settle_source_targets(const Cursor& cursor, ChangeConnector& change) {
    if (!cursor.has_had("INTO")) return change.tables.empty() ? cursor.unexpected({"INTO"}) : Status();
    if (change.tables.size() > 1 || change.overwrites || cursor.has_had("EXCEPT") || cursor.has_had("PREFIX") ||
        cursor.has_had("SHARD"))
        return cursor.error("with INTO, a source reads one target, and has no EXCEPT, PREFIX, SHARD or OVERWRITE");
    if (!change.tables.empty()) change.target = change.tables[0];
    change.tables.clear();
    return {};
}

// Behind FROM.
Status parse_start(Cursor& cursor, ChangeConnector& change) {
    const Token& start = cursor.peek();
    if (cursor.accept({"NOW"})) {
        change.from = ChangeConnector::From::now;
    } else if (cursor.accept({"BEGINNING"})) {
        change.from = ChangeConnector::From::beginning;
    } else {
        const auto time_ms = start.kind == TokenKind::string ? record::parse_time(token_value(start)) : std::nullopt;
        if (!time_ms) return cursor.error_near("expected NOW, BEGINNING or a time such as '2026-01-31'");
        change.from = ChangeConnector::From::time;
        change.from_ms = *time_ms;
        cursor.next();
    }
    return {};
}

// Returns false if the cursor is at none of the clauses that ALTER SINK ... SET can change in a sink without calls.
Result<bool> parse_sink_setting(Cursor& cursor, ChangeConnector& change) {
    const Token& clause = cursor.peek();
    if (change.every_ms == 0 && cursor.accept({"EVERY"})) {
        change.every_ms = TRY(cursor.duration("EVERY"));
        if (change.every_ms == 0) return cursor.error(clause, "EVERY must be longer than 0");
    } else if (change.max_length == 0 && cursor.accept({"MAXLEN"})) {
        change.max_length = TRY(cursor.integer("MAXLEN", 1, INT64_MAX));
    } else if (change.ttl_ms == 0 && cursor.accept({"TTL"})) {
        change.ttl_ms = TRY(cursor.duration("TTL"));
        if (change.ttl_ms == 0) return cursor.error(clause, "TTL must be longer than 0");
    } else if (TRY(cursor.accept_once({"MAX", "HELD"}))) {
        change.held_bytes_max = cursor.accept({"NONE"}) ? -1 : TRY(parse_size(cursor));
    } else {
        return false;
    }
    return true;
}

// Behind PARTITION BY. A column named day or hour needs quotes.
Result<std::vector<record::FolderLevel>> parse_folder_levels(Cursor& cursor) {
    std::vector<record::FolderLevel> levels;
    TRY(cursor.expect_op("(", "PARTITION BY"));
    do {
        if (cursor.accept({"DAY"}))
            levels.push_back({record::FolderKind::day});
        else if (cursor.accept({"HOUR"}))
            levels.push_back({record::FolderKind::hour});
        else
            levels.push_back({record::FolderKind::column, TRY(cursor.name("DAY, HOUR or a column"))});
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the items of PARTITION BY"));
    return levels;
}

Status parse_connector_definition(Cursor& cursor, ChangeConnector& change) {
    std::tie(change.name, change.is_optional) = TRY(parse_new_name(cursor, change.is_source ? "SOURCE" : "SINK"));
    TRY(cursor.expect({"FROM"}));
    if (change.is_source) {
        TRY(parse_endpoint(cursor, change));
    } else {
        change.relation = TRY(cursor.name("a stream, view or table after FROM"));
        TRY(cursor.expect({"INTO"}));
        TRY(parse_endpoint(cursor, change));
    }
    while (true) {
        if (!change.is_source && TRY(parse_sink_setting(cursor, change))) continue;
        if (TRY(change.is_source ? parse_source_clause(cursor, change) : parse_call_clause(cursor, change.call)))
            continue;
        if (change.format.empty() && cursor.accept({"FORMAT"})) {
            change.format = lower_ascii(TRY(cursor.name("a format after FORMAT")));
        } else if (change.is_source && !change.follows && cursor.accept({"FOLLOW"})) {
            change.follows = true;
        } else if (change.from == ChangeConnector::From::unsaid && cursor.accept({"FROM"})) {
            TRY(parse_start(cursor, change));
        } else if (!change.overwrites && cursor.accept({"OVERWRITE"})) {
            change.overwrites = true;
        } else if (!change.is_source && !change.stops_on_error && cursor.accept({"ON"})) {
            TRY(cursor.expect({"ERROR", "STOP"}));
            change.stops_on_error = true;
        } else if (!change.is_source && change.key.empty() && cursor.accept({"KEY"})) {
            for (const NameAt& column : TRY(cursor.names("KEY", "a column of the key", "the columns of the key")))
                change.key.push_back(column.name);
        } else if (!change.is_source && !change.deletes_on_tombstone && cursor.accept({"DELETE"})) {
            TRY(cursor.expect({"ON", "TOMBSTONE"}));
            change.deletes_on_tombstone = true;
        } else if (!change.is_source && TRY(cursor.accept_once({"IN", "PARTS"}))) {
            change.writes_in_parts = true;
        } else if (!change.is_source && TRY(cursor.accept_once({"LOSSLESS"}))) {
            change.is_lossless = true;
        } else if (!change.is_source && TRY(cursor.accept_once({"PARTITION", "BY"}))) {
            change.folders = TRY(parse_folder_levels(cursor));
        } else {
            return change.is_source ? settle_source_targets(cursor, change) : Status();
        }
    }
}

Status parse_resume_clauses(Cursor& cursor, ChangeConnector& change) {
    while (true) {
        if (change.from == ChangeConnector::From::unsaid && cursor.accept({"FROM"}))
            TRY(parse_start(cursor, change));
        else if (!change.is_source && !change.skips && cursor.accept({"SKIP"}))
            change.skips = true;
        else if (!change.is_source && !change.overwrites && cursor.accept({"OVERWRITE"}))
            change.overwrites = true;
        else if (change.is_source && TRY(cursor.accept_once({"ON"})))
            TRY(parse_on_error(cursor, change));
        else
            return {};
    }
}

// Appends one target, or a list of them in parentheses.
Status parse_more_targets(Cursor& cursor, std::vector<std::string>& targets) {
    if (!cursor.accept_op("(")) {
        targets.push_back(TRY(parse_target(cursor)));
        return {};
    }
    for (std::string& target : TRY(parse_targets(cursor)))
        targets.push_back(std::move(target));
    return {};
}

Status parse_source_action(Cursor& cursor, ChangeConnector& change) {
    if (TRY(cursor.accept_once({"ON", "REPLACE"}))) return parse_on_replace(cursor, change);
    if (TRY(cursor.accept_once({"ON", "MIGRATION"}))) return parse_on_migration(cursor, change);
    if (TRY(cursor.accept_once({"REMEMBER"}))) return parse_remember(cursor, change);
    if (TRY(cursor.accept_once({"ENCODING"}))) return parse_encoding(cursor, change);
    if (cursor.accept({"KEEP", "COLUMN"})) {
        const std::string mirror = TRY(cursor.name("mirror.column after KEEP COLUMN"));
        TRY(cursor.expect_op(".", "the mirror"));
        change.kept_columns.emplace_back(mirror, TRY(cursor.name("a column")));
        return {};
    }
    const bool adds = cursor.accept({"ADD"});
    if (!adds && !cursor.accept({"DROP"}))
        return cursor.unexpected({"ACCEPT ERRORS", "ADD", "DROP", "ENCODING", "KEEP COLUMN", "ON MIGRATION",
                                  "ON REPLACE", "PROMOTE", "REMEMBER", "VERIFY"});
    if (cursor.accept({"TABLE"}) || cursor.accept({"TOPIC"}))
        return parse_more_targets(cursor, adds ? change.tables : change.dropped_tables);
    if (!cursor.accept({"EXCEPT"})) return cursor.unexpected({"TABLE", "EXCEPT"});
    return parse_more_targets(cursor, adds ? change.excepted : change.dropped_exceptions);
}

// Behind ALTER.
Result<ChangeConnector> parse_alter_connector(Cursor& cursor) {
    ChangeConnector change;
    change.is_source = cursor.next().is_word("SOURCE");
    change.name = TRY(cursor.name("a name"));
    change.verb = ChangeConnector::Verb::verify;
    if (cursor.accept({"VERIFY"})) return change;
    if (change.is_source && cursor.accept({"PROMOTE"})) {
        change.verb = ChangeConnector::Verb::promote;
        if (cursor.accept({"ALL"}))
            change.promoted = {"*"};
        else if (cursor.peek().kind == TokenKind::string || cursor.peek().is("("))
            TRY(parse_more_targets(cursor, change.promoted));
        else
            return cursor.error_near("expected ALL, or a topic in single quotes, after PROMOTE");
        change.skips = cursor.accept({"ACCEPT", "LOSS"});
        return change;
    }
    if (change.is_source && cursor.accept({"ACCEPT", "ERRORS"})) {
        change.verb = ChangeConnector::Verb::accept;
        return change;
    }
    if (change.is_source) {
        change.verb = ChangeConnector::Verb::alter;
        do {
            TRY(parse_source_action(cursor, change));
        } while (cursor.accept_op(","));
        change.overwrites = cursor.accept({"OVERWRITE"});
        return change;
    }
    if (cursor.accept({"SET"})) {
        change.verb = ChangeConnector::Verb::alter;
        for (const auto limit : call_limits)
            change.call.*limit = -1;
        bool has_any = false;
        while (TRY(parse_sink_setting(cursor, change)) || TRY(parse_call_limit(cursor, change.call)))
            has_any = true;
        if (has_any) return change;
        return cursor.unexpected(
            {"EVERY", "MAXLEN", "TTL", "CONCURRENCY", "RATE", "ATTEMPTS", "TIMEOUT", "CACHE", "MAX HELD"});
    }
    const bool resends = cursor.accept({"RESEND"});
    if (!resends && !cursor.accept({"DISCARD"})) return cursor.unexpected({"RESEND", "DISCARD", "VERIFY", "SET"});
    change.verb = resends ? ChangeConnector::Verb::resend : ChangeConnector::Verb::discard;
    change.is_of_missing = cursor.accept({"MISSING", "EVENTS"});
    if (!change.is_of_missing && !cursor.accept({"DEAD", "LETTERS"}))
        return cursor.unexpected({"DEAD LETTERS", "MISSING EVENTS"});
    return change;
}

}  // namespace

bool begins_connector(const Cursor& cursor) {
    if (cursor.sees_any({"PAUSE", "RESUME"})) return true;
    return cursor.sees_any({"CREATE", "DROP", "ALTER"}) && cursor.peek(1).is_one_of({"SINK", "SOURCE"});
}

Result<ChangeConnector> parse_connector(Cursor& cursor) {
    using Verb = ChangeConnector::Verb;
    if (cursor.accept({"ALTER"})) return parse_alter_connector(cursor);
    ChangeConnector change;
    change.verb = cursor.sees({"CREATE"})  ? Verb::create
                  : cursor.sees({"DROP"})  ? Verb::drop
                  : cursor.sees({"PAUSE"}) ? Verb::pause
                                           : Verb::resume;
    cursor.next();
    change.is_source = cursor.accept({"SOURCE"});
    if (!change.is_source && !cursor.accept({"SINK"})) return cursor.unexpected({"SINK", "SOURCE"});
    if (change.verb == Verb::create) {
        TRY(parse_connector_definition(cursor, change));
        return change;
    }
    change.is_optional = change.verb == Verb::drop && cursor.accept({"IF", "EXISTS"});
    change.name = TRY(cursor.name("a name"));
    if (change.verb == Verb::resume) TRY(parse_resume_clauses(cursor, change));
    if (change.verb == Verb::drop && !change.is_source) change.skips = cursor.accept({"ACCEPT", "LOSS"});
    return change;
}

}  // namespace weir::sql

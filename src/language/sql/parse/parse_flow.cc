// Derived streams, tables, and the joins that views have too.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/semantics_rules.h"
#include "binder/edits.h"
#include "binder/unnest.h"
#include "sql/join_interval.h"
#include "sql/parse/parsers.h"
#include "sql/parse/view_aggregates.h"
#include "syntax/parser.h"

#include <array>
#include <utility>

namespace weir::sql {
namespace {

// What may follow a source or its ON. They are aliases only in quotes or after AS.
constexpr std::array<std::string_view, 29> after_source_words = {
    "where", "group", "having", "join",     "left",      "inner",  "cross", "natural", "full",  "right",
    "asof",  "on",    "using",  "lateness", "keep",      "emit",   "from",  "offset",  "zone",  "order",
    "limit", "union", "window", "late",     "semantics", "retain", "max",   "primary", "delete"};

bool ends_source(const Token& token) {
    return token.kind == TokenKind::end || token.is(";") || token.is(",") || token.is_one_of(after_source_words);
}

// Empty: none. A word that something unexpected follows is a misspelt clause, and left to be reported as one.
Result<std::string> parse_alias(Cursor& cursor) {
    if (cursor.accept({"AS"})) return cursor.name("a name after AS");
    if (cursor.sees_any({"SEMI", "ANTI"}) && cursor.peek(1).is_one_of({"JOIN", "LEFT"}) &&
        !syntax::qualifies_a_name(cursor.tokens(), cursor.peek().text))
        return std::string();
    // A stored statement can have this alias, but another word follows it there.
    if (cursor.sees({"REBUILD"}) &&
        (cursor.peek(1).kind == TokenKind::end || cursor.peek(1).is(";") || cursor.peek(2).is_word("RETAINED")))
        return std::string();
    const bool is_followed = ends_source(cursor.peek(1)) ||
                             cursor.peek(1).is_one_of({"SEMI", "ANTI", "ALLOW", "EVENT", "WITHIN", "REBUILD"});
    if (!cursor.peek().is_name() || ends_source(cursor.peek()) || !is_followed) return std::string();
    return cursor.name("an alias");
}

Result<std::string> parse_source_name(Cursor& cursor, std::string_view what) {
    if (cursor.peek().is("(")) return cursor.unsupported("a subquery cannot be a source: name a stream");
    std::string name = TRY(cursor.name(what));
    TRY(cursor.check_name_end());
    return name;
}

Status parse_each(Cursor& cursor, Join& join) {
    join.kind = Join::Kind::each;
    join.name = "json_each";
    cursor.next();
    TRY(cursor.expect_op("(", "json_each"));
    const syntax::Expr* array = TRY(cursor.tree("the array or object in json_each"));
    if (cursor.peek().is(",")) return cursor.error("json_each takes one argument here: write json_each(x -> '$.path')");
    TRY(refuse_aggregates(cursor, *array));
    join.on = cursor.placed(array->span);
    return cursor.expect_op(")", "the argument of json_each");
}

// Flink's FOR SYSTEM_TIME AS OF PROCTIME(). False: it does not stand here.
Result<bool> parse_arrival(Cursor& cursor) {
    if (!cursor.accept({"FOR", "SYSTEM_TIME", "AS", "OF"})) return false;
    if (!cursor.accept({"PROCTIME"}))
        return cursor.unsupported(
            "write AS OF PROCTIME() for the table as it is when the event arrives, or ASOF JOIN for the row that was "
            "valid at the event's time");
    TRY(cursor.expect_op("(", "PROCTIME"));
    TRY(cursor.expect_op(")", "PROCTIME("));
    return true;
}

// What becomes of an event without a partner.
Status parse_unmatched(Cursor& cursor, Join& join) {
    if (!cursor.sees_any({"WAIT", "DISCARD"})) return {};
    if (join.kind != Join::Kind::inner || join.only_filters)
        return cursor.unsupported(upper_ascii(cursor.peek().text) +
                                  " needs an inner JOIN, because only that keeps an event without a partner");
    cursor.require(since::unmatched_events_kept);
    join.says_arrival = true;
    join.discards_unmatched = !cursor.accept({"WAIT"});
    if (join.discards_unmatched) return cursor.expect({"DISCARD", "UNMATCHED"});
    const Token& length = cursor.peek();
    join.wait_ms = TRY(parse_fixed_length(cursor, "WAIT"));
    if (join.wait_ms <= 0) return cursor.error(length, "WAIT needs a time above zero, such as 1h");
    if (!cursor.sees({"DISCARD"})) return {};
    return cursor.unsupported(
        "an event stays on the list when its WAIT is over. To forget such events, run ALTER ... DISCARD UNMATCHED "
        "EVENTS");
}

// What WITHIN says about a derived stream's LATENESS.
struct JoinLateness {
    std::optional<std::int64_t> grace_ms, default_ms;
};

// ksqlDB's WITHIN length or WITHIN (before, after), and GRACE PERIOD. Returns the condition that it stands for.
// `lateness` is null outside of a derived stream.
Result<std::string> parse_within(Cursor& cursor, const Join& join, JoinLateness* lateness) {
    constexpr std::int64_t default_grace_ms = 86'400'000;  // ksqlDB's
    if (lateness == nullptr)
        return cursor.unsupported(
            "WITHIN joins two streams, which needs a derived stream: join them in CREATE STREAM ... AS SELECT, and "
            "read that");
    cursor.next();
    const bool has_both = cursor.accept_op("(");
    const std::int64_t before_ms = TRY(parse_fixed_length(cursor, "WITHIN"));
    if (has_both) TRY(cursor.expect_op(",", "the first length of WITHIN"));
    const std::int64_t after_ms = has_both ? TRY(parse_fixed_length(cursor, "WITHIN")) : before_ms;
    if (has_both) TRY(cursor.expect_op(")", "the lengths of WITHIN"));
    if (cursor.accept({"GRACE", "PERIOD"})) lateness->grace_ms = TRY(parse_fixed_length(cursor, "GRACE PERIOD"));
    // A LEFT JOIN would hold back its events without a partner for that long, so its author must choose.
    if (join.kind == Join::Kind::inner) lateness->default_ms = default_grace_ms;
    return within_condition(before_ms, after_ms);
}

// False: no join stands here.
Result<bool> parse_join(Cursor& cursor, Join& join, JoinLateness* lateness) {
    const Token& where = cursor.peek();
    if (cursor.sees_any({"RIGHT", "FULL", "NATURAL"}))
        return cursor.unsupported(upper_ascii(where.text) + " JOIN is not supported: use JOIN or LEFT JOIN with ON");
    const bool is_cross = cursor.accept_op(",") || cursor.accept({"CROSS", "JOIN"});
    if (const Token& word = cursor.peek(cursor.sees({"LEFT"}) ? 1 : 0); !is_cross && word.is_one_of({"SEMI", "ANTI"})) {
        join.only_filters = true;
        join.kind = word.is_word("ANTI") ? Join::Kind::left : Join::Kind::inner;
        cursor.require(since::filtering_joins);
        cursor.accept({"LEFT"});
        cursor.next();
        cursor.accept({"LEFT"});
        TRY(cursor.expect({"JOIN"}));
    } else if (!is_cross) {
        const std::size_t before = cursor.at();
        join.is_asof = cursor.accept({"ASOF"});
        if (cursor.accept({"LEFT", "OUTER"}) || cursor.accept({"LEFT"}))
            join.kind = Join::Kind::left;
        else
            cursor.accept({"INNER"});
        if (cursor.at() == before && !cursor.sees({"JOIN"})) return false;
        TRY(cursor.expect({"JOIN"}));
    }
    join.position = cursor.position();
    if (cursor.sees({"json_each"}) && cursor.peek(1).is("(")) {
        if (join.is_asof || join.only_filters || join.kind == Join::Kind::left)
            return cursor.unsupported(where, "json_each follows a comma: FROM stream, json_each(x)");
        TRY(parse_each(cursor, join));
    } else if (is_cross && is_unnest_name(cursor.peek().text) && cursor.peek(1).is("(")) {
        return cursor.unsupported(concat("in place of ", cursor.peek().text,
                                         "(x), write json_each(x) e here. e.value is the element, and e.key is its "
                                         "position from 0"));
    } else if (is_cross) {
        return cursor.error(where, "a second source needs JOIN ... ON; only json_each can follow a comma");
    } else {
        join.name = TRY(parse_source_name(cursor, "a table after JOIN"));
    }
    join.says_arrival = join.kind != Join::Kind::each && TRY(parse_arrival(cursor));
    join.alias = TRY(parse_alias(cursor));
    if (join.alias.empty()) join.alias = join.name;
    if (join.kind == Join::Kind::each) return true;
    if (cursor.sees({"USING"})) return cursor.unsupported("USING is not supported: write ON a.x = b.x");
    const std::string interval = cursor.sees({"WITHIN"}) ? TRY(parse_within(cursor, join, lateness)) : "";
    TRY(cursor.expect({"ON"}));
    const syntax::Expr* on = TRY(cursor.tree("the condition after ON"));
    TRY(refuse_aggregates(cursor, *on));
    join.on = cursor.placed(on->span);
    TRY(parse_unmatched(cursor, join));
    if (interval.empty()) return true;
    const std::size_t end = join.on.sql.size();
    const bool has_or = on->kind == syntax::Kind::any_of;
    std::vector<Edit> edits{{Edit::Order::opens, 0, 0, has_or ? "(" : ""},
                            {Edit::Order::closes, end, end, concat(has_or ? ")" : "", " AND ", interval)}};
    join.on = apply_edits(join.on, edits);
    return true;
}

Status parse_all_joins(Cursor& cursor, const std::string& stream, std::string& alias, std::vector<Join>& joins,
                       JoinLateness* lateness) {
    alias = TRY(parse_alias(cursor));
    for (Join join; TRY(parse_join(cursor, join, lateness)); join = {}) {
        if (same_word(join.alias, alias.empty() ? stream : alias) || find_named(joins, join.alias, &Join::alias))
            return error_at(join.position, "two sources are called " + join.alias + ": give one an alias");
        if (joins.size() == joins_max) return error_at(join.position, "a statement has at most 8 joins");
        joins.push_back(join);
    }
    return {};
}

class FlowParser {
  public:
    FlowParser(Cursor& cursor, bool is_table) : cursor_(cursor), is_table_(is_table) {}

    Result<FlowQuery> parse() {
        if (cursor_.sees({"WITH"})) return refuse("WITH", "derive one stream from another");
        TRY(select(query_));
        while (cursor_.sees({"UNION"})) {
            if (is_table_) return refuse("UNION", "unite the streams in a derived stream, and read that");
            if (!cursor_.sees({"UNION", "ALL"}))
                return refuse("UNION without ALL", "write UNION ALL, which keeps duplicates");
            if (query_.unions.size() + 1 == selects_max)
                return refuse("more than 16 SELECTs", "unite several derived streams");
            cursor_.accept({"UNION", "ALL"});
            cursor_.require(since::query_syntax);
            TRY(select(query_.unions.emplace_back()));
        }
        TRY(check_union());
        while (!cursor_.at_end()) {
            const std::string_view word = cursor_.peek().text;
            if (find_named(said_, word)) return cursor_.error(concat(word, " is given twice"));
            said_.push_back(word);
            TRY(clause());
        }
        // This comes last, because a name does not help a statement that must be a view.
        if (unnamed_ != nullptr) return cursor_.error(*unnamed_, "this column needs a name: add AS name");
        if (lateness_.grace_ms && query_.lateness_ms)
            return error_at(query_.lateness_position, "GRACE PERIOD and LATENESS mean the same: leave one out");
        if (!query_.lateness_ms) query_.lateness_ms = lateness_.grace_ms ? lateness_.grace_ms : lateness_.default_ms;
        TRY(cursor_.settle_semantics(query_.semantics, query_.is_semantics_implied));
        return std::move(query_);
    }

  private:
    Error refuse(const std::string& what, const std::string& instead) const {
        return cursor_.unsupported(
            concat(is_table_ ? "a table" : "a derived stream", " cannot have ", what, ": ", instead));
    }

    Status select(FlowQuery& into) {
        TRY(cursor_.expect({"SELECT"}));
        if (cursor_.sees({"DISTINCT"})) return refuse("DISTINCT", "use a materialized view with GROUP BY");
        do {
            TRY(item(into));
        } while (cursor_.accept_op(","));
        if (!cursor_.accept({"FROM"})) return cursor_.unexpected({"FROM", "','"});
        if (cursor_.peek(1).is("(")) return refuse("a window", "use CREATE MATERIALIZED VIEW");
        into.stream_position = cursor_.position();
        into.stream = TRY(parse_source_name(cursor_, "a stream after FROM"));
        TRY(parse_all_joins(cursor_, into.stream, into.alias, into.joins, is_table_ ? nullptr : &lateness_));
        if (cursor_.accept({"WHERE"})) into.where = TRY(expression("the condition after WHERE"));
        for (bool more = cursor_.accept({"WINDOW"}); more; more = cursor_.accept_op(","))
            TRY(window(into));
        return {};
    }

    // `name AS (...)`. The items get its text in the place of its name.
    Status window(FlowQuery& into) {
        const std::string name = TRY(cursor_.name("a name after WINDOW"));
        if (cursor_.peek().is("(") && cursor_.previous().is_one_of({"TUMBLING", "HOPPING", "SESSION"}))
            return refuse("a window", "use CREATE MATERIALIZED VIEW");
        TRY(cursor_.expect({"AS"}));
        const std::string text = cursor_.text(TRY(cursor_.parenthesised("the window's definition")));
        for (FlowItem& item : into.items) {
            const std::string& sql = item.value.sql;
            std::vector<Edit> edits;
            for (Token token = next_token(sql, 0); token.kind != TokenKind::end; token = next_token(sql, token.end())) {
                if (!token.is_word("OVER")) continue;
                const Token next = next_token(sql, token.end());
                const Token used = next.is("(") ? next_token(sql, next.end()) : next;
                if (used.is_name() && same_word(token_value(used), name))
                    edits.push_back(
                        {Edit::Order::opens, used.position, used.end(), next.is("(") ? text : "(" + text + ")"});
            }
            item.value = apply_edits(item.value, edits);
            if (item.value.sql.size() > limits::sql_bytes_max) return refuse("so long a WINDOW", "shorten it");
        }
        return {};
    }

    Status check_union() {
        if (query_.unions.empty()) return {};
        const auto refusal = [](std::int64_t position, const char* what) {
            const char* instead = ": use another derived stream for it, before or after the union";
            return error_at(position, concat("a UNION ALL cannot have ", what, instead), Errc::unsupported);
        };
        for (const FlowQuery* one : query_.selects())
            if (!one->joins.empty()) return refusal(one->joins[0].position, "a join");
        return over_position_ < 0 ? Status() : refusal(over_position_, "OVER");
    }

    Result<TokenSpan> span_without_aggregates(std::string_view what, bool is_item = false) {
        const syntax::Expr* value = TRY(cursor_.tree(what));
        if (const Token* over = find_over(cursor_, *value)) {
            over_position_ = static_cast<std::int64_t>(over->position);
            cursor_.require(since::query_syntax);
            if (is_item && !is_table_) return value->span;
            cursor_.back_to(static_cast<std::size_t>(over - &cursor_.token(0)));
            return refuse(is_table_ ? "OVER" : "OVER in WHERE", "select it in a derived stream, and read that");
        }
        if (const syntax::Expr* call = TRY(find_aggregate(cursor_, *value))) {
            cursor_.back_to(call->token);
            return refuse("an aggregate", "use CREATE MATERIALIZED VIEW");
        }
        return value->span;
    }

    Result<Placed> expression(std::string_view what) { return cursor_.placed(TRY(span_without_aggregates(what))); }

    Status item(FlowQuery& into) {
        const Token& where = cursor_.peek();
        if (into.items.size() == limits::columns_max)
            return cursor_.error(where, "SELECT can have at most 199 columns");
        FlowItem& added = into.items.emplace_back();
        added.position = static_cast<std::int64_t>(where.position);
        if (where.is_name() && cursor_.peek(1).is(".") && cursor_.peek(2).is("*")) {
            added.name = TRY(cursor_.name("an alias"));
            cursor_.next();
        }
        added.is_star = cursor_.accept_op("*");
        if (added.is_star) return {};
        const TokenSpan span = TRY(span_without_aggregates("an expression after SELECT", true));
        added.value = cursor_.placed(span);
        const Token& last = cursor_.token(span.last - 1);
        const bool is_followed = cursor_.peek(1).is(",") || cursor_.peek(1).is_word("FROM");
        if (cursor_.accept({"AS"}) || (cursor_.peek().is_name() && !cursor_.sees({"FROM"}) && is_followed))
            added.name = TRY(cursor_.name("a name after AS"));
        else if (last.is_name() && (span.last == span.first + 1 || is_qualified_name(cursor_, span)))
            added.name = token_value(last);
        if (added.name.empty() && &into == &query_ && unnamed_ == nullptr) unnamed_ = &where;
        if (added.name.size() > limits::name_bytes_max)
            return cursor_.error(where, "a column's name has at most 249 bytes");
        return {};
    }

    Status event_time() {
        if (is_table_) return refuse("EVENT TIME", "declare it in a derived stream, and read that");
        cursor_.accept({"EVENT", "TIME"});
        if (cursor_.peek().is("("))
            return refuse("EVENT TIME of two columns", "select day + time AS ts, and name that");
        const std::int64_t position = cursor_.position();
        query_.event_time = {TRY(cursor_.name("a column of the SELECT after EVENT TIME")), {{0, position}}};
        if (cursor_.accept({"DELAY"})) query_.delay_ms = TRY(cursor_.duration("DELAY"));
        return {};
    }

    Status clause() {
        const Token& where = cursor_.peek();
        if (cursor_.accept({"EMIT", "CHANGES"})) return {};  // as every such flow does
        if (!is_table_ && cursor_.sees_any({"PRIMARY", "DELETE"}))
            return refuse("PRIMARY KEY or DELETE WHEN", "use CREATE TABLE");
        if (cursor_.accept({"PRIMARY", "KEY"})) {
            for (const NameAt& key : TRY(parse_primary_key(cursor_)))
                query_.primary_key.push_back({key.name, {{0, key.position}}});
        } else if (cursor_.accept({"DELETE", "WHEN"})) {
            query_.delete_when = TRY(expression("the condition after DELETE WHEN"));
        } else if (cursor_.sees({"EVENT", "TIME"})) {
            TRY(event_time());
        } else if (cursor_.accept({"LATENESS"})) {
            query_.lateness_position = static_cast<std::int64_t>(where.position);
            query_.lateness_ms = TRY(cursor_.duration("LATENESS"));
        } else if (cursor_.accept({"RETAIN"})) {
            query_.retain_ms = TRY(parse_retain(cursor_));
            if (query_.retain_ms == 0) return cursor_.error(where, "RETAIN 0 would keep nothing");
        } else if (cursor_.accept({"MAX"})) {
            query_.retain_bytes = TRY(parse_size(cursor_));
        } else if (query_.retain_ms && cursor_.accept({"MIN"})) {
            query_.retain_min_ms = TRY(cursor_.duration("MIN"));
        } else if (cursor_.accept({"FROM", "NOW"})) {
            query_.from_now = true;
        } else if (cursor_.sees_any({"REBUILD", "KEEP"}) && (query_.rebuild || query_.keeps_results)) {
            return cursor_.error("REBUILD and KEEP RESULTS cannot be combined");
        } else if (cursor_.accept({"REBUILD"})) {
            query_.rebuild = TRY(parse_chain_rebuild(cursor_));
        } else if (cursor_.accept({"KEEP", "RESULTS"})) {
            query_.keeps_results = true;
        } else if (cursor_.accept({"SEMANTICS"})) {
            query_.semantics = TRY(cursor_.semantics(since::derived_streams));
            if (query_.semantics >= since::printed_expressions) query_.printed = TRY(parse_printed(cursor_));
        } else if (cursor_.sees_any({"GROUP", "HAVING", "EMIT"})) {
            return refuse("GROUP BY, HAVING or EMIT FINAL", "use CREATE MATERIALIZED VIEW");
        } else if (cursor_.sees_any({"ORDER", "LIMIT"})) {
            return refuse("ORDER BY or LIMIT", "use CREATE MATERIALIZED VIEW");
        } else if (cursor_.sees({"UNION"})) {
            return cursor_.error("UNION ALL follows FROM or WHERE; the other clauses come after the last SELECT");
        } else if (cursor_.sees({"QUALIFY"})) {
            return refuse("QUALIFY", "select the value, and filter it in a second derived stream");
        } else if (cursor_.sees({"PARTITIONS"})) {
            return refuse("PARTITIONS", "its events keep the partitions of their source");
        } else {
            return cursor_.unexpected({"WHERE", "RETAIN", "MAX", "FROM NOW", "or the end of the statement"});
        }
        return {};
    }

    Cursor& cursor_;
    const bool is_table_;
    FlowQuery query_;
    JoinLateness lateness_;
    const Token* unnamed_ = nullptr;      // the start of the first item without a name
    std::int64_t over_position_ = -1;     // of the last OVER
    std::vector<std::string_view> said_;  // the first words of the clauses so far
};

}  // namespace

Status parse_joins(Cursor& cursor, const std::string& stream, std::string& alias, std::vector<Join>& joins) {
    return parse_all_joins(cursor, stream, alias, joins, nullptr);
}

Result<ChainRebuild> parse_chain_rebuild(Cursor& cursor) {
    ChainRebuild rebuild;
    for (;;) {  // each round takes tokens
        if (cursor.accept({"FROM", "RETAINED"})) {
            rebuild.from_retained = true;
        } else if (cursor.accept({"WITH"})) {
            TRY(cursor.expect({"CURRENT", "TABLES"}));
            rebuild.takes_current_tables = true;
        } else if (cursor.accept({"CONSUMERS"})) {
            TRY(cursor.expect({"FROM", "NOW"}));
            rebuild.moves_consumers = true;
        } else {
            return rebuild;
        }
    }
}

Status parse_origin(Cursor& cursor, std::string& origin) {
    if (cursor.accept({"TRANSLATED"}))
        origin = TRY(cursor.filled_string("text in quotes; the server writes TRANSLATED, so leave it out"));
    return {};
}

Result<std::vector<Printed>> parse_printed(Cursor& cursor) {
    std::vector<Printed> all;
    if (!cursor.accept({"PRINTED"})) return all;
    TRY(cursor.expect_op("(", "PRINTED"));
    do {
        Printed& one = all.emplace_back();
        one.written = TRY(parse_printed_text(cursor));
        one.type = TRY(parse_printed_text(cursor));
        one.sql = cursor.accept({"AS"}) ? TRY(parse_printed_text(cursor)) : one.written;
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the list after PRINTED"));
    return all;
}

Result<std::string> parse_printed_text(Cursor& cursor) {
    return cursor.string("text in quotes; the server writes PRINTED, so leave it out");
}

Result<FlowQuery> parse_flow_query(Cursor& cursor, bool is_table) {
    return FlowParser(cursor, is_table).parse();
}

Result<FlowQuery> parse_from_topic(Cursor& cursor, const CreateStream& stream) {
    const Token& where = cursor.peek();
    TRY(cursor.expect({"FROM", "TOPIC"}));
    if (!stream.is_table)
        return cursor.error(where, "FROM TOPIC makes a table: write CREATE TABLE, or copy a stream with AS SELECT");
    FlowQuery query;
    query.is_from_topic = true;
    query.semantics = since::topic_tables;
    query.stream_position = cursor.position();
    query.stream = TRY(parse_source_name(cursor, "a stream after FROM TOPIC"));
    if (cursor.sees({"PRIMARY", "KEY"}))
        return cursor.error(cursor.peek(),
                            concat("FROM TOPIC uses the key of each record. For a key from the value, write CREATE "
                                   "TABLE ... AS SELECT ... FROM ",
                                   quoted_if_needed(query.stream), " PRIMARY KEY (...)"));
    const auto add = [&query](std::string_view name, std::string sql) {
        query.items.push_back({std::string(name), name.empty(), {std::move(sql)}, query.stream_position});
    };
    const std::vector<record::Column>& listed = stream.schema.columns;
    if (!listed.empty() && (listed.front().name != key_bytes_column ||
                            std::ranges::count(listed, value_bytes_column, &record::Column::name) == 0))
        return cursor.error(where, "FROM TOPIC gives the table its columns and its key: leave the list of columns out");
    add(key_bytes_column, "NULL");
    if (listed.empty()) {
        add("", "");
        query.primary_key.push_back({std::string(key_bytes_column)});
        add(value_bytes_column, "NULL");
    }
    for (std::size_t c = 1; c < listed.size(); ++c)
        add(listed[c].name, listed[c].name == value_bytes_column ? "NULL" : quoted_name(listed[c].name));
    return query;
}

Result<FlowQuery> parse_changes_of(Cursor& cursor, const CreateStream& stream) {
    if (stream.is_table) return cursor.error(cursor.previous(), "CHANGES OF makes a stream: write CREATE STREAM");
    TRY(cursor.expect({"OF"}));
    FlowQuery query;
    query.is_changes = true;
    query.semantics = since::change_streams;
    query.stream_position = cursor.position();
    query.stream = TRY(parse_source_name(cursor, "a view or a table after CHANGES OF"));
    if (cursor.peek().kind == TokenKind::word)
        return cursor.error_near(
            "nothing follows CHANGES OF and its name: to filter the changes, create a derived stream over this one, "
            "and to change a setting, use ALTER STREAM");
    for (const record::Column& column : stream.schema.columns)
        query.items.push_back({column.name,
                               false,
                               {column.name == hidden_key_column ? "NULL" : quoted_name(column.name)},
                               query.stream_position});
    return query;
}

bool FlowQuery::is_whole_event() const {
    if (items.size() != 1 || !items[0].is_star) return false;
    return items[0].name.empty() ? joins.empty() : same_word(items[0].name, alias.empty() ? stream : alias);
}

std::vector<FlowQuery*> FlowQuery::selects() {
    std::vector<FlowQuery*> all{this};
    for (FlowQuery& select : unions)
        all.push_back(&select);
    return all;
}

std::vector<const FlowQuery*> FlowQuery::selects() const {
    const std::vector<FlowQuery*> all = const_cast<FlowQuery*>(this)->selects();
    return {all.begin(), all.end()};
}

}  // namespace weir::sql

// ALTER STREAM: its clauses, the definition that it makes, and which definition may follow which.
#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "record/stream.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"
#include "sql/parse/parsers.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"
#include "sql/stream_defaults.h"
#include "sql/topic.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

class AlterParser {
  public:
    explicit AlterParser(Cursor& cursor) : cursor_(cursor) {}

    Result<AlterStream> parse() {
        alter_.is_table = cursor_.next().is_word("TABLE");
        alter_.if_exists = TRY(cursor_.if_exists());
        alter_.name = TRY(cursor_.name(alter_.is_table ? "a table after ALTER TABLE" : "a stream after ALTER STREAM"));
        alter_.protects = TRY(parse_set_protected(cursor_));
        if (alter_.protects) return std::move(alter_);
        if (cursor_.accept({"REBUILD"})) {
            alter_.rebuild = TRY(parse_chain_rebuild(cursor_));
            return std::move(alter_);
        }
        alter_.compacts = cursor_.accept({"COMPACT"});
        if (alter_.compacts) return std::move(alter_);
        if (const bool accepts = cursor_.accept({"ACCEPT"}); accepts || cursor_.accept({"DECODE"})) {
            if (accepts ? !cursor_.accept({"SCHEMA", "CHANGES"}) : !cursor_.accept({"AGAIN"}))
                return cursor_.unexpected({accepts ? "SCHEMA CHANGES" : "AGAIN"});
            using Step = AlterStream::SchemaStep;
            alter_.schema_step = Step{accepts ? Step::Kind::accept : Step::Kind::decode};
            return std::move(alter_);
        }
        alter_.is_swap = cursor_.accept({"SWAP", "WITH"});
        if (alter_.is_swap || cursor_.accept({"RENAME", "TO"})) {
            alter_.new_name = TRY(parse_new_name(cursor_, alter_.is_swap ? "SWAP WITH" : "RENAME TO")).first;
            if (cursor_.peek().is(",") && cursor_.peek(1).is_word("DROP") && cursor_.peek(2).is_word("MASK")) {
                cursor_.next();
                if (!TRY(parse_mask_change(cursor_, alter_))) return cursor_.unexpected({"DROP MASK and a path"});
            }
            return std::move(alter_);
        }
        do {
            TRY(action());
            alter_.accepts_loss |= cursor_.accept({"ACCEPT", "LOSS"});
        } while (cursor_.accept_op(","));
        return std::move(alter_);
    }

  private:
    Status action() {
        const Token& where = cursor_.peek();
        if (TRY(parse_mask_change(cursor_, alter_))) return {};
        if (cursor_.accept({"ADD"})) return add_column();
        if (cursor_.sees({"RENAME", "TO"}) || where.is_word("SWAP"))
            return cursor_.error(where, "RENAME TO and SWAP WITH need a statement of their own");
        if (where.is_word("MODIFY")) return cursor_.unsupported(where, "MODIFY: write ALTER COLUMN name TYPE ...");
        if (where.is_one_of({"ALTER", "RENAME", "DROP"})) {
            AlterStream::ColumnChange& change = alter_.changes.emplace_back(TRY(parse_column_change(cursor_)));
            const bool is_default = change.kind == AlterStream::ColumnChange::Kind::default_value;
            if (is_default && alter_.is_table && !change.from_now)
                return cursor_.unsupported(where, "FROM BEGINNING is for ALTER STREAM. In a table, UPDATE the rows");
            return is_default ? cursor_.once(where, "the DEFAULT of " + lower_ascii(change.name)) : Status();
        }
        (void)cursor_.accept({"SET"});
        return setting();
    }

    Status add_column() {
        (void)cursor_.accept({"COLUMN"});
        const bool if_not_exists = TRY(cursor_.if_not_exists());
        const std::int64_t position = cursor_.position();
        AlterStream::NewColumn added = TRY(parse_column(cursor_));
        added.if_not_exists = if_not_exists;
        added.position = position;
        for (const auto& other : alter_.columns)
            if (same_word(other.column.name, added.column.name))
                return with_reason(Reason::duplicate_column,
                                   error_at(position, "column " + added.column.name + " is added twice"));
        alter_.columns.push_back(std::move(added));
        return {};
    }

    Status setting() {
        const Token& where = cursor_.peek();
        if (std::optional<CustomerClause> customers = TRY(parse_customer_clause(cursor_))) {
            alter_.customers = std::move(customers);
            return cursor_.once(where, "PER CUSTOMER or FOR ALL CUSTOMERS");
        }
        if (cursor_.accept({"RETAIN"})) {
            TRY(set(alter_.retain_ms, where, "RETAIN", TRY(parse_retain(cursor_))));
            if (alter_.retain_ms->value == 0) return cursor_.error(cursor_.previous(), "RETAIN 0 would keep nothing");
            return bounds();
        }
        if (where.is("(")) {
            if (!alter_.configs.empty()) return cursor_.error(where, "put all topic configs into one SET (...)");
            alter_.configs = TRY(parse_configs(cursor_));
            return {};
        }
        if (cursor_.accept({"PARTITIONS"}))
            return set(alter_.partitions, where, "PARTITIONS",
                       TRY(cursor_.integer("PARTITIONS", 1, limits::partitions_max)));
        if (TRY(cursor_.accept_once({"SCHEMA"}))) {
            alter_.subject = cursor_.peek().kind == TokenKind::string ? token_value(cursor_.peek()) : "";
            if (alter_.subject->empty() && !cursor_.sees({"NONE"}))
                return cursor_.unexpected({"a subject in quotes", "NONE"});
            cursor_.next();
            return {};
        }
        if (TRY(cursor_.accept_once({"MASK"}))) {
            alter_.masks = cursor_.accept({"NONE"}) ? std::vector<record::Mask>() : TRY(parse_masks(cursor_));
            return {};
        }
        if (alter_.is_table && TRY(cursor_.accept_once({"FOLLOW", "MIGRATIONS"}))) {
            alter_.follows_migrations = TRY(parse_on_or_off(cursor_));
            return {};
        }
        if (cursor_.accept({"ZONE", "VERSION"})) {
            alter_.zone_table = record::TimeRule::newest_table();
            if (cursor_.accept({"LATEST"})) return {};
            if (cursor_.peek().kind != TokenKind::string) return cursor_.unexpected({"LATEST"});
            alter_.zone_table = token_value(cursor_.next());
            return {};
        }
        if (cursor_.accept({"DELAY"})) return set_duration(alter_.delay_ms, where, "DELAY");
        if (cursor_.accept({"MAX", "FUTURE"})) return set_duration(alter_.max_future_ms, where, "MAX FUTURE");
        if (cursor_.sees_any({"MAX", "MIN"})) return bounds();
        if (cursor_.accept({"IDLE", "AFTER", "NEVER"})) return set(alter_.idle_after_ms, where, "IDLE AFTER", -1);
        if (cursor_.accept({"IDLE", "AFTER"})) return set_duration(alter_.idle_after_ms, where, "IDLE AFTER");
        if (cursor_.accept({"CLOCKS", "TRUSTED"})) return set(alter_.trusts_clocks, where, "CLOCKS", 1);
        if (cursor_.accept({"CLOCKS", "UNTRUSTED"})) return set(alter_.trusts_clocks, where, "CLOCKS", 0);
        if (cursor_.accept({"CLOCKS"})) return cursor_.unexpected({"TRUSTED", "UNTRUSTED"});
        if (cursor_.accept({"DEDUP"})) return dedup(where);
        if (cursor_.sees_any({"EVENT", "ON", "KEY"}))
            return cursor_.unsupported(
                upper_ascii(where.text) +
                " cannot be changed, because it decides how events are stored; create another stream and SWAP them");
        if (where.is_word("PROTECTED")) return cursor_.error(where, "SET PROTECTED needs a statement of its own");
        if (where.is_word("ADD")) return cursor_.error(where, "write ADD COLUMN without SET");
        return cursor_.unexpected(
            {"ADD", "ALTER", "RENAME", "DROP", "RETAIN", "MAX", "DELAY", "MAX FUTURE", "IDLE AFTER", "DEDUP", "MASK"});
    }

    Status dedup(const Token& where) {
        AlterStream::DedupKey key{{}, cursor_.position()};
        if (cursor_.accept({"KEY"}))
            for (NameAt& column : TRY(cursor_.names("DEDUP KEY", "a column in DEDUP KEY", "the columns of DEDUP KEY")))
                key.columns.push_back(std::move(column.name));
        TRY(cursor_.expect({"WITHIN"}));
        TRY(set_duration(alter_.dedup_within_ms, where, "DEDUP WITHIN"));
        if (alter_.dedup_within_ms->value == 0)
            return cursor_.error(cursor_.previous(), "WITHIN 0 would remember nothing");
        if (key.columns.empty()) return {};
        key.if_identical = cursor_.accept({"IF", "IDENTICAL"});
        key.from_now = cursor_.accept({"FROM", "NOW"});
        alter_.dedup_key = std::move(key);
        return {};
    }

    // Reads any MAX and MIN clauses at the cursor.
    Status bounds() {
        while (cursor_.sees_any({"MAX", "MIN"}) && !cursor_.sees({"MAX", "FUTURE"})) {
            const Token& where = cursor_.next();
            const bool is_none = cursor_.accept({"NONE"});
            if (where.is_word("MAX"))
                TRY(set(alter_.retain_bytes, where, "MAX", is_none ? -1 : TRY(parse_size(cursor_))));
            else
                TRY(set(alter_.retain_min_ms, where, "MIN", is_none ? -1 : TRY(cursor_.duration("MIN"))));
        }
        return {};
    }

    Status set_duration(std::optional<AlterStream::Setting>& setting, const Token& where, std::string_view what) {
        return set(setting, where, what, TRY(cursor_.duration(what)));
    }

    // The cursor stands behind the value, which is one token.
    Status set(std::optional<AlterStream::Setting>& setting, const Token& where, std::string_view what,
               std::int64_t value) {
        setting = AlterStream::Setting{value, static_cast<std::int64_t>(cursor_.previous().position)};
        return cursor_.once(where, std::string(what));
    }

    Cursor& cursor_;
    AlterStream alter_;
};

std::string name_of(const record::Schema& schema, int column) {
    return column < 0 ? std::string("none") : schema.columns[static_cast<std::size_t>(column)].name;
}

Status add(CreateStream& stream, const AlterStream::NewColumn& added) {
    record::Column column = added.column;
    if (const int there = stream.schema.column(column.name); there >= 0) {
        if (added.if_not_exists) return {};
        return with_reason(Reason::duplicate_column,
                           error_at(added.position, concat("there is a column ", name_of(stream.schema, there),
                                                           " already; ADD COLUMN IF NOT EXISTS leaves it as it is")));
    }
    if (column.is_untyped && !stream.schema.keeps_all())
        return error_at(added.position, "ANY is the type of a computed column: declare this one as JSON");
    if (column.not_null && column.default_sql.empty())
        return error_at(added.position, "column " + column.name +
                                            " is NOT NULL and has no DEFAULT, so stored events would have no value; "
                                            "add DEFAULT ..., or leave NOT NULL out");
    if (stream.schema.columns.size() == limits::columns_max)
        return error_at(added.position, concat("a stream has at most ", limits::columns_max, " columns"));
    const auto has_path = [&column](const record::Column& other) { return other.has_path(column.path); };
    if (stream.is_table && column.path == default_path(column.name) &&
        std::ranges::any_of(stream.schema.columns, has_path))
        return error_at(added.position,
                        concat("another column is still sent as ", column.path_text,
                               ", so give this one another member with FROM '$.name'"),
                        Errc::conflict);
    column.number = ++stream.schema.last_number;
    column.earlier_defaults.clear();
    column.earlier_paths.assign(added.from_now ? 1 : 0, {});
    const std::ptrdiff_t behind = stream.is_table ? 1 : 0;  // _deleted stays the last
    stream.schema.columns.insert(stream.schema.columns.end() - behind, std::move(column));
    stream.check_places.insert(stream.check_places.end() - behind, added.check_places);
    stream.default_places.insert(stream.default_places.end() - behind, added.default_places);
    return {};
}

std::string keys_of(const record::Schema& schema) {
    std::string names;
    for (const int key : schema.dedup_key)
        names += (names.empty() ? "" : ", ") + name_of(schema, key);
    return names.empty() ? "none" : names + (schema.dedup_if_identical ? " IF IDENTICAL" : "");
}

// Returns why the stream cannot get another DEDUP KEY. Empty: it can.
std::string dedup_key_fault(const CreateStream& stream, const record::Schema& before) {
    if (stream.is_table) return "is a table, whose rows have their PRIMARY KEY";
    if (stream.query) return "is defined by a SELECT: set the key on the stream that it reads";
    if (stream.schema.lenient)
        return "was not declared, so it compares the bytes of events with the same id: create a stream with the key, "
               "and SWAP the two";
    if (stream.schema.needs_keys() || before.needs_keys())
        return "is compacted, so the ids of earlier events cannot be read, and the keys of its records must keep their "
               "meaning: create another stream";
    return {};
}

// `before`: the definition that the statement began with.
Status set_dedup_key(CreateStream& stream, const record::Schema& before, const AlterStream::DedupKey& key) {
    record::Schema& schema = stream.schema;
    const std::vector<int> old_key = std::exchange(schema.dedup_key, {});
    for (const std::string& name : key.columns) {
        const int index = schema.column(name);
        if (index < 0)
            return with_reason(Reason::no_such_column, error_at(key.position, stream.name + " has no column " + name),
                               name);
        if (std::ranges::count(schema.dedup_key, index) > 0)
            return error_at(key.position, "DEDUP KEY names " + name + " twice");
        schema.dedup_key.push_back(index);
    }
    const bool was_if_identical = std::exchange(schema.dedup_if_identical, key.if_identical);
    if (schema.dedup_key == old_key && was_if_identical == key.if_identical) return {};
    if (const std::string why = dedup_key_fault(stream, before); !why.empty())
        return error_at(key.position, concat("the DEDUP KEY cannot be changed: ", stream.name, " ", why),
                        Errc::conflict);
    bool changes_values = false;
    for (int index = 0; index < std::ssize(schema.columns); ++index) {
        record::Column& column = schema.columns[static_cast<std::size_t>(index)];
        const bool is_key = std::ranges::count(schema.dedup_key, index) > 0;
        if (is_key == (std::ranges::count(old_key, index) > 0)) continue;
        if (is_key && (is_masked(before.masks, column) || is_masked(schema.masks, column)))
            return error_at(key.position,
                            concat("column ", column.name,
                                   " has a MASK, so its stored values may not be those that were sent, and it cannot "
                                   "become a key: choose other columns, or create another stream"),
                            Errc::conflict);
        const bool has_rounded = column.rounds();
        column.keeps_places = is_key || index == schema.partition_by;
        changes_values = changes_values || column.rounds() != has_rounded;
    }
    if (changes_values) schema.revision = before.revision + 1;
    return {};
}

// Why a stream cannot have this many partitions from now on; empty: it can.
std::string partitions_fault(const record::Schema& schema, std::int32_t count) {
    if (count == schema.partitions) return {};
    const std::string now = concat("PARTITIONS ", schema.partitions);
    if (schema.partition_by >= 0)
        return concat(now, " BY ", name_of(schema, schema.partition_by),
                      " cannot be changed, because offsets and the order of events depend on it");
    if (!schema.dedup_key.empty()) return now + " cannot be changed, because DEDUP KEY decides each event's partition";
    return count < schema.partitions ? now + " cannot be reduced, because offsets depend on it" : "";
}

bool same_column(const record::Column& a, const record::Column& b) {
    return a.name == b.name && a.not_null == b.not_null && a.integer_bits == b.integer_bits &&
           a.is_local == b.is_local && a.length_max == b.length_max && log_role_text(a) == log_role_text(b) &&
           a.check_sql == b.check_sql && a.check_semantics == b.check_semantics && reads_alike(a, b) &&
           !gains_paths(a, b);
}

// `before`: the column's rule so far, or null. A column keeps its table of time zones until it is told otherwise.
Status settle_time_rule(record::Column& column, const record::TimeRule* before, bool is_event_time = false) {
    using record::TimeRule;
    if (column.time_rule == nullptr) return {};
    const std::shared_ptr<const TimeRule> rule = column.time_rule;
    // Only the record's timestamp keeps the year, and that has milliseconds.
    if (rule->lacks_year() && (!is_event_time || column.has_microseconds()))
        return make_error(Errc::invalid_argument, "column ", column.name,
                          ": FORMAT needs a year, except in a TIMESTAMP without (6) that is created as the EVENT TIME");
    if (!rule->zone().empty() && !rule->names_table() && before != nullptr && before->zone() == rule->zone())
        column.time_rule =
            TRY(TimeRule::make(rule->format(), rule->zone(), before->table(), before->first_table(), true));
    const std::string fault = before == nullptr ? rule->format_fault() : std::string();
    if (!fault.empty()) return make_error(Errc::invalid_argument, "column ", column.name, ": ", fault);
    return {};
}

// Whether it is the CHECK of `before`, stated again.
bool restates_check(const record::Column& column, const record::Column* before) {
    if (before == nullptr || before->check_sql.empty()) return false;
    if (column.check_semantics >= since::checks_as_written && column.check_semantics != before->check_semantics)
        return false;
    return before->check_semantics < since::checks_as_written ? before->check_sql == column.check_sql
                                                              : before->check_as_written == column.check_as_written;
}

Status settle_check(record::Column& column, Format in_force) {
    if (column.check_sql.empty()) return {};
    if (column.check_semantics >= since::checks_as_written) return require_semantics(in_force, column.check_semantics);
    column.check_semantics = newest_semantics(in_force);
    return {};
}

// A new DECIMAL, TIMESTAMP(6) or UUID column is exact. One that was stored as a number or as TEXT stays so.
// `before`: the column so far, or null.
void settle_exactness(record::Column& column, const record::Column* before) {
    const bool stays_old = before != nullptr && before->subtype == column.subtype;
    if (column.loses_digits() && !stays_old) column.make_exact();
    const bool stays_text = before != nullptr && before->stored_type() == "TEXT";
    if (column.names_uuid && !stays_text) column.subtype = record::Subtype::uuid;
}

// A CREATE may leave out the paths that its columns have gained since, and the masks of those paths.
Status keep_gained_paths(record::Schema& schema, const record::Schema& present) {
    for (std::size_t c = 0; c < std::min(schema.columns.size(), present.columns.size()); ++c) {
        record::Column& column = schema.columns[c];
        const record::Column listed = column;
        if (column.name != present.columns[c].name || !adopt_paths(column, present.columns[c])) continue;
        for (const record::Column& added : schema.columns)
            if (present.column(added.name) < 0 && added.path == default_path(added.name) &&
                column.has_path(added.path) && !listed.has_path(added.path))
                return make_error(Errc::conflict, "column ", column.name, " still reads ", added.path_text,
                                  ": add column ", added.name, " with ALTER ... ADD COLUMN, which takes that member");
    }
    TRY(extend_masks(schema));
    if (std::ranges::is_permutation(schema.masks, present.masks)) schema.masks = present.masks;
    return {};
}

Status settle_new_column(record::Column& column, Format in_force) {
    TRY(settle_time_rule(column, nullptr));
    settle_exactness(column, nullptr);
    return settle_check(column, in_force);
}

// `before`: the column so far, or null.
void settle_limit(record::Column& column, const record::Column* before, Format in_force) {
    const bool may_limit = in_force >= since::column_limits;
    if (!may_limit || (before != nullptr && before->length_max == 0)) column.length_max = 0;
    column.limits_digits =
        may_limit && column.is_exact() && column.precision != 0 && (before == nullptr || before->limits_digits);
}

}  // namespace

bool ids_outlive_events(const CreateStream& stream) {
    return !stream.schema.dedup_key.empty() && stream.schema.dedup_within_ms > stream.retain_ms;
}

Status settle_stream(CreateStream& statement, const record::Schema* present, Format in_force) {
    number_columns(statement.schema, present, statement.is_table);
    if (present != nullptr) TRY(keep_gained_paths(statement.schema, *present));
    statement.schema.revision = present != nullptr ? present->revision : 0;
    if (present != nullptr && present->may_have_tombstones()) remember_tombstones(statement.schema);
    std::vector<std::size_t> restated;
    for (std::size_t c = 0; c < statement.schema.columns.size(); ++c) {
        record::Column& column = statement.schema.columns[c];
        const record::Column* before =
            present != nullptr && c < present->columns.size() ? &present->columns[c] : nullptr;
        TRY(settle_time_rule(column, before != nullptr ? before->time_rule.get() : nullptr,
                             static_cast<int>(c) == statement.schema.time_column()));
        settle_exactness(column, before);
        if (restates_check(column, before)) {
            restated.push_back(c);
            column.check_sql.clear();
        }
        TRY(settle_check(column, in_force));
    }
    TRY(rewrite_checks(statement, 0, true));
    for (const std::size_t c : restated) {  // it keeps its rules
        statement.schema.columns[c].check_sql = present->columns[c].check_sql;
        statement.schema.columns[c].check_semantics = present->columns[c].check_semantics;
    }
    TRY(require_column_formats(statement.schema, in_force));
    for (const auto& [name, value] : statement.schema.topic_configs)
        if (present == nullptr || present->topic_config(name) != value) TRY(check_honoured(name, value));
    return {};
}

Status settle_stream(AlterStream& statement, Format in_force) {
    for (AlterStream::ColumnChange& change : statement.changes)
        TRY(settle_new_column(change.to.column, in_force));
    for (AlterStream::NewColumn& added : statement.columns)
        TRY(settle_new_column(added.column, in_force));
    for (const ConfigChange& change : statement.configs)
        TRY(check_honoured(change.name, change.value.value_or("")));
    return {};
}

void settle_limits(CreateStream& statement, const record::Schema* present, Format in_force) {
    for (record::Column& column : statement.schema.columns) {
        const int before = present != nullptr ? present->column(column.name) : -1;
        const record::Column unlimited;  // nothing checks the events of a SELECT
        settle_limit(column,
                     statement.query ? &unlimited
                     : before < 0    ? nullptr
                                     : &present->columns[static_cast<std::size_t>(before)],
                     in_force);
    }
}

void settle_limits(AlterStream& statement, Format in_force) {
    for (AlterStream::ColumnChange& change : statement.changes)
        settle_limit(change.to.column, nullptr, in_force);
    for (AlterStream::NewColumn& added : statement.columns)
        settle_limit(added.column, nullptr, in_force);
}

Result<AlterStream> parse_alter_stream(Cursor& cursor) {
    return AlterParser(cursor).parse();
}

Result<CreateStream> altered(CreateStream stream, const AlterStream& as_written) {
    const AlterStream statement = stream.is_table ? TRY(table_alteration(stream, as_written)) : as_written;
    record::Schema& schema = stream.schema;
    stream.if_not_exists = stream.or_replace = false;
    const bool changes_columns = !statement.changes.empty() || (stream.is_table && !statement.columns.empty());
    if ((changes_columns || !statement.columns.empty()) && stream.query)
        return error_at(statement.changes.empty() ? statement.columns[0].position : statement.changes[0].to.position,
                        stream.query->is_changes
                            ? concat(stream.name, " has the columns of ", stream.query->stream, ": change them there")
                            : concat(stream.name, " has the columns of its SELECT: use CREATE OR REPLACE ",
                                     stream.is_table ? "TABLE" : "STREAM"));
    const std::size_t columns_before = schema.columns.size();
    stream.check_places.assign(columns_before, {});
    stream.written_check_places.clear();
    stream.default_places.assign(columns_before, {});
    const record::Schema before = changes_columns || statement.dedup_key ? schema : record::Schema();
    const bool has_new_key = statement.migration && !statement.migration->key.empty();
    if (has_new_key) remove_primary_key(stream);
    for (const auto& change : statement.changes)
        TRY(change_column(stream, change, statement.migration.has_value()));
    for (const auto& added : statement.columns) {
        TRY(add(stream, added));
        const record::LogRole role = added.column.log_role;
        if (role != record::LogRole::none && std::ranges::count(schema.columns, role, &record::Column::log_role) > 1)
            return error_at(added.position, concat("another column is already the LOG ",
                                                   role == record::LogRole::level ? "LEVEL" : "MESSAGE",
                                                   "; use ALTER COLUMN ... DROP LOG first"));
    }
    if (has_new_key) TRY(set_primary_key(stream, statement.migration->key));
    if (statement.follows_migrations) stream.follows_migrations = statement.follows_migrations;
    stream.is_protected = statement.protects.value_or(stream.is_protected);
    TRY(follow_customer_column(stream, before, statement));
    const auto stays = [](const record::Column& a, const record::Column& b) {
        return a.name == b.name && reads_alike(a, b) && !gains_paths(a, b);
    };
    if (std::ranges::mismatch(before.columns, schema.columns, stays).in1 != before.columns.end() || has_new_key)
        ++schema.revision;
    TRY(extend_masks(schema));
    TRY(change_masks(stream, before, statement));
    TRY(check_masks(stream));
    TRY(rewrite_checks(stream, changes_columns ? 0 : columns_before, true));
    for (record::Column& column : schema.columns) {
        const std::shared_ptr<const record::TimeRule> rule = column.time_rule;
        if (statement.zone_table.empty() || rule == nullptr || rule->zone().empty()) continue;
        if (statement.zone_table < rule->table())
            return error_at(-1,
                            concat("column ", column.name, " has the newer table ", rule->table(), " of time zones"));
        column.time_rule =
            TRY(record::TimeRule::make(rule->format(), rule->zone(), statement.zone_table, rule->first_table(), true));
    }
    if (statement.partitions) {
        const auto count = static_cast<std::int32_t>(statement.partitions->value);
        if (const std::string why = partitions_fault(schema, count); !why.empty())
            return error_at(statement.partitions->position, why + "; create another stream");
        schema.partitions = count;
    }
    configure(stream, statement.configs);
    if (statement.subject) schema.subject = *statement.subject;
    if (statement.retain_ms) stream.retain_ms = statement.retain_ms->value;
    if (statement.retain_bytes) stream.retain_bytes = statement.retain_bytes->value;
    if (statement.retain_min_ms) stream.retain_min_ms = statement.retain_min_ms->value;
    // The server may have added the MIN, so it must not stand in the way.
    if (!statement.retain_min_ms) drop_needless_min(stream);
    TRY(check_retain_min(stream));
    TRY(check_topic_clauses(stream));
    for (const auto* of_time :
         {&statement.delay_ms, &statement.max_future_ms, &statement.idle_after_ms, &statement.trusts_clocks})
        if (*of_time && schema.event_time < 0 && !stream.query)
            return error_at((*of_time)->position,
                            concat("CLOCKS, DELAY, MAX FUTURE and IDLE AFTER belong to EVENT TIME, which ", stream.name,
                                   " does not have: its events use their arrival time"));
    if (statement.delay_ms) schema.delay_ms = statement.delay_ms->value;
    if (statement.max_future_ms) schema.max_future_ms = statement.max_future_ms->value;
    if (statement.idle_after_ms) schema.idle_after_ms = statement.idle_after_ms->value;
    if (statement.trusts_clocks) schema.trusts_clocks = statement.trusts_clocks->value != 0;
    if (statement.dedup_key) TRY(set_dedup_key(stream, before, *statement.dedup_key));
    if (const auto& within = statement.dedup_within_ms) {
        if (schema.dedup_key.empty())
            return error_at(within->position,
                            stream.name + " has no DEDUP KEY: to add one, use SET DEDUP KEY (column) WITHIN ...");
        if (within->value < schema.dedup_within_ms && !(statement.dedup_key && has_new_dedup_key(before, schema)))
            return error_at(
                within->position,
                concat("DEDUP WITHIN can only be increased: it is ", record::format_duration(schema.dedup_within_ms),
                       ", and clients that resend events rely on it; create another stream"));
        schema.dedup_within_ms = within->value;
    }
    if (ids_outlive_events(stream) && !schema.lenient) {
        const bool by_retain = statement.retain_ms && !statement.dedup_within_ms;
        const auto& setting = by_retain ? statement.retain_ms : statement.dedup_within_ms;
        return error_at(setting ? setting->position : -1,
                        concat("DEDUP WITHIN ", record::format_duration(schema.dedup_within_ms),
                               " may not exceed RETAIN ", record::format_duration(stream.retain_ms),
                               by_retain ? ": RETAIN must be at least as long" : ": also set RETAIN"));
    }
    if (canonical(stream).size() > limits::sql_bytes_max)
        return make_error(Errc::too_large, "the stream's statement would have more than ", limits::sql_bytes_max,
                          " bytes");
    // The parser has the rules of how a column's parts go together.
    if (const auto again = changes_columns || statement.dedup_key ? parse(canonical(stream)) : Statement(); !again)
        return Error{again.error().code, again.error().detail};
    return stream;
}

Status check_change(const CreateStream& from, const CreateStream& to, bool changes_columns) {
    const record::Schema& old = from.schema;
    const record::Schema& now = to.schema;
    const char* const noun = from.is_table ? "table" : "stream";
    const auto refuse = [&](const std::string& why) {
        return make_error(Errc::conflict, noun, " ", from.name, " cannot be changed this way: ", why,
                          ". Create another ", noun, ", or drop this one if you no longer need its ",
                          from.is_table ? "rows" : "events");
    };
    if (from.is_table != to.is_table) return refuse(from.is_table ? "it is a table" : "it is not a table");
    if (from.query.has_value() != to.query.has_value())
        return refuse(from.query ? "it must keep its AS SELECT" : "events are sent to it, so it cannot have AS SELECT");
    if (from.query && to.query && from.query->is_changes != to.query->is_changes)
        return refuse("it must go on reading " + from.query->stream + " in the same way");
    if (to.query && to.query->is_changes && !now.needs_keys())
        return make_error(Errc::conflict, to.name,
                          " must keep the last record of each row, so its 'cleanup.policy' needs 'compact'");
    if (from.query && to.query && from.query->stream != to.query->stream)
        return refuse("it must go on reading " + from.query->stream);
    // Apply checks that a table AS SELECT has only gained items.
    const std::size_t kept = old.columns.size() - (from.is_table ? 1 : 0);
    for (std::size_t c = 0; from.query && !changes_columns && c < std::min(kept, now.columns.size()); ++c) {
        const std::string &name = old.columns[c].name, &written = now.columns[c].name;
        if (name != written && same_word(name, written))
            return make_error(Errc::conflict, from.is_table ? "table " : "stream ", from.name,
                              " cannot be changed this way: column ", name, " is now written ", written,
                              ", and the case of a column's name counts. Write AS ", quoted_name(name),
                              " with the quotes, so that an SQL formatter keeps the case");
    }
    const auto query_of = [](const CreateStream& stream) { return stream.query ? query_text(*stream.query) : ""; };
    const bool gains_items = from.query && now.columns.size() > old.columns.size();
    if (from.is_table && !changes_columns &&
        (from.primary_key != to.primary_key ||
         (!gains_items &&
          (old.columns.size() != now.columns.size() || (query_of(from) != query_of(to) && !to.query->rebuild)))))
        return refuse(from.query ? "a table keeps its key and its SELECT, and can only gain columns at the end"
                                 : "a table keeps its key, and only ALTER TABLE changes its columns");
    const auto needs_alter = [&](const std::string& why, const std::string& clause) {
        if (from.query) return refuse(why);  // ALTER cannot change the columns of a SELECT
        return make_error(Errc::conflict, noun, " ", from.name, " cannot be changed this way: ", why,
                          ". If that is intended, use ALTER ", from.is_table ? "TABLE " : "STREAM ",
                          quoted_if_needed(from.name), clause);
    };
    if (!changes_columns && old.masks != now.masks)
        return needs_alter("its MASK would change", " ADD MASK or DROP MASK");
    for (std::size_t c = 0; !changes_columns && c < kept; ++c) {
        const std::string& name = old.columns[c].name;
        if (now.column(name) < 0) return needs_alter("column " + name + " is missing", " DROP COLUMN");
        if (from.query && now.column(name) != static_cast<int>(c))
            return make_error(Errc::conflict, noun, " ", from.name, " cannot be changed this way: column ", name,
                              " must keep its definition and position. Keep the existing columns in their order, and "
                              "put new ones at the end of the SELECT. A plain view can show them in another order");
        if (c >= now.columns.size() || !same_column(old.columns[c], now.columns[c]))
            return needs_alter("column " + name + " must keep its definition and position; new columns go at the end",
                               " ALTER COLUMN");
    }
    const auto is_same = [&](int a, int b) {
        if (!changes_columns || a < 0 || b < 0) return a == b;
        const record::Column& before = old.columns[static_cast<std::size_t>(a)];
        const record::Column& after = now.columns[static_cast<std::size_t>(b)];
        return a == old.event_time ? reads_time_alike(before, after) : reads_alike(before, after);
    };
    for (std::size_t c = old.columns.size(); !changes_columns && c < now.columns.size(); ++c) {
        if (now.columns[c].not_null && now.columns[c].default_sql.empty())
            return refuse("column " + now.columns[c].name +
                          " is new and NOT NULL without a DEFAULT, so stored events would have no value");
    }
    if (!std::ranges::equal(from.primary_key, to.primary_key, is_same)) return refuse("a table keeps its key");
    const auto zone_of = [](const record::Schema& schema) {
        return schema.event_zone ? schema.event_zone->zone() : "";
    };
    if (!is_same(old.event_time, now.event_time) || !is_same(old.event_clock, now.event_clock) ||
        zone_of(old) != zone_of(now))
        return refuse(concat("EVENT TIME must remain ",
                             old.event_clock < 0 ? name_of(old, old.event_time) : event_time_text(old),
                             ", because windows depend on it"));
    if (from.query && to.query && from.query->event_time.sql.empty() != to.query->event_time.sql.empty())
        return refuse("EVENT TIME cannot be added or removed, because windows depend on it");
    const bool has_new_key =
        !std::ranges::equal(old.dedup_key, now.dedup_key, is_same) || old.dedup_if_identical != now.dedup_if_identical;
    if (has_new_key && now.dedup_key.empty())
        return refuse("DEDUP KEY must remain " + keys_of(old) + ", because clients that resend events rely on it");
    if (has_new_key && !changes_columns)
        return needs_alter("its DEDUP KEY would change, which is " + keys_of(old), " SET DEDUP KEY");
    if (!has_new_key && !old.dedup_key.empty() && now.dedup_within_ms < old.dedup_within_ms)
        return refuse("DEDUP WITHIN must be at least " + record::format_duration(old.dedup_within_ms) +
                      ", because clients that resend events rely on it");
    if (const std::string why = partitions_fault(old, now.partitions); !why.empty()) return refuse(why);
    if (!is_same(old.partition_by, now.partition_by))
        return refuse(concat("PARTITIONS ", old.partitions,
                             old.partition_by < 0 ? "" : " BY " + name_of(old, old.partition_by),
                             " cannot be changed, because offsets and the order of events depend on it"));
    if (old.on_error != now.on_error) return refuse("ON ERROR cannot be changed");
    if (old.lenient != now.lenient) return refuse("an undeclared stream cannot become a declared one, or the reverse");
    return {};
}

std::string loss_text(const CreateStream& from, const CreateStream& to) {
    if (to.retain_ms < from.retain_ms)
        return concat("RETAIN would become shorter, from ", record::format_duration(from.retain_ms), " to ",
                      record::format_duration(to.retain_ms));
    if (to.retain_bytes >= 0 && (from.retain_bytes < 0 || to.retain_bytes < from.retain_bytes))
        return concat("MAX would become ", format_size(to.retain_bytes), ", from ",
                      from.retain_bytes < 0 ? "none" : format_size(from.retain_bytes));
    if (is_lower_min(from.retain_min_ms, to.retain_min_ms))
        return concat("MIN would become ", record::format_duration(to.retain_min_ms), ", from ",
                      from.retain_min_ms < 0 ? "none" : record::format_duration(from.retain_min_ms));
    return {};
}

Status check_retain_min(const CreateStream& stream) {
    if (stream.retain_min_ms < 0) return {};
    if (stream.is_table)
        return Error{Errc::invalid_argument,
                     "a table cannot have MIN, because its rows do not expire; use MAX to limit its changes"};
    if (stream.schema.needs_keys())
        return Error{Errc::invalid_argument,
                     "a compacted stream cannot have MIN, because its oldest events may be the only ones of their "
                     "keys; leave MIN out, or remove it with SET MIN NONE"};
    if (stream.retain_min_ms < stream.retain_ms || stream.omitted.retain) return {};
    return make_error(Errc::invalid_argument, "MIN ", record::format_duration(stream.retain_min_ms),
                      " must be shorter than RETAIN ", record::format_duration(stream.retain_ms),
                      "; change one of them, or remove MIN with SET MIN NONE");
}

}  // namespace weir::sql

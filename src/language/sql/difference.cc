#include "sql/difference.h"

#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "record/stream.h"
#include "record/time.h"
#include "record/time_rule.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"
#include "sql/definition_text.h"
#include "sql/masks.h"
#include "sql/parse/parsers.h"
#include "sql/same_sql.h"
#include "sql/stream_defaults.h"
#include "sql/topic.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

bool has_same_source(const record::Column& stored, record::Column wanted) {
    return adopt_paths(wanted, stored);
}

// A column of version 0.3 has the type that it was declared with, although it is not exact.
bool has_same_type(const record::Column& stored, record::Column wanted) {
    if (stored.length_max == 0) wanted.length_max = 0;     // version 0.9 stored VARCHAR(n) as TEXT
    wanted.is_local = wanted.is_local || stored.is_local;  // the PostgreSQL port has added it to the file's text
    if (wanted.names_uuid) return stored.subtype == record::Subtype::uuid || stored.stored_type() == "TEXT";
    wanted.names_digits = wanted.names_digits || stored.loses_digits();
    return written_type(stored) == written_type(wanted);
}

bool has_been_widened(const record::Column& stored, record::Column wanted) {
    if (wanted.loses_digits()) wanted.make_exact();
    return is_wider(wanted, stored);
}

const std::string& check_text_of(const record::Column& column) {
    return column.check_sql.empty() || column.check_as_written.empty() ? column.check_sql : column.check_as_written;
}

std::string retain_text(std::int64_t retain_ms) {
    return retain_ms == record::retain_forever_ms ? "FOREVER" : record::format_duration(retain_ms);
}

class StreamComparison {
  public:
    StreamComparison(const CreateStream& stored, CreateStream wanted,
                     const std::function<bool(const record::Column&)>& is_kept)
        : stored_(stored), listed_(wanted.schema.columns), wanted_(std::move(wanted)), is_kept_(is_kept) {}

    Result<Difference> run() {
        if (stored_.is_table != wanted_.is_table || stored_.query.has_value() != wanted_.query.has_value())
            TRY(check_change(stored_, wanted_, true));
        // A new column or key may need the consent that the clause gains.
        if (is_same_clause(stored_.customers, wanted_.customers)) propose_customers();
        if (!stored_.query) {
            match_columns();
            TRY(check_identity());
            if (TRY(propose_paths()) || propose_renames()) return std::move(result_);
            propose_new_columns();
            for (std::size_t w = 0; w < partners_.size(); ++w)
                if (partners_[w] >= 0) propose_changes(stored_column(partners_[w]), wanted_.schema.columns[w]);
        }
        propose_settings();
        // A first PER CUSTOMER is refused while the DEDUP KEY lacks its column.
        const bool has_ids_first = !stored_.query && stored_.customers.kind != CustomerClause::Kind::per_customer;
        if (has_ids_first) propose_ids();
        if (!is_same_clause(stored_.customers, wanted_.customers)) propose_customers();
        if (stored_.query) return std::move(result_);
        if (!has_ids_first) propose_ids();
        propose_masks();
        propose_drops();
        return std::move(result_);
    }

  private:
    static std::size_t own_columns(const CreateStream& stream) {
        return stream.schema.columns.size() - (stream.is_table ? 1 : 0);
    }
    const record::Column& stored_column(int index) const {
        return stored_.schema.columns[static_cast<std::size_t>(index)];
    }
    bool is_matched(std::size_t stored) const { return std::ranges::count(partners_, static_cast<int>(stored)) > 0; }

    void propose(const std::vector<std::string>& clauses, std::string loss = {}) {
        if (clauses.empty()) return;
        result_.alterations.push_back({concat(stored_.is_table ? "ALTER TABLE " : "ALTER STREAM ",
                                              quoted_if_needed(stored_.name), ' ', join_with(clauses, ", ")),
                                       std::move(loss)});
    }

    // A column is known by its name and path, else by its path, and else by its name.
    void match_columns() {
        partners_.assign(own_columns(wanted_), -1);
        const auto match_by = [this](const auto& is_same) {
            for (std::size_t w = 0; w < partners_.size(); ++w)
                for (std::size_t s = 0; partners_[w] < 0 && s < own_columns(stored_); ++s)
                    if (is_same(stored_.schema.columns[s], wanted_.schema.columns[w]) && !is_matched(s))
                        partners_[w] = static_cast<int>(s);
        };
        using record::Column;
        match_by([](const Column& a, const Column& b) { return same_word(a.name, b.name) && has_same_source(a, b); });
        // Columns that exchange their paths keep their names, because RENAME makes each read its new name.
        const auto is_renamed = [this](const Column& a, const Column& b) {
            return has_same_source(a, b) && (stored_.schema.column(b.name) < 0 || wanted_.schema.column(a.name) < 0);
        };
        match_by([&](const Column& a, const Column& b) { return is_renamed(a, b) && has_same_type(a, b); });
        match_by([&](const Column& a, const Column& b) { return is_renamed(a, b) && !is_kept_(a); });
        match_by([](const Column& a, const Column& b) { return same_word(a.name, b.name); });
    }

    // Returns the stored column that a wanted one is. -1: `wanted` is none; -2: it is new.
    int stored_index(int wanted) const {
        if (wanted < 0) return -1;
        const int partner = partners_[static_cast<std::size_t>(wanted)];
        return partner < 0 ? -2 : partner;
    }
    std::vector<int> stored_indexes(std::vector<int> wanted) const {
        for (int& index : wanted)
            index = stored_index(index);
        return wanted;
    }

    // ALTER has no clause for these, and check_change() knows why.
    Status check_identity() const {
        CreateStream changed = stored_;
        changed.primary_key = stored_indexes(wanted_.primary_key);
        changed.schema.event_time = stored_index(wanted_.schema.event_time);
        changed.schema.event_clock = stored_index(wanted_.schema.event_clock);
        changed.schema.event_zone = wanted_.schema.event_zone;
        changed.schema.partition_by = stored_index(wanted_.schema.partition_by);
        changed.schema.on_error = wanted_.schema.on_error;
        changed.schema.lenient = wanted_.schema.lenient;
        if (changed.primary_key != stored_.primary_key || changed.schema.event_time != stored_.schema.event_time ||
            changed.schema.event_clock != stored_.schema.event_clock ||
            changed.schema.partition_by != stored_.schema.partition_by) {
            // It compares key columns by what they read, and two columns can read the same.
            for (std::size_t c = 0; c < changed.schema.columns.size(); ++c)
                changed.schema.columns[c].header = concat(c);
            CreateStream before = stored_;
            before.schema.columns = changed.schema.columns;
            TRY(check_change(before, changed, true));
        }
        TRY(check_change(stored_, changed, true));
        if (stored_.schema.dedup_key.empty() || !wanted_.schema.dedup_key.empty()) return {};
        return make_error(Errc::conflict, "the DEDUP KEY of ", stored_.name,
                          " cannot be removed, because clients that resend events rely on it. Create another stream");
    }

    // These come before the renames, because whether RENAME adds a path depends on the stored events.
    Result<bool> propose_paths() {
        std::vector<std::string> clauses;
        for (std::size_t w = 0; w < partners_.size(); ++w) {
            record::Column& wanted = wanted_.schema.columns[w];
            if (partners_[w] < 0) continue;
            const record::Column& stored = stored_column(partners_[w]);
            if (!adopt_paths(wanted, stored)) continue;
            for (std::size_t p = stored.further_paths.size(); p < wanted.further_paths.size(); ++p)
                clauses.push_back(concat("ALTER COLUMN ", quoted_if_needed(stored.name), " ADD FROM ",
                                         quote_string(wanted.further_paths[p].text)));
        }
        TRY(extend_masks(wanted_.schema));
        propose(clauses);
        return !clauses.empty();
    }

    bool is_listed_with(std::size_t stored, const record::ColumnPath& path) const {
        for (std::size_t w = 0; w < partners_.size(); ++w)
            if (partners_[w] == static_cast<int>(stored)) return listed_[w].has_path(path.steps);
        return false;
    }

    // A renamed column takes the member of its new name from another column, and is refused if it cannot read that
    // member. Naming a path that the file gives a column prevents both.
    void confirm_paths(const record::Schema& renamed, std::size_t index, std::vector<std::string>& clauses) const {
        const auto reads_own_name = [](const record::Column& one) { return one.has_path(member_path(one.name).steps); };
        const auto confirm = [&](std::size_t c, const std::string& path) {
            if (!renamed.columns[c].earlier_paths.empty()) return;  // its stored events could get other values
            clauses.push_back(
                concat("ALTER COLUMN ", quoted_if_needed(renamed.columns[c].name), " ADD FROM ", quote_string(path)));
        };
        const record::Column& column = stored_.schema.columns[index];
        const record::ColumnPath member = member_path(renamed.columns[index].name);
        if (column.name == renamed.columns[index].name || column.path.empty() || column.has_path(member.steps)) return;
        bool is_blocked = !further_path_fault(column, member, stored_.schema.masks).empty();
        for (std::size_t c = 0; c < renamed.columns.size(); ++c) {
            const record::Column& other = stored_.schema.columns[c];
            const bool yields = reads_own_name(other) || other.name != renamed.columns[c].name;
            for (const record::ColumnPath& read : other.paths()) {
                if (read.steps.empty() || !paths_overlap(read.steps, member.steps)) continue;
                if (read == member && yields) {
                    if (!is_listed_with(c, member)) continue;
                    confirm(c, read.text);
                }
                is_blocked = true;
            }
        }
        if (is_blocked && reads_own_name(column)) confirm(index, column.path_text);
    }

    // A column whose name is needed gets another one first.
    bool propose_renames() {
        record::Schema now = stored_.schema;
        std::vector<std::string> clauses;
        const auto rename = [&](int index, const std::string& to) {
            std::string& name = now.columns[static_cast<std::size_t>(index)].name;
            clauses.push_back(concat("RENAME COLUMN ", quoted_if_needed(name), " TO ", quoted_if_needed(to)));
            name = to;
        };
        for (std::size_t w = 0; w < partners_.size(); ++w) {
            const std::string& name = wanted_.schema.columns[w].name;
            if (partners_[w] < 0 || now.columns[static_cast<std::size_t>(partners_[w])].name == name) continue;
            if (const int holder = now.column(name); holder >= 0 && holder != partners_[w]) {
                std::string unused = name + "_old";
                while (now.column(unused) >= 0 || wanted_.schema.column(unused) >= 0)
                    unused += '_';
                rename(holder, unused);
            }
            rename(partners_[w], name);
        }
        for (std::size_t c = 0; c < now.columns.size(); ++c)
            confirm_paths(now, c, clauses);
        propose(clauses);
        return !clauses.empty();
    }

    void propose_new_columns() {
        std::vector<std::string> clauses;
        for (std::size_t w = 0; w < partners_.size(); ++w) {
            if (partners_[w] >= 0) continue;
            const record::Column& column = wanted_.schema.columns[w];
            clauses.push_back("ADD COLUMN " + written_column(column, stored_.is_table));
            // Without FROM, it would take the member from a column that the file lets read it.
            const auto reads_it = [&column](const record::Column& one) { return one.has_path(column.path); };
            if (column.paths() == std::vector{member_path(column.name)} && std::ranges::count_if(listed_, reads_it) > 1)
                clauses.back() += " FROM " + source_text(column);
        }
        propose(clauses);
    }

    void propose_changes(const record::Column& stored, const record::Column& wanted) {
        const std::string alter = concat("ALTER COLUMN ", quoted_if_needed(stored.name), ' ');
        std::vector<std::string> clauses;
        if (stored.not_null != wanted.not_null)
            clauses.push_back(alter + (wanted.not_null ? "SET" : "DROP") + " NOT NULL");
        // A file need not repeat what the versions of a subject have done to a column.
        const bool follows_schema = is_kept_(stored);
        if (follows_schema && has_been_widened(stored, wanted)) {
            result_.notes.push_back(concat("column ", stored.name, " stays ", stored.declared_type(),
                                           ", because its field may have a wider type in a later schema"));
        } else if (!has_same_type(stored, wanted)) {
            clauses.push_back(alter + "TYPE " + written_type(wanted));
        } else if (wanted.length_max != stored.length_max) {
            result_.notes.push_back(concat("column ", stored.name,
                                           " stays TEXT of any length; only an ALTER COLUMN ... TYPE VARCHAR(",
                                           wanted.length_max, ") of your own limits it"));
        } else if (wanted.names_uuid && stored.subtype != record::Subtype::uuid) {
            result_.notes.push_back(concat("column ", stored.name,
                                           " stays TEXT, which is how version 0.3 stored a UUID; only an ALTER COLUMN "
                                           "... TYPE UUID of your own converts it"));
        }
        if (!has_same_source(stored, wanted)) clauses.push_back(alter + "SET FROM " + source_text(wanted));
        if (log_role_text(stored) != log_role_text(wanted))
            clauses.push_back(alter +
                              (wanted.log_role == record::LogRole::none ? "DROP LOG" : "SET" + log_role_text(wanted)));
        const bool has_fields_default = follows_schema && stored.default_keeps_null && wanted.default_sql.empty();
        if ((!has_fields_default && !is_same_expression(stored.default_sql, wanted.default_sql)) ||
            (wanted.default_keeps_null && !stored.default_keeps_null))
            clauses.push_back(
                concat(alter, wanted.default_sql.empty() ? "DROP DEFAULT" : "SET DEFAULT (" + wanted.default_sql + ")",
                       wanted.default_keeps_null && !wanted.default_sql.empty() ? " IF ABSENT" : ""));
        // A CHECK of SEMANTICS 2 is stored as the parser has rewritten it.
        const SqlReading reading{stored.check_semantics, stored_.schema.column("payload") >= 0};
        const bool has_same_check = is_same_expression(check_text_of(stored), check_text_of(wanted), reading) ||
                                    (stored.check_semantics < since::checks_as_written &&
                                     is_same_expression(stored.check_sql, wanted.check_sql, reading));
        if (!has_same_check)
            clauses.push_back(alter +
                              (wanted.check_sql.empty() ? "DROP CHECK" : "SET CHECK (" + check_text_of(wanted) + ")"));
        // A type and its DEFAULT may need each other, but clauses that are refused together may also pass one by one.
        if (clauses.size() > 1) propose(clauses);
        for (const std::string& clause : clauses)
            propose({clause});
    }

    std::string changed_configs() const {
        const auto &before = stored_.schema.topic_configs, &after = wanted_.schema.topic_configs;
        std::vector<std::string> changes;
        for (const auto& [name, value] : after)
            if (!before.contains(name) || before.at(name) != value)
                changes.push_back(concat(quote_string(name), " = ", quote_string(value)));
        for (const auto& [name, value] : before)
            if (!after.contains(name)) changes.push_back(quote_string(name) + " = DEFAULT");
        return join_with(changes, ", ");
    }

    // These go together, because DEDUP WITHIN and topic configs must fit RETAIN.
    void propose_settings() {
        const record::Schema &before = stored_.schema, &after = wanted_.schema;
        std::vector<std::string> clauses;
        if (after.partitions != before.partitions && !stored_.query)
            clauses.push_back(concat("SET PARTITIONS ", after.partitions));
        const std::string configs = changed_configs();
        if (!configs.empty()) clauses.push_back("SET (" + configs + ")");
        // The end of compaction would bring back the default RETAIN.
        if (wanted_.retain_ms != stored_.retain_ms || only_compacts(before) != only_compacts(after))
            clauses.push_back("SET RETAIN " + retain_text(wanted_.retain_ms));
        if (wanted_.retain_bytes != stored_.retain_bytes || only_compacts(before) != only_compacts(after))
            clauses.push_back("SET MAX " + (wanted_.retain_bytes < 0 ? "NONE" : format_size(wanted_.retain_bytes)));
        if (wanted_.retain_min_ms != stored_.retain_min_ms)
            clauses.push_back("SET MIN " +
                              (wanted_.retain_min_ms < 0 ? "NONE" : record::format_duration(wanted_.retain_min_ms)));
        if (after.delay_ms != before.delay_ms)
            clauses.push_back("SET DELAY " + record::format_duration(after.delay_ms));
        if (after.max_future_ms != before.max_future_ms)
            clauses.push_back("SET MAX FUTURE " + record::format_duration(after.max_future_ms));
        if (after.idle_after_ms != before.idle_after_ms)
            clauses.push_back("SET IDLE AFTER " +
                              (after.idle_after_ms < 0 ? "NEVER" : record::format_duration(after.idle_after_ms)));
        if (after.trusts_clocks != before.trusts_clocks)
            clauses.emplace_back(after.trusts_clocks ? "SET CLOCKS TRUSTED" : "SET CLOCKS UNTRUSTED");
        if (after.subject != before.subject)
            clauses.push_back("SET SCHEMA " + (after.subject.empty() ? "NONE" : quote_string(after.subject)));
        if (!stored_.query && has_same_dedup_key() && after.dedup_within_ms != before.dedup_within_ms)
            clauses.push_back("SET DEDUP WITHIN " + record::format_duration(after.dedup_within_ms));
        if (wanted_.follows_migrations && wanted_.follows_migrations != stored_.follows_migrations)
            clauses.push_back("SET" + follow_migrations_text(*wanted_.follows_migrations));
        std::string loss = loss_text(stored_, wanted_);
        if (loss.empty() && after.needs_keys() && !before.needs_keys())
            loss = "compaction would remove all events but the last of each key";
        propose(clauses, std::move(loss));
    }

    // run() gets here only when no rename is pending, so the two clauses can be compared by column name.
    void propose_customers() {
        const CustomerClause &from = stored_.customers, &to = wanted_.customers;
        if (!is_same_clause(from, to) || from.has_unique_key != to.has_unique_key || from.ignored != to.ignored)
            propose({set_customers_text(to)}, customer_loss(from, to));
    }

    bool has_same_dedup_key() const {
        return stored_indexes(wanted_.schema.dedup_key) == stored_.schema.dedup_key &&
               wanted_.schema.dedup_if_identical == stored_.schema.dedup_if_identical;
    }

    void propose_ids() {
        if (has_same_dedup_key()) return;
        std::vector<std::string> names;
        for (const int key : wanted_.schema.dedup_key)
            names.push_back(quoted_if_needed(wanted_.schema.columns[static_cast<std::size_t>(key)].name));
        propose({concat("SET DEDUP KEY (", join_with(names, ", "), ") WITHIN ",
                        record::format_duration(wanted_.schema.dedup_within_ms),
                        wanted_.schema.dedup_if_identical ? " IF IDENTICAL" : "")});
    }

    void propose_masks() {
        const std::string lost = lost_masks(stored_.schema, wanted_.schema);
        if (lost.empty() && lost_masks(wanted_.schema, stored_.schema).empty()) return;
        const std::vector<record::Mask>& wanted = wanted_.schema.masks;
        std::vector<record::Mask> omitted = stored_.schema.masks;
        std::erase_if(omitted, [&wanted](const record::Mask& mask) {
            return std::ranges::count(wanted, mask.path, &record::Mask::path) > 0;
        });
        std::vector<std::string> clauses;
        if (!omitted.empty()) clauses.push_back(drop_masks_text(omitted));
        if (!wanted.empty()) clauses.push_back("SET" + masks_text(wanted));
        propose(clauses, lost.empty() ? "" : concat("the MASK of ", lost, " would be removed or weakened"));
    }

    void propose_drops() {
        const bool has_new_column = std::ranges::count(partners_, -1) > 0;
        for (std::size_t s = 0; s < own_columns(stored_); ++s) {
            const record::Column& column = stored_.schema.columns[s];
            if (is_matched(s) || is_kept_(column)) continue;
            std::string loss = concat("column ", column.name, " would be dropped");
            if (has_new_column && column.source == record::ColumnSource::value)
                append_all(loss, " (to rename it instead, give the new column FROM ", quote_string(column.path_text),
                           ")");
            propose({"DROP COLUMN " + quoted_if_needed(column.name)}, std::move(loss));
        }
    }

    const CreateStream& stored_;
    const std::vector<record::Column> listed_;  // the wanted columns as they were written
    CreateStream wanted_;                       // its columns take the paths that they have gained since
    const std::function<bool(const record::Column&)>& is_kept_;
    std::vector<int> partners_;  // by wanted column: the stored one; -1: it is new
    Difference result_;
};

}  // namespace

Result<Difference> difference(const CreateStream& stored, const CreateStream& wanted,
                              const std::function<bool(const record::Column&)>& is_kept) {
    CreateStream whole = wanted;
    if (wanted.query && wanted.schema.columns.empty()) whole.schema = stored.schema;
    keep_stored_clauses(whole, stored);
    if (wanted.query) {
        whole.schema.delay_ms = wanted.query->delay_ms.value_or(whole.schema.delay_ms);
        if (wanted.schema.columns.empty()) whole.retain_ms = stored.retain_ms;  // also if it is compacted
        whole.retain_ms = wanted.query->retain_ms.value_or(whole.retain_ms);
        whole.retain_bytes = wanted.query->retain_bytes.value_or(whole.retain_bytes);
        drop_needless_min(whole);
        whole.retain_min_ms = wanted.query->retain_min_ms.value_or(whole.retain_min_ms);
    }
    // A file that has RETAIN looks as if it said all about retention.
    const bool keeps_max =
        wanted.omitted.max && whole.retain_bytes >= 0 && !(wanted.query && wanted.query->retain_bytes);
    const bool has_retain = !wanted.omitted.retain || (wanted.query && wanted.query->retain_ms);
    const std::string kept_max = keeps_max && has_retain ? format_size(whole.retain_bytes) : "";
    if (stored.schema.may_have_tombstones()) remember_tombstones(whole.schema);
    Difference found = TRY(StreamComparison(stored, std::move(whole), is_kept).run());
    if (!kept_max.empty())
        found.notes.push_back(
            concat("it keeps MAX ", kept_max, ", although the file does not say so. To remove that: ALTER ",
                   stored.is_table ? "TABLE " : "STREAM ", quoted_if_needed(stored.name), " SET MAX NONE"));
    return found;
}

std::string lost_masks(const record::Schema& from, const record::Schema& to) {
    std::string paths;
    for (const record::Mask& mask : missing_masks(from.masks, to.masks))
        append_all(paths, paths.empty() ? "" : ", ", mask.path_text);
    return paths;
}

}  // namespace weir::sql

// It asks the system tables, which have the objects of all shards, with queries such as
//
//   SELECT name, sql FROM sys.plain_views
#include "statement/defining/column_changes.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "os/disk.h"
#include "planner/restate.h"
#include "sql/alter_columns.h"
#include "sql/flow_reads.h"
#include "sql/row_plan.h"
#include "statement/reading/placement.h"
#include "statement/tokens/token_readers.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using ColumnChangeKind = sql::AlterStream::ColumnChange::Kind;
using NamedTexts = std::map<std::string, std::string>;

class ColumnChangeCheck {
  public:
    ColumnChangeCheck(const Run& run, const sql::AlterStream& alter, const catalog::CatalogSnapshot& present,
                      const record::Stream& stream, const record::Schema& next)
        : run_(run), alter_(alter), present_(present), stream_(stream), next_(next), unlimited_(run.caller) {
        unlimited_.streams = {};
    }

    Result<Warnings> run() {
        warn_of_reused_names();
        std::vector<std::string> dropped;
        for (const sql::AlterStream::ColumnChange& change : alter_.changes)
            if (change.kind == ColumnChangeKind::drop) dropped.push_back(change.name);
        TRY(check_hidden_readers(dropped));
        warn_of_calls(dropped);
        // DROP COLUMN changes only the definition, and then frees space.
        const bool retypes =
            std::ranges::count(alter_.changes, ColumnChangeKind::type, &sql::AlterStream::ColumnChange::kind) > 0;
        if (stream_.is_table() && (!alter_.columns.empty() || retypes)) TRY(check_disk_space(run_.context));
        TRY(check_room_for_new_types());
        // The catalog's refusal would name definitions that a limited key may not see.
        if (run_.caller.streams.is_limited() && !apply::check_translated_readers(present_, stream_, next_))
            TRY(run_.context.auth.check_unlimited(run_.caller,
                                                  "changing a type that a definition in PostgreSQL's SQL relies on"));
        warn_of_tokens();
        warn_of_types();
        TRY(check_widened_flows());
        return check_new_names();
    }

    Result<Warnings> check_new_names() {
        renaming_ = apply::renaming_in_queries(stream_, next_);
        if (renaming_.columns.empty()) return std::move(warnings_);
        TRY(check_plain_views());
        TRY(check_sinks_of_views());
        return std::move(warnings_);
    }

    // A limited key must not break a plain view that it does not see, also not through another plain view.
    Status check_hidden_readers(const std::vector<std::string>& dropped) const {
        if (dropped.empty() || !run_.caller.streams.is_limited()) return {};
        // The views that read a column are those that its rename would rewrite.
        sql::Renaming columns = apply::renaming_in_queries(stream_, stream_.schema);
        for (const std::string& name : dropped)
            if (const int c = stream_.schema.column(name); c >= 0)
                columns.columns.push_back({stream_.schema.columns[static_cast<std::size_t>(c)].name, name});
        const std::string all = "SELECT name, sql FROM sys.plain_views";
        const NamedTexts views = TRY(ask(unlimited_, all)), seen = TRY(ask(run_.caller, all));
        std::vector<std::string> readers;
        for (const auto& [name, text] : views)
            if (apply::reads_renamed_column(present_, text, columns)) readers.push_back(name);
        for (std::size_t r = 0; r < readers.size(); ++r) {
            if (!seen.contains(readers[r]))
                return run_.context.auth.check_unlimited(
                    run_.caller, "dropping a column of " + stream_.name + " with views that the key does not see");
            for (const auto& [name, text] : views)
                if (std::ranges::count(readers, name) == 0 && sql::find_named(table_names(text), readers[r]))
                    readers.push_back(name);
        }
        return {};
    }

  private:
    // Returns the first two columns of a query's rows.
    Result<NamedTexts> ask(const auth::Caller& caller, const std::string& text) const {
        NamedTexts found;
        EachRow rows([&found](const auto& row) { found.emplace(row.at(0).text, row.at(1).text); });
        const Request request{.text = text,
                              .rows_max = INT32_MAX,
                              .arrived_us = run_.context.clock.monotonic_us(),
                              .committed = run_.request.committed};
        TRY(read_rows({run_.context, caller, request, rows}, run_.context.own_queries, text, rows));
        return found;
    }
    // A warning that cannot be found out does not hold up the statement.
    NamedTexts ask_for_warning(const std::string& text) const {
        Result<NamedTexts> found = ask(run_.caller, text);
        return found ? std::move(found).value() : NamedTexts();
    }

    static std::string sinks_of(const std::string& relation) {
        return "SELECT name, connection FROM sys.sinks WHERE relation = " + sql::quote_string(relation);
    }
    static std::string names_of(const NamedTexts& objects) {
        std::string names;
        for (const auto& object : objects)
            append_all(names, names.empty() ? "" : ", ", object.first);
        return names;
    }

    // A sink with RETURNING INTO builds its requests from columns. A limited key must not learn the sink's name.
    void warn_of_calls(const std::vector<std::string>& dropped) {
        if (dropped.empty() || !run_.context.declared) return;
        for (const Declared& declared : run_.context.declared(present_)) {
            const Result<sql::Statement> parsed = sql::parse(declared.statement);
            const auto* sink = parsed ? std::get_if<sql::ChangeConnector>(&parsed.value()) : nullptr;
            if (sink == nullptr || !sql::same_word(sink->relation, stream_.name)) continue;
            const sql::CallClauses& call = sink->call;
            for (const std::string& name : dropped) {
                const auto is_it = [&name](const std::string& column) { return sql::same_word(column, name); };
                const auto has_it = [&is_it](const auto& named) { return is_it(named.first); };
                if (is_it(call.body) || std::ranges::any_of(call.path, is_it) ||
                    std::ranges::any_of(call.query, has_it) || std::ranges::any_of(call.members, has_it))
                    warnings_.emplace_back(WarningCode::affects_connector,
                                           concat(run_.caller.streams.is_limited() ? "a sink" : "sink " + sink->name,
                                                  " stops, because its requests use column ", name,
                                                  ". Create the sink again without that column"));
            }
        }
    }

    // A dropped column stays in a sink's target, with its type.
    void warn_of_reused_names() {
        if (stream_.schema.revision == 0 && alter_.changes.empty()) return;  // no column was ever dropped
        for (const sql::AlterStream::NewColumn& added : alter_.columns) {
            const int c = next_.column(added.column.name), old = stream_.schema.column(added.column.name);
            const bool is_name_kept =
                old >= 0 && next_.numbered(stream_.schema.columns[static_cast<std::size_t>(old)].number) >= 0;
            if (c < 0 || is_name_kept) continue;
            const record::Column& column = next_.columns[static_cast<std::size_t>(c)];
            const NamedTexts sinks = ask_for_warning(concat(
                "SELECT s.name, t.value FROM sys.sinks s, json_each(s.column_types) t WHERE s.relation = ",
                sql::quote_string(stream_.name), " AND t.key = ", sql::quote_string(column.name), " AND t.value <> ",
                sql::quote_string(column.declared_type() + (column.is_local ? " LOCAL" : ""))));
            for (const auto& [sink, type] : sinks) {
                if (sql::is_wider(sql::column_of_type(column.name, type), column))
                    warn_of_wider_sinks(stream_.name, names_of(sinks));
                else
                    warnings_.emplace_back(
                        WarningCode::affects_connector,
                        concat("sink ", sink, " stops, because it has written a dropped column ", column.name, " as ",
                               type, ", and the new one is ", column.declared_type(),
                               ". Drop or change that column in its target, then use RESUME SINK ",
                               sql::quoted_if_needed(sink)));
            }
        }
    }

    // A conversion can make two customers' ids equal, such as '0042' and '42'. The server does not know which
    // parameters its tokens fix, so this names all queries that compare the column with one.
    void warn_of_tokens() {
        for (const record::Column& column : next_.columns) {
            const int c = stream_.schema.numbered(column.number);
            if (c < 0) continue;
            const record::Column& old = stream_.schema.columns[static_cast<std::size_t>(c)];
            if (old.declared_type() == column.declared_type() || sql::is_wider(old, column)) continue;
            const auto texts = [this](const char* kinds) {
                const Result<NamedTexts> found = ask(
                    unlimited_, concat("SELECT iif(kind = 'plain_view', name, kind || ' ' || name || coalesce(' (' || "
                                       "nullif(part, '') || ')', '')), sql FROM sys.stored_sql WHERE kind IN ",
                                       kinds));
                return found ? found.value() : NamedTexts();
            };
            const std::vector<std::string> readers = comparing_with_parameter(
                present_, stream_.name, old.name, texts("('query', 'dashboard')"), texts("('plain_view')"));
            if (readers.empty()) continue;
            warnings_.emplace_back(
                WarningCode::changed_values,
                concat("values of ", column.name, " that differ as ", old.declared_type(), " may be equal as ",
                       column.declared_type(),
                       ", such as '0042' and '42' as numbers. A token that fixes one then also reads ",
                       "the rows of the other. Check the ids of your customers, because the column is compared with a ",
                       "parameter in ", run_.caller.streams.is_limited() ? "saved queries" : join_with(readers, ", ")));
        }
    }

    void warn_of_types() {
        for (const record::Column& column : next_.columns) {
            const int old = stream_.schema.numbered(column.number);
            if (old < 0 ||
                stream_.schema.columns[static_cast<std::size_t>(old)].declared_type() == column.declared_type())
                continue;
            // A table's Iceberg sink follows every type.
            const char* const stopping = stream_.is_table() ? " AND statement NOT LIKE '%'') FORMAT iceberg%'" : "";
            const std::string sinks = names_of(ask_for_warning(sinks_of(stream_.name) + stopping));
            if (sinks.empty()) return;
            if (stream_.is_table()) {
                warnings_.emplace_back(
                    WarningCode::affects_connector,
                    concat("a PostgreSQL or ClickHouse sink that has not created its table stops at the new type of ",
                           column.name, ": change that table, then use RESUME SINK. The sinks of ", stream_.name,
                           " are ", sinks));
                continue;
            }
            if (sql::is_wider(stream_.schema.columns[static_cast<std::size_t>(old)], column)) {
                warn_of_wider_sinks(stream_.name, sinks);
                continue;
            }
            warnings_.emplace_back(
                WarningCode::affects_connector,
                concat("a sink that writes typed columns stops at the new type of ", column.name,
                       ": change its target, then use RESUME SINK. The sinks of ", stream_.name, " are ", sinks));
        }
    }

    void warn_of_wider_sinks(const std::string& relation, const std::string& sinks) {
        std::string warning = concat(
            "a PostgreSQL or ClickHouse sink follows a wider type in a table that it has created, and an Iceberg sink "
            "follows a DECIMAL. Any other sink that writes typed columns stops: change its target, then use RESUME "
            "SINK. The "
            "sinks of ",
            relation, " are ", sinks);
        add_once(warnings_, {WarningCode::affects_connector, std::move(warning)});
    }

    // Apply converts all rows in one transaction, which it cannot abandon. SQLite's log gets a copy of the table.
    Status check_room_for_new_types() const {
        const std::vector<sql::ColumnFate> fates = sql::column_fates(stream_.schema, next_, present_.format);
        const auto is_converted = [](const sql::ColumnFate& fate) { return fate.index >= 0 && fate.is_changed; };
        if (!stream_.is_table() || run_.context.disk == nullptr || std::ranges::none_of(fates, is_converted)) return {};
        const auto free_bytes = run_.context.disk->free_bytes(run_.context.catalog.home().data_dir());
        auto sizes = ask(unlimited_, "SELECT name, CAST(bytes AS TEXT) FROM sys.views WHERE name = " +
                                         sql::quote_string(stream_.name));
        if (!free_bytes || !sizes) return {};
        const auto table_bytes = leading_number<std::uint64_t>(sizes.value()[stream_.name]);
        const std::uint64_t needed_bytes = table_bytes + table_bytes / 4 + limits::disk_reserve_bytes / 3;
        if (needed_bytes <= free_bytes.value()) return {};
        return make_error(Errc::disk_full, "a new type rewrites all rows of ", stream_.name, ", which takes about ",
                          needed_bytes / limits::mib + 1, " MiB, but only ", free_bytes.value() / limits::mib,
                          " MiB are free; nothing was changed: free space, then send it again");
    }

    Status check_widened_flows() {
        const std::vector<sql::ColumnFate> fates = sql::column_fates(stream_.schema, next_, present_.format);
        if (std::ranges::none_of(fates, &sql::ColumnFate::is_widened)) return {};
        const auto later = std::make_shared<record::Stream>(stream_);
        later->schema = next_;
        const auto readers = apply::restated_readers(present_, stream_, later);
        if (!readers || readers.value().empty()) return {};  // the catalog says why they cannot follow
        for (std::size_t c = 0; c < fates.size() && !stream_.is_table(); ++c) {
            const record::Column& old = stream_.schema.columns[c];
            if (fates[c].is_widened && fates[c].is_changed && old.rounds())
                warnings_.emplace_back(
                    WarningCode::changed_values,
                    concat("flows keep the values of ", old.name, " that they have read as ", old.declared_type(),
                           ", but a query now gets more places from stored events that have them. "
                           "ALTER MATERIALIZED VIEW ... REBUILD reads those events again"));
        }
        for (const log::Restated& reader : readers.value()) {
            if (reader.flow.is_null()) continue;
            const std::string sinks = names_of(ask_for_warning(sinks_of(reader.name)));
            if (!sinks.empty()) warn_of_wider_sinks(reader.name, sinks);
        }
        return check_disk_space(run_.context);
    }

    // Any plain view of the stream may be in the way, and the refusal would name it.
    Status check_plain_views() const {
        if (!run_.caller.streams.is_limited()) return {};
        const std::string all = "SELECT name, sql FROM sys.plain_views";
        const NamedTexts views = TRY(ask(unlimited_, all)), seen = TRY(ask(run_.caller, all));
        for (const auto& [name, text] : views) {
            const auto reads = sql::query_reads(text, [](std::string_view) { return nullptr; });
            const bool reads_it = reads && (sql::find_named(reads.value().tables, stream_.name) ||
                                            sql::find_named(reads.value().tables, renaming_.changes_table));
            if (reads_it && !seen.contains(name))
                return run_.context.auth.check_unlimited(
                    run_.caller, "renaming a column of " + stream_.name + " with views that the key does not see");
        }
        return {};
    }

    // A sink calls a term of GROUP BY that its view does not select by that term's text.
    Status check_sinks_of_views() const {
        const sql::FindStream find = [this](std::string_view name) { return present_.source(name); };
        for (const auto& flow : present_.views) {
            if (flow.value->kind != apply::FlowKind::view || std::ranges::count(flow.value->sources, stream_.id) == 0)
                continue;
            const sql::CreateView view = TRY(sql::stored_view(flow.value->statement));
            const Result<sql::CreateView> renamed = sql::renamed_in_flow(view, find, renaming_);
            if (!renamed ||
                std::ranges::equal(view.keys, renamed.value().keys, {}, &sql::ViewKey::name, &sql::ViewKey::name))
                continue;
            const NamedTexts sinks = TRY(ask(unlimited_, sinks_of(flow.name)));
            if (sinks.empty()) continue;
            return make_error(Errc::conflict, "view ", flow.name,
                              " groups by the column without selecting it, so its sinks (", names_of(sinks),
                              ") have its name in their keys. Replace the view with one that selects it");
        }
        return {};
    }

    const Run& run_;
    const sql::AlterStream& alter_;
    const catalog::CatalogSnapshot& present_;
    const record::Stream& stream_;
    const record::Schema& next_;
    auth::Caller unlimited_;
    sql::Renaming renaming_;
    Warnings warnings_;
};

}  // namespace

Result<Warnings> check_column_changes(const Run& run, const sql::AlterStream& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr stream = present->stream(alter.name);
    if (stream == nullptr || (alter.changes.empty() && alter.columns.empty() && !alter.is_table)) return Warnings();
    const sql::Statement stored = TRY(sql::parse(stream->statement));
    const auto* create = std::get_if<sql::CreateStream>(&stored);
    const Result<sql::CreateStream> next = create == nullptr ? sql::CreateStream() : sql::altered(*create, alter);
    if (!next) return Warnings();  // the catalog says why
    return ColumnChangeCheck(run, alter, *present, *stream, next.value().schema).run();
}

Result<Warnings> check_column_changes(const Run& run, const sql::AlterView& alter) {
    const auto present = run.context.catalog.snapshot();
    const record::StreamPtr view = present->source(alter.name);
    if (view == nullptr || !view->view) return Warnings();  // the catalog says why
    record::Schema next = view->schema;
    for (const sql::AlterView::Renamed& renamed : alter.renamed)
        if (const int c = next.column(renamed.from); c >= 0)
            next.columns[static_cast<std::size_t>(c)].name = renamed.to;
    const sql::AlterStream none;
    ColumnChangeCheck check(run, none, *present, *view, next);
    std::vector<std::string> dropped;
    dropped.reserve(alter.dropped.size());
    for (const sql::AlterView::Dropped& column : alter.dropped)
        dropped.push_back(column.name);
    TRY(check.check_hidden_readers(dropped));
    return check.check_new_names();
}

}  // namespace weir::statement

#include "planner/restate.h"

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/plain_view.h"
#include "definitions/stored_sql.h"
#include "definitions/stored_stream.h"
#include "definitions/tables.h"
#include "planner/flow_plan.h"
#include "planner/migration.h"
#include "planner/refresh.h"
#include "planner/widening.h"
#include "sql/alter_columns.h"
#include "sql/flow_reads.h"
#include "sql/origin.h"
#include "sql/refresh.h"
#include "sql/row_plan.h"
#include "sql/statement.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

namespace weir::apply {
namespace {

using PrintedList = std::vector<sql::Printed>;

PrintedList only_notes(PrintedList printed, bool wants_notes = true) {
    std::erase_if(printed, [=](const sql::Printed& one) { return sql::is_row_view_note(one) != wants_notes; });
    return printed;
}

// Returns what the flow stores of its expressions once they have the new names or types. Each function plans the flow
// with a given list. They are bound anew, which is right only if today's binder still makes of the old text what is
// stored.
Result<PrintedList> printed_again(const PrintedList& stored, const std::function<Result<FlowPlan>(PrintedList)>& before,
                                  const std::function<Result<FlowPlan>(PrintedList)>& after) {
    PrintedList printed = only_notes(stored);
    const PrintedList running = only_notes(TRY(before(stored)).printed, false);
    const auto is_same = [](const sql::Printed& a, const sql::Printed& b) {
        return a.written == b.written && a.type == b.type && a.sql == b.sql;
    };
    if (!std::ranges::equal(running, only_notes(TRY(before(printed)).printed, false), is_same))
        return Error{Errc::conflict, "it keeps the rules of an earlier version, which this one would not write again"};
    std::ranges::move(only_notes(TRY(after(printed)).printed, false), std::back_inserter(printed));
    return printed;
}

// These return what plans the flow with a given list. Their arguments outlive it.
auto planner(const sql::CreateView& view, const std::string& root, const sql::FindStream& find) {
    return [&view, &root, &find](PrintedList printed) {
        sql::CreateView planned = view;
        planned.printed = std::move(printed);
        return plan_flow(*find(root), planned, find);
    };
}

auto planner(const sql::CreateStream& stream, const sql::FindStream& find) {
    return [&stream, &find](PrintedList printed) {
        sql::CreateStream planned = stream;
        planned.query->printed = std::move(printed);
        return plan_flow(planned, find);
    };
}

// Returns the statement of a flow whose sources have wider types. Errors: conflict, too_large.
Result<std::string> widened_statement(const Definitions& present, const ViewDefinition& flow,
                                      const sql::FindStream& after) {
    const sql::FindStream before = [&present](std::string_view name) { return present.source(name); };
    std::string statement;
    if (flow.kind == FlowKind::view) {
        sql::CreateView view = TRY(sql::stored_view(flow.statement));
        const std::string root = present.root_stream(flow.name)->name;
        const PrintedList printed =
            TRY(printed_again(view.printed, planner(view, root, before), planner(view, root, after)));
        const FlowPlan plan = TRY(planner(view, root, after)(printed));
        TRY(check_same_results(TRY(planner(view, root, before)(view.printed)), plan));
        if (view.semantics >= since::printed_expressions)
            view.printed = view.is_row_view ? plan.printed : printed;  // with its columns' types
        statement = sql::definition(std::move(view));
    } else {
        const sql::CreateStream old = TRY(stored_stream(flow.name, flow.statement));
        sql::CreateStream next = old;
        TRY(widen_columns(next, before, after));
        const PrintedList printed = TRY(printed_again(old.query->printed, planner(old, before), planner(next, after)));
        if (next.query->semantics >= since::printed_expressions) next.query->printed = printed;
        TRY(check_same_results(TRY(plan_flow(old, before)), TRY(plan_flow(next, after))));
        statement = sql::definition(std::move(next));
    }
    TRY(sql::check_length(statement, "with the new types"));
    return statement;
}

class Restater {
  public:
    Restater(const Definitions& present, const record::Stream& from, const record::StreamPtr& to)
        : present_(present),
          renaming_(renaming_in_queries(from, to->schema)),
          before_([&present](std::string_view name) { return present.source(name); }),
          after_([this, to](std::string_view name) { return same_text(name, to->name) ? to : before_(name); }) {}

    Result<std::string> statement_of(const ViewDefinition& flow) const {
        std::string statement = TRY(flow.kind == FlowKind::view ? of_view(flow) : of_stream(flow));
        TRY(sql::check_length(statement, "with the new names"));
        return statement;
    }

    const sql::Renaming& renaming() const { return renaming_; }

  private:
    Result<std::string> of_view(const ViewDefinition& flow) const {
        const sql::CreateView old = TRY(sql::stored_view(flow.statement));
        sql::CreateView next = TRY(sql::renamed_in_flow(old, before_, renaming_));
        if (sql::definition(next) == sql::definition(old)) return flow.statement;
        const record::StreamPtr root = present_.root_stream(old.stream);
        if (root == nullptr) return Error{Errc::conflict, "what it reads is being dropped"};
        const PrintedList printed =
            TRY(printed_again(old.printed, planner(old, root->name, before_), planner(next, root->name, after_)));
        if (next.semantics >= since::printed_expressions) next.printed = printed;
        return sql::definition(std::move(next));
    }

    Result<std::string> of_stream(const ViewDefinition& flow) const {
        const sql::CreateStream old = TRY(stored_stream(flow.name, flow.statement));
        if (!old.query) return flow.statement;
        sql::CreateStream next = old;
        next.query = TRY(sql::renamed_in_flow(*old.query, before_, renaming_));
        if (sql::definition(next) == sql::definition(old)) return flow.statement;
        const PrintedList printed =
            TRY(printed_again(old.query->printed, planner(old, before_), planner(next, after_)));
        if (next.query->semantics >= since::printed_expressions) next.query->printed = printed;
        return sql::definition(std::move(next));
    }

    const Definitions& present_;
    const sql::Renaming renaming_;
    const sql::FindStream before_, after_;
};

// Whether the text reads a column that this statement drops, and whose name goes to another column.
bool reads_displaced_column(const sql::BoundSql& text, Relations& relations, const sql::Renaming& renaming) {
    const auto is_displaced = [&](const sql::ColumnRead& read) {
        const auto* taker = sql::find_named(renaming.columns, read.column, &sql::Renaming::Column::to);
        return taker != nullptr && renaming.new_name(read) == nullptr &&
               renaming.new_name({read.table, {}, taker->from}) != nullptr;
    };
    const auto reads = sql::query_reads(sql::respelled_statement(text.sql).value_or(text.sql),
                                        [&relations](std::string_view name) { return relations.find(name); });
    return reads && std::ranges::any_of(reads.value().columns, is_displaced);
}

// Returns the object with the new names. A text that is already broken or cannot be rewritten stays as it is, and its
// binding records the rename. `followed` gets the reason why a text cannot be rewritten. If the caller passes an error
// in `followed`, no text is rewritten.
StoredSql renamed_object(StoredSql object, Relations& relations, const sql::Renaming& renaming, Status& followed) {
    constexpr std::size_t earlier_texts_max = 4;
    const bool may_follow = followed.has_value();
    if (object.has_tokens()) object.digest = object.token_digest();
    for (StoredText& text : object.texts) {
        const bool works = !relations.drift(text.bound) && !reads_displaced_column(text.bound, relations, renaming);
        if (works) text.bound = relations.bind(text.bound);
        const Result<sql::BoundSql> next = text.bound.restated(renaming);
        text.bound.note(renaming);
        for (sql::BoundSql& earlier : text.earlier)
            earlier.note(renaming);
        if (works && !next) followed = next.error();
        if (!works || !next || !may_follow) continue;
        if (next.value().sql != text.bound.sql) text.earlier.push_back(text.bound);
        // The first text is always kept, because it is what the author wrote.
        if (text.earlier.size() > earlier_texts_max) text.earlier.erase(text.earlier.begin() + 1);
        text.bound = next.value();
    }
    return object;
}

// Both arguments must outlive the result.
Relations relations_in(const Definitions& present, sql::TableShape& shape) {
    return {query_shapes(present, shape), [&present](std::string_view name) { return present.source(name); },
            [&present](const std::string& name) { return bound_plain_view(*present.objects, name); }};
}

// Returns the statement of a refreshed view with the new names. Its query is renamed by the rules of stored SQL.
Result<std::string> renamed_in_refreshed(const Definitions& present, const ViewDefinition& flow,
                                         const sql::Renaming& renaming) {
    sql::TableShape shape;
    Relations relations = relations_in(present, shape);
    sql::CreateView view = TRY(sql::stored_view(flow.statement));
    StoredSql object{find_catalog_kind(refresh_kind_name), flow.name, {}, {{"", binding_of_refreshed(view)}}};
    for (const sql::Printed& first : sql::notes_in(view, sql::printed_first_binding))
        object.texts[0].earlier.push_back(TRY(decode_binding(first.type)));
    Status followed;
    const StoredText text = renamed_object(std::move(object), relations, renaming, followed).texts[0];
    TRY(std::move(followed));
    set_binding_of_refreshed(view, text.bound);
    if (!text.earlier.empty())
        sql::set_note(view, std::string(sql::printed_first_binding), encode_binding(text.earlier[0]));
    std::string statement = sql::definition(std::move(view));
    TRY(sql::check_length(statement, "with the new names"));
    return statement;
}

// Returns the dropped columns that only declared a member, which their name can still read through `payload`.
std::vector<std::string> undeclared_members(const record::Schema& from, const record::Schema& to) {
    std::vector<std::string> names;
    const int payload = to.column("payload");
    if (payload < 0 || to.columns[static_cast<std::size_t>(payload)].path_text != "$") return names;
    for (const record::Column& column : from.columns)
        if (column.number != 0 && to.numbered(column.number) < 0 && column.paths().size() == 1 &&
            column.path.size() == 1 && column.path[0].name == column.name)
            names.push_back(column.name);
    return names;
}

// Only a plain view can be an obstacle. Any writer can save the others, so they must not hold up a rename.
void restate_stored_sql(const Definitions& present, const sql::Renaming& renaming,
                        const std::vector<std::string>& undeclared, std::vector<log::Restated>& readers,
                        std::vector<std::string>& obstacles) {
    sql::TableShape shape;
    Relations relations = relations_in(present, shape);
    const auto fits = [](const StoredSql& one) {
        return check_object(*one.kind, one.name, one.stored(), format_newest);
    };
    for (const StoredSql& object : StoredSql::all(*present.objects, renaming.table)) {
        const bool is_view = object.kind->name == plain_view_kind_name;
        Status followed;
        StoredSql next = renamed_object(object, relations, renaming, followed);
        for (StoredText& text : next.texts)
            for (const std::string& column : undeclared)
                text.bound.note_undeclared(renaming.table, column);
        const auto is_same = [](const StoredText& a, const StoredText& b) {
            const auto notes = [](const sql::BoundSql::Table& one) { return std::tie(one.renamed, one.undeclared); };
            return a.bound.sql == b.bound.sql && a.bound.meanings() == b.bound.meanings() &&
                   std::ranges::equal(a.bound.tables, b.bound.tables, {}, notes, notes);
        };
        if (followed && std::ranges::equal(object.texts, next.texts, is_same)) continue;
        if (Status size = fits(next); !size)
            next = renamed_object(object, relations, renaming, followed = std::move(size));
        if (is_view && !followed)
            obstacles.push_back(concat(object.name, " cannot follow: ", followed.error().detail));
        else
            readers.push_back(next.restatement());
    }
}

Result<std::vector<std::string>> translated_readers(const Definitions& present, const record::Stream& stream,
                                                    const std::string& column, bool only_dividing) {
    const auto counts = [=](std::string_view text) { return !only_dividing || sql::has_operator(text, "/"); };
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    const auto is_it = [&](const sql::ColumnRead& read) { return read.table == stream.name && read.column == column; };
    std::vector<std::string> readers;
    for (const auto& named : present.views) {
        const ViewDefinition& flow = *named.value;
        if (std::ranges::count(flow.sources, stream.id) == 0 || !counts(flow.statement)) continue;
        const std::string origin = flow.kind == FlowKind::view ? TRY(sql::stored_view(flow.statement)).origin
                                                               : TRY(stored_stream(flow.name, flow.statement)).origin;
        if (!origin.empty() && std::ranges::any_of(TRY(reads_of(flow, find)), is_it)) readers.push_back(flow.name);
    }
    sql::Renaming read = renaming_in_queries(stream, stream.schema);
    read.columns.push_back({column, column});
    const auto relies_on_it = [&](const StoredText& one) {
        const std::string& text = one.bound.sql;
        return !sql::origin_in_comment(text).empty() && counts(text) && reads_renamed_column(present, text, read);
    };
    for (const StoredSql& object : StoredSql::all(*present.objects, stream.name))
        if (std::ranges::any_of(object.texts, relies_on_it)) readers.push_back(object.name);
    return readers;
}

}  // namespace

Status check_translated_readers(const Definitions& present, const record::Stream& from, const record::Schema& to) {
    for (const record::Column& old : from.schema.columns) {
        // A mirror replaces a column by one of the same name.
        const int numbered = to.numbered(old.number), c = numbered >= 0 ? numbered : to.column(old.name);
        if (c < 0) continue;
        const record::Column& now = to.columns[static_cast<std::size_t>(c)];
        const bool gets_fractions =
            old.written_type() == record::ColumnType::integer && now.written_type() == record::ColumnType::real;
        if (!gets_fractions && old.is_local == now.is_local) continue;
        const std::vector<std::string> readers = TRY(translated_readers(present, from, old.name, gets_fractions));
        if (readers.empty()) continue;
        const char* const as = gets_fractions ? "an integer in a division"
                               : old.is_local ? "a time without a zone"
                                              : "a time with a zone";
        return make_error(Errc::conflict, join_with(readers, ", "),
                          " came from the PostgreSQL port, and would go on treating ", old.name, " as ", as,
                          ". Drop what is in the way, and create it again afterwards");
    }
    return {};
}

sql::FindShape query_shapes(const Definitions& present, sql::TableShape& shape) {
    return [&present, &shape](std::string_view name) -> const sql::TableShape* {
        const auto identified = [&](const record::Stream& source, sql::TableShape columns) {
            shape = std::move(columns);
            shape.identities = sql::column_identities(source);
            return &shape;
        };
        if (const record::StreamPtr source = present.source(name))
            return identified(*source, sql::source_shape(*source));
        if (!lower_ascii(name).ends_with(changes_suffix)) return nullptr;
        const record::StreamPtr table = present.source(name.substr(0, name.size() - changes_suffix.size()));
        if (table == nullptr || table->primary_key.empty() || table->view) return nullptr;
        return identified(*table, sql::stream_shape(concat(table->name, changes_suffix), table->schema));
    };
}

sql::Renaming renaming_in_queries(const record::Stream& from, const record::Schema& to) {
    sql::Renaming renaming = sql::renaming_of(from, to);
    if (from.is_table()) renaming.changes_table = concat(from.name, changes_suffix);
    return renaming;
}

bool reads_renamed_column(const Definitions& present, const std::string& query, const sql::Renaming& renaming) {
    sql::TableShape shape;
    const auto reads = sql::query_reads(query, query_shapes(present, shape));
    return reads && std::ranges::any_of(reads.value().columns, [&renaming](const sql::ColumnRead& read) {
               return renaming.new_name(read) != nullptr;
           });
}

Result<std::vector<log::Restated>> restated_readers(const Definitions& present, const record::Stream& from,
                                                    const record::StreamPtr& to, bool migrates) {
    std::vector<log::Restated> readers;
    if (migrates) readers = TRY(migrated_flows(present, from, to));
    const auto widen = [&present](const ViewDefinition& flow, const sql::FindStream& after) {
        return widened_statement(present, flow, after);
    };
    for (WidenedFlow& widened : migrates ? std::vector<WidenedFlow>() : TRY(widened_flows(present, from, to, widen))) {
        const record::StreamPtr own = present.stream(widened.flow->name);
        const std::uint64_t version = own == nullptr ? crc32c(0, widened.flow->statement) : own->version;
        readers.push_back({widened.flow->id, widened.flow->name, version, std::move(widened.statement)});
    }
    const Restater restater(present, from, to);
    const bool renames = !restater.renaming().columns.empty();
    const std::vector<std::string> undeclared = undeclared_members(from.schema, to->schema);
    if (!renames && undeclared.empty()) return readers;
    std::vector<std::string> obstacles;
    const auto add = [&](log::Restated reader, const std::string& before, const Result<std::string>& text) {
        if (!text) obstacles.push_back(concat(reader.name, " cannot follow: ", text.error().detail));
        if (!text || text.value() == before) return;
        reader.text = text.value();
        readers.push_back(std::move(reader));
    };
    for (const auto& named : present.views) {
        const ViewDefinition& flow = *named.value;
        if (!renames || flow.id == from.id || std::ranges::count(flow.sources, from.id) == 0 ||
            std::ranges::count(readers, flow.id, &log::Restated::flow) > 0)
            continue;
        const record::StreamPtr own = present.stream(flow.name);
        add({flow.id, flow.name, own == nullptr ? crc32c(0, flow.statement) : own->version, {}}, flow.statement,
            flow.traits().is_recomputed ? renamed_in_refreshed(present, flow, restater.renaming())
                                        : restater.statement_of(flow));
    }
    restate_stored_sql(present, restater.renaming(), undeclared, readers, obstacles);
    std::size_t bytes = 0;
    for (const log::Restated& reader : readers)
        bytes += reader.name.size() + reader.text.size();
    if (bytes > limits::body_bytes_max)
        return Error{Errc::too_large, "the readers of the column have more than 64 MiB of SQL: drop some first"};
    if (obstacles.empty()) return readers;
    return make_error(Errc::conflict, join_with(obstacles, "; "),
                      ". Choose another name, or replace or drop what is in the way");
}

}  // namespace weir::apply

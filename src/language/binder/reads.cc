#include "binder/reads.h"

#include "binder/binder.h"
#include "binder/edits.h"
#include "binder/staging_columns.h"
#include "binder/stored_expression.h"
#include "binder/tokens.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

using By = ColumnRead::By;

TableShape with_new_names(TableShape shape, const Renaming& renaming) {
    for (auto& column : shape.columns)
        if (const std::string* name = renaming.new_name({shape.name, {}, column.first})) column.first = *name;
    return shape;
}

TableShape with_hidden_staging_columns(TableShape shape) {
    const auto shown_end = shape.columns.end() - static_cast<std::ptrdiff_t>(shape.hidden);
    const auto is_lasting = [](const auto& column) { return !is_staging_name(column.first); };
    const auto staged = std::stable_partition(shape.columns.begin(), shown_end, is_lasting);
    shape.hidden += static_cast<std::size_t>(shown_end - staged);
    return shape;
}

// Checks that a text reads, after the renaming, exactly the columns that it read before.
Status check_same_reads(std::vector<ColumnRead> before, const std::vector<ColumnRead>& after,
                        const Renaming& renaming) {
    for (ColumnRead& read : before)
        if (const std::string* name = renaming.new_name(read)) read.column = *name;
    const auto is_same = [](const ColumnRead& a, const ColumnRead& b) {
        return a.table == b.table && a.qualifier == b.qualifier && a.column == b.column && a.member == b.member;
    };
    if (std::ranges::equal(before, after, is_same)) return {};
    return name_is_taken();
}

std::vector<Edit> name_edits(const std::vector<ColumnRead>& reads, const Renaming& renaming) {
    std::vector<Edit> edits;
    for (const ColumnRead& read : reads) {
        const std::string* name = renaming.new_name(read);
        if (name == nullptr) continue;
        if (read.by == By::name)
            edits.push_back({Edit::Order::opens, read.name.from, read.name.to, quoted_if_needed(*name)});
        if (read.by == By::member)  // only the columns of `payload` can be named without it
            edits.push_back({Edit::Order::opens, read.name.from, read.name.from, quoted_if_needed(*name) + "."});
    }
    return edits;
}

std::vector<NamedShape> with_new_names(std::span<const NamedShape> sources, const Renaming& renaming) {
    std::vector<NamedShape> later;
    later.reserve(sources.size());
    for (const NamedShape& source : sources)
        later.push_back({source.qualifier, with_new_names(source.shape, renaming)});
    return later;
}

// Returns the list of items that the star of `renamed` stands for.
std::string star_written_out(const std::vector<ColumnRead>& reads, const ColumnRead& renamed,
                             const Renaming& renaming) {
    std::vector<const ColumnRead*> own;
    for (const ColumnRead& read : reads)
        if (read.by == By::star && read.name == renamed.name) own.push_back(&read);
    const bool is_bare = renamed.name.to == renamed.name.from + 1 && own.front()->qualifier == own.back()->qualifier;
    std::string list;
    for (const ColumnRead* read : own) {
        const std::string* name = renaming.new_name(*read);
        append_all(list, list.empty() ? "" : ", ",
                   is_bare || read->qualifier.empty() ? "" : quoted_if_needed(read->qualifier) + ".",
                   name == nullptr ? "" : quoted_if_needed(*name) + " AS ", quoted_if_needed(read->column));
    }
    return list;
}

}  // namespace

Result<Reads> query_reads(std::string_view text, const FindShape& find) {
    const auto parsed = TRY(read_query(text, syntax::Grammar::weir));
    return binder::query_reads(parsed.tree, *parsed.root, find, false);
}

std::optional<std::string> starred_source(std::string_view query) {
    if (!same_word(first_word(query), "SELECT")) return std::nullopt;  // VALUES may be long
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const syntax::Select& select = *parsed.value().root->selects[0];
    if (select.is_distinct || select.items[0].value != nullptr || !select.items[0].table.empty()) return std::nullopt;
    return select.items.size() == 1 && !select.from.empty() ? select.from[0].name : "";
}

Result<Reads> expression_reads(std::string_view text, std::span<const NamedShape> sources) {
    const auto parsed = TRY(stored_expression(text));
    return binder::expression_reads(parsed.tree, *parsed.root, sources);
}

std::optional<ColumnRead> copied_column(std::string_view text, std::span<const NamedShape> sources) {
    const auto parsed = stored_expression(text);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    const syntax::Expr& whole = parsed.value().root->bare();
    const Reads reads = binder::expression_reads(tree, whole, sources);
    if (reads.columns.size() != 1 || reads.columns[0].value != TextSpan{tree.begin(whole.span), tree.end(whole.span)})
        return std::nullopt;
    return reads.columns[0];
}

TableShape source_shape(const record::Stream& source) {
    TableShape shape = stream_shape(source.name, source.schema);
    if (!source.is_table()) return shape;
    shape.columns.resize(source.schema.columns.size() - 1);  // without _deleted
    shape.hidden = 0;
    for (std::size_t c = 0; source.view && c < source.view->types.size(); ++c)
        if (is_days_type(source.view->types[c]) || source.view->types[c] == some_total)
            shape.columns[c].second = source.view->types[c];
    return shape;
}

const std::string* Renaming::new_name(const ColumnRead& read) const {
    const bool is_of_it = !read.table.empty() && (read.table == table || read.table == changes_table);
    const Column* renamed = is_of_it ? find_named(columns, read.column, &Column::from) : nullptr;
    return renamed == nullptr ? nullptr : &renamed->to;
}

Result<std::string> renamed_in_expression(std::string_view text, std::span<const NamedShape> sources,
                                          const Renaming& renaming) {
    const Reads before = TRY(expression_reads(text, sources));
    std::string renamed = with_names(text, before.columns, renaming);
    const Reads after = TRY(expression_reads(renamed, with_new_names(sources, renaming)));
    TRY(check_same_reads(before.columns, after.columns, renaming));
    return renamed;
}

Result<std::string> renamed_in_query(std::string_view text, const FindShape& find, const Renaming& renaming,
                                     bool is_view) {
    const auto parsed = TRY(read_query(text, syntax::Grammar::weir));
    const auto reads_in = [&](const auto& query, bool has_new_names, bool hides_staging) {
        TableShape last;
        const FindShape shapes = [&](std::string_view name) -> const TableShape* {
            const TableShape* shape = find(name);
            if (shape == nullptr) return nullptr;
            const bool is_renamed = shape->name == renaming.table || shape->name == renaming.changes_table;
            last = hides_staging && is_renamed ? with_hidden_staging_columns(*shape) : *shape;
            if (has_new_names) last = with_new_names(std::move(last), renaming);
            return &last;
        };
        return binder::query_reads(query.tree, *query.root, shapes, is_view).columns;
    };
    // A star is never written out with a staging column, or because of one. A materialized view has fixed columns.
    const std::vector<ColumnRead> before = reads_in(parsed, false, !is_view);
    const bool has_using = std::ranges::count(before, By::join, &ColumnRead::by) > 0;
    std::vector<Edit> edits = name_edits(before, renaming);
    for (const ColumnRead& read : before) {
        if (renaming.new_name(read) == nullptr) continue;
        if (read.by == By::join || (read.by == By::star && has_using))
            return Error{Errc::conflict, "it joins with USING or NATURAL, which go by names: write ON"};
        if (!read.is_sure)
            return make_error(Errc::conflict, "it reads ", read.column,
                              " beside a table whose columns are not known here: write ", read.qualifier, ".",
                              read.column);
        if (read.by == By::star && std::ranges::count(edits, read.name.from, &Edit::from) == 0)
            edits.push_back(
                {Edit::Order::opens, read.name.from, read.name.to, star_written_out(before, read, renaming)});
    }
    keep_item_names(parsed.tree, edits, is_view);
    std::string renamed = apply_edits(text, 0, text.size(), edits).sql;
    const auto again = TRY(read_query(renamed, syntax::Grammar::weir));
    TRY(check_same_reads(before, reads_in(again, true, !is_view), renaming));
    const auto is_staged = [](const Renaming::Column& column) { return is_staging_name(column.from); };
    if (std::ranges::none_of(renaming.columns, is_staged)) return renamed;
    // The column that a star gains must not capture a name or join a NATURAL JOIN.
    std::vector<ColumnRead> named = before, named_later = reads_in(again, true, false);
    for (std::vector<ColumnRead>* reads : {&named, &named_later})
        std::erase_if(*reads, [](const ColumnRead& read) { return read.by == By::star; });
    TRY(check_same_reads(std::move(named), named_later, renaming));
    return renamed;
}

std::string with_names(std::string_view text, const std::vector<ColumnRead>& reads, const Renaming& renaming) {
    std::vector<Edit> edits = name_edits(reads, renaming);
    return apply_edits(text, 0, text.size(), edits).sql;
}

Error name_is_taken() {
    return {Errc::conflict, "the new name already means something else there"};
}

}  // namespace weir::sql

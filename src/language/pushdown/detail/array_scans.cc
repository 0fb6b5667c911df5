// Moves json_each into a source (window_scans.h), which has a row for each element:
//
//   SELECT e.value, count(*) FROM s, json_each(s.tags) e WHERE n > 5 GROUP BY 1
//   SELECT s."source value" AS value, count(*) FROM source AS s WHERE 1 GROUP BY 1
//
// The source has the columns of the stream, and takes the conditions on those. query/scan/feeds.cc computes its rows.
#include "binder/tokens.h"
#include "pushdown/detail/pushed_statement.h"
#include "pushdown/detail/window_scans.h"
#include "record/json_look_up.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t array_sources_max = 8;

// Plans the first two tables of a FROM as one source.
class ArrayPlanner {
  public:
    ArrayPlanner(const PushedStatement& statement, const ScannedSelect& select, const TableShape& read,
                 WindowScans::Source& source)
        : statement_(statement),
          select_(select),
          table_(select.select.from[0]),
          each_(select.select.from[1]),
          read_(read),
          shape_(source.shape),
          scan_(source.scan),
          terms_(statement.scanned(select, table_, read), statement.catalog, scan_) {}

    // Returns the edits of the statement. None: SQLite unnests the array.
    std::vector<Edit> plan(const PushdownCatalog::Stream& stream) {
        const ScanNode array = scan_node(each_.args[0]);
        if (!terms_.is_term(array) || !terms_[array].has_input || !joins_all_elements() || finds_rows(stream) ||
            !replace_names())
            return {};
        scan_.array = terms_.term(array);
        scan_.keeps_empty_arrays = each_.join == syntax::Join::left;
        for (std::size_t column = 0; column < read_.columns.size(); ++column)
            scan_.outputs.push_back({.term = terms_.column_term(column), .name = read_.columns[column].first});
        shape_.columns = read_.columns;
        for (const std::string_view name : PushedScan::element_columns) {
            scan_.outputs.push_back({.name = concat(scan_.name, " ", name)});
            shape_.columns.emplace_back(scan_.outputs.back().name, "");
        }
        shape_.hidden = read_.hidden + PushedScan::element_columns.size();
        scan_.shown_outputs = shape_.columns.size() - shape_.hidden;
        for (const ScanNode test : conjuncts(select_.select.where)) {
            if (!terms_[test].is_own) continue;
            terms_.add_condition(test);
            edits_.push_back(terms_.replace(test, "1"));
        }
        edits_.push_back(replacing(statement_.tree, {table_.span.first, each_.on ? each_.on->span.last : each_.end},
                                   concat(quoted_name(scan_.name), " AS ", quoted_name(table_.qualifier()))));
        return std::move(edits_);
    }

  private:
    bool joins_all_elements() const {
        const ScanNode on = scan_node(each_.on);
        const bool is_true = on == nullptr || (on->kind == syntax::Kind::number && on->text == "1") ||
                             (on->span.last == on->span.first + 1 && terms_.is_constant(on) &&
                              statement_.tree.tokens[on->span.first].is_word("true"));
        return is_true && !select_.has_right_join && !select_.shares_names;
    }

    // Whether SQLite may find the few rows that it needs without a scan, also for the SELECT around this one.
    bool finds_rows(const PushdownCatalog::Stream& stream) const {
        std::vector<std::size_t> compared;
        for (const ScanNode test : PushedStatement::restricting(select_, table_)) {
            const bool equates = test->is(syntax::Op::equal) || test->kind == syntax::Kind::in_list ||
                                 test->kind == syntax::Kind::in_query;
            for (const ScanNode side : operands_of(test))
                if (equates || is_offset(terms_[side].column)) compared.push_back(terms_[side].column);
        }
        if (select_.query.span.first > 0 && !statement_.names.source_of(table_).scope->select.is_distinct) {
            if (std::ranges::count(select_.items, nullptr) > 0 && !stream.key.empty()) return true;
            for (const ScanNode item : select_.items)
                if (item != nullptr) compared.push_back(terms_[item].column);
        }
        const auto is_compared = [&compared](int column) {
            return std::ranges::count(compared, static_cast<std::size_t>(column)) > 0;
        };
        return std::ranges::any_of(compared, [this](std::size_t column) { return is_offset(column); }) ||
               (stream.is_table ? std::ranges::any_of(stream.key, is_compared)
                                : !stream.key.empty() && std::ranges::all_of(stream.key, is_compared));
    }
    bool is_offset(std::size_t column) const {
        return column != ScanTerms::none && read_.columns[column].first == "_offset";
    }

    // False: the statement reads a column of json_each that the source lacks, or a name would change its meaning.
    bool replace_names() {
        const std::vector<syntax::Item>& items = select_.select.items;
        for (const syntax::Item& item : items)
            if (item.value == nullptr && (item.table.empty() || same_word(item.table.back().text, each_.qualifier())))
                return false;
        for (const auto& entry : statement_.names.references()) {
            const std::vector<const QueryNames::Column*>& columns = entry.second.columns;
            if (std::ranges::count(columns, &each_, &QueryNames::Column::table) == 0) continue;
            const std::string& name = columns[0]->name;
            const auto is_it = [&](const syntax::Item& item) {
                return !item.alias && scan_node(item.value) == entry.first;
            };
            const auto has_name = [&name](const syntax::Item& item) {
                return item.alias && same_word(*item.alias, name);
            };
            // ORDER BY would take the item that gets this name for the one that has it now.
            if (columns.size() > 1 || std::ranges::count(PushedScan::element_columns, name) == 0 ||
                (std::ranges::any_of(items, is_it) && std::ranges::any_of(items, has_name)))
                return false;
            edits_.push_back(replacing(statement_.tree, entry.first->span, quoted_name(concat(scan_.name, " ", name))));
            for (const syntax::Select& select : statement_.tree.selects)
                if (const auto item = std::ranges::find_if(select.items, is_it); item != select.items.end()) {
                    const std::size_t end = statement_.tree.end(item->span);
                    edits_.push_back({Edit::Order::names, end, end, " AS " + quoted_name(name)});
                }
        }
        return true;
    }

    const PushedStatement& statement_;
    const ScannedSelect& select_;
    const syntax::Table &table_, &each_;
    const TableShape& read_;
    TableShape& shape_;
    PushedScan& scan_;
    ScanTerms terms_;
    std::vector<Edit> edits_;
};

}  // namespace

WindowScans plan_array_scans(const std::string& sql, const PushdownCatalog& catalog) {
    const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
    if (!parsed) return {};
    const syntax::Tree& tree = parsed.value().tree;
    const QueryNames names(tree, *parsed.value().root, catalog.find);
    const PushedStatement statement{sql, tree, *parsed.value().root, catalog, names};
    WindowScans planned;
    std::vector<Edit> edits;
    for (const QueryNames::Scope& scope : names.scopes()) {
        const std::vector<syntax::Table>& from = scope.select.from;
        if (from.size() < 2 || from[1].form != syntax::Table::Form::function || !same_word(from[1].name, "json_each") ||
            from[1].args.size() != 1 || planned.sources.size() == array_sources_max || !names.is_closed(scope.query))
            continue;
        const std::optional<ScannedSelect> select = ScannedSelect::of(scope.query, scope.select);
        const std::optional<TableShape> read = select ? names.source_of(from[0]).shape : std::nullopt;
        const auto stream = read ? catalog.stream_or_table(read->name) : std::nullopt;
        if (!select || !read || !stream || stream->is_small) continue;
        WindowScans::Source source;
        source.shape.name = source.scan.name = concat(pushed_prefix, "elements ", planned.sources.size());
        source.scan.stream = read->name;
        source.scan.columns = read->columns.size();
        source.scan.reads_table = stream->is_table;
        const std::vector<Edit> own = ArrayPlanner(statement, *select, *read, source).plan(*stream);
        edits.insert(edits.end(), own.begin(), own.end());
        if (!own.empty()) planned.sources.push_back(std::move(source));
    }
    keep_names(tree, edits);
    planned.sql = apply_edits(sql, 0, sql.size(), edits).sql;
    return planned;
}

std::optional<std::string> split_array_paths(const std::string& sql, const syntax::Tree& tree) {
    std::vector<Edit> edits;
    for (const syntax::Expr& read : tree.exprs) {
        if (!(read.is(syntax::Op::member) || read.is(syntax::Op::member_value) || read.is_call("json_extract")) ||
            read.args.size() != 2)
            continue;
        const syntax::Expr &document = read.args[0]->bare(), &path = read.args[1]->bare();
        const std::size_t index = path.text.find('[');
        if (document.kind != syntax::Kind::column || path.kind != syntax::Kind::string ||
            !path.text.starts_with("$.") || index == std::string::npos || path.text.find('"') < index ||
            !record::parse_sql_path(path.text))
            continue;
        edits.push_back(
            replacing(tree, document.span,
                      concat("(", tree.text(document.span), " -> ", quote_string(path.text.substr(0, index)), ")")));
        edits.push_back(replacing(tree, path.span, quote_string("$" + path.text.substr(index))));
    }
    if (edits.empty()) return std::nullopt;
    keep_names(tree, edits);
    return apply_edits(sql, 0, sql.size(), edits).sql;
}

}  // namespace weir::sql

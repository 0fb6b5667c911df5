#include "binder/search_calls.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/reason.h"
#include "binder/companions.h"
#include "binder/edits.h"
#include "binder/reads.h"
#include "binder/search.h"
#include "binder/search/terms.h"
#include "binder/tokens.h"
#include "record/event_fields.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::sql {
namespace {

bool is_search_call(const syntax::Expr& expr) {
    return expr.is_call("search");
}

// The translation from PostgreSQL's dialect gives the session's zone as search(text AT TIME ZONE 'zone').
const syntax::Expr* search_zone(const syntax::Expr& call) {
    if (call.args.empty() || call.args[0]->kind != syntax::Kind::at_time_zone) return nullptr;
    const syntax::Expr* zone = call.args[0]->args[1];
    return zone->kind == syntax::Kind::string ? zone : nullptr;
}

const syntax::Expr* search_argument(const syntax::Expr& call) {
    const syntax::Expr* given = call.args.empty() ? &call : &call.args[0]->bare();
    if (search_zone(call) != nullptr) given = &given->args[0]->bare();
    while (given->kind == syntax::Kind::cast)  // drivers add one
        given = &given->args[0]->bare();
    return given;
}

// Returns the relation that a call searches, with only the columns that it may read.
Result<NamedShape> searched_relation(const syntax::Tree& tree, const syntax::Expr& call,
                                     std::vector<NamedShape> sources) {
    for (NamedShape& source : sources)  // the shape of dead letters leaves out their hidden columns
        if (source.shape.hidden == 0 && companion_suffix(source.shape.name) == dead_letters_suffix)
            source.shape.columns.insert(source.shape.columns.end(), {{"_key", "TEXT"}, {"_headers", "JSON"}});
    if (sources.empty()) return tree.error(call.token, "search() needs a FROM in its own SELECT");
    if (call.args.size() == 1 && sources.size() == 1) return sources[0];
    if (call.args.size() == 1)
        return tree.error(call.token, concat("in a join, search() must name its relation: search('...', ",
                                             quoted_if_needed(sources[0].qualifier), ")"));
    const NamedShape* owner = nullptr;
    std::vector<std::string> names;
    for (const syntax::Expr* argument : std::span(call.args).subspan(1)) {
        const std::span<const syntax::Name> path = argument->bare().path;
        if (path.empty())
            return tree.error(argument->token,
                              "after its text, search() takes only the names of columns, or of one relation");
        const auto has_it = [path](const NamedShape& source) {
            return (path.size() == 1 || same_word(source.qualifier, dotted_name(path.first(path.size() - 1)))) &&
                   find_named(source.shape.columns, path.back().text, &std::pair<std::string, std::string>::first) !=
                       nullptr;
        };
        // The translation from PostgreSQL's dialect writes t1."*", because a column may also be called t1.
        const std::string name = dotted_name(path.first(path.size() - (path.back().text == "*" ? 1 : 0)));
        const auto found = std::ranges::find_if(sources, has_it);
        if (found == sources.end()) {
            const NamedShape* whole = find_named(sources, name, &NamedShape::qualifier);
            if (whole != nullptr && call.args.size() == 2) return *whole;
            return with_reason(
                Reason::no_such_column,
                tree.error(argument->token, concat("search() reads columns, and ", name,
                                                   " is not one. To search a member, select it in a subquery")),
                name);
        }
        if (std::ranges::count_if(sources, has_it) > 1 || (owner != nullptr && owner != &*found))
            return tree.error(argument->token,
                              "the columns of one search() must belong to one relation: write its name before each");
        owner = &*found;
        names.push_back(path.back().text);
    }
    NamedShape narrowed = owner == nullptr ? NamedShape() : *owner;
    std::vector<TimeBucket>& buckets = narrowed.shape.buckets;
    for (std::size_t c = std::min(buckets.size(), narrowed.shape.columns.size()); c-- > 0;)
        if (!find_named(names, narrowed.shape.columns[c].first))
            buckets.erase(buckets.begin() + static_cast<std::ptrdiff_t>(c));
    std::erase_if(narrowed.shape.columns, [&names](const auto& column) { return !find_named(names, column.first); });
    std::erase_if(narrowed.shape.fields,
                  [&names](const FieldColumn& field) { return !find_named(names, field.column); });
    return narrowed;
}

Result<std::string> condition_of_call(const syntax::Tree& tree, const syntax::Expr& call,
                                      const binder::SearchCall& place, std::span<const Argument> arguments,
                                      Periods periods, ExpandedSearches& out) {
    const syntax::Expr* given = search_argument(call);
    const bool is_parameter = given->kind == syntax::Kind::parameter;
    if ((!is_parameter && given->kind != syntax::Kind::string && given->kind != syntax::Kind::null) ||
        call.filter != nullptr || call.over != nullptr)
        return tree.error(call.token, "search() takes a text in quotes or a parameter, as in search('level:error')");
    if (is_parameter && call.args.size() == 1)
        return tree.error(call.token,
                          "a search that is a parameter must name the columns that it may read, as in search(:q, path, "
                          "message). To allow all fields, name the relation instead");
    out.has_parameter = out.has_parameter || is_parameter;
    // Some callers only inspect a query, and bind it without its tables. They get a placeholder that calls an undefined
    // function, so running it by mistake fails instead of giving wrong rows.
    if (std::ranges::any_of(place.sources, [](const NamedShape& source) { return source.shape.columns.empty(); }))
        return std::string("(search_of_unknown_columns() = 1)");
    const NamedShape relation = TRY(searched_relation(tree, call, place.sources));
    std::string_view text = given->kind == syntax::Kind::string ? std::string_view(given->text) : "";
    if (is_parameter && given->number >= 1 && given->number <= arguments.size())
        text = arguments[given->number - 1].text;
    const bool is_alone = place.sources.size() == 1 || relation.qualifier.empty();
    std::optional<record::SessionZone> zone;
    if (const syntax::Expr* name = search_zone(call)) zone = TRY(record::SessionZone::of(name->text));
    const Result<Search> compiled = compile_search_in(
        zone, text, relation.shape, is_alone ? "" : quoted_if_needed(relation.qualifier) + ".", periods);
    if (!compiled) return tree.error(given->token, compiled.error().detail);
    const Search& search = compiled.value();
    CalledSearch called{relation.shape, std::string(text), search_zone(call) != nullptr ? search_zone(call)->text : ""};
    if (std::ranges::count(out.searches, called) == 0) out.searches.push_back(std::move(called));
    for (const SearchTerm& term : search.terms) {
        if (term.is_negated && (!term.member.empty() || !term.warning.empty()))
            out.excluded.push_back({relation.shape.name, term.field});
        // The warning about a member may name other fields, which a search of some columns must not reveal.
        const bool is_open =
            find_named(relation.shape.columns, "_value", &std::pair<std::string, std::string>::first) != nullptr;
        const Member member{relation.shape.name, term.member, true, true};
        if (is_open && !member.name.empty() && std::ranges::count(out.members, member) == 0)
            out.members.push_back(member);
        if (!term.warning.empty() && out.warnings.size() < warnings_max)
            add_once(out.warnings,
                     {term.may_match ? WarningCode::unknown_member : WarningCode::search_term, term.warning});
    }
    if (search.may_be_null && !place.is_filter) return concat("coalesce(", search.sql, ", FALSE)");
    return search.sql.starts_with('(') ? search.sql : concat("(", search.sql, ")");
}

}  // namespace

bool calls_search(const syntax::Tree& tree) {
    return std::ranges::any_of(tree.exprs, is_search_call);
}

bool is_in_search(const syntax::Tree& tree, std::int64_t position) {
    return std::ranges::any_of(tree.exprs, [&](const syntax::Expr& call) {
        if (!is_search_call(call) || position < 0) return false;
        const Edit whole = replacing(tree, call.span, "");
        return whole.from <= static_cast<std::size_t>(position) && static_cast<std::size_t>(position) < whole.to;
    });
}

Result<ExpandedSearches> expand_searches(std::string_view text, const syntax::Tree& tree,
                                         const binder::SearchCalls& calls, std::span<const Argument> arguments,
                                         Periods periods) {
    ExpandedSearches out;
    std::vector<Edit> edits = number_parameters(tree);
    std::size_t bytes = 0;
    for (const syntax::Expr& call : tree.exprs) {
        if (!is_search_call(call)) continue;
        const auto place = calls.find(call.token);
        if (place == calls.end()) return tree.error(call.token, "search() cannot be used here");
        edits.push_back(
            replacing(tree, call.span, TRY(condition_of_call(tree, call, place->second, arguments, periods, out))));
        bytes += edits.back().text.size();
        if (bytes > limits::sql_bytes_max)
            return tree.error(call.token,
                              "with its searches written out, the statement is too long; use fewer terms or columns");
    }
    keep_names(tree, edits);
    out.text = apply_edits(text, 0, text.size(), edits);
    return out;
}

std::vector<SearchedField> searched_fields(const syntax::Tree& tree, const syntax::Query& query,
                                           const FindShape& find) {
    std::vector<SearchedField> fields;
    if (!calls_search(tree)) return fields;
    binder::SearchCalls calls = binder::query_searches(tree, query, find, false);
    for (const syntax::Expr& call : tree.exprs) {
        if (!is_search_call(call)) continue;
        const syntax::Expr* given = search_argument(call);
        if (given->kind != syntax::Kind::string) continue;
        const Result<NamedShape> relation = searched_relation(tree, call, calls[call.token].sources);
        if (!relation) continue;
        const TableShape& shape = relation.value().shape;
        const auto column_of = [&shape](std::string_view name) {
            return find_named(shape.columns, name, &std::pair<std::string, std::string>::first);
        };
        for (const SearchToken& token :
             search_tokens(given->text, [&](std::string_view name) { return column_of(name) != nullptr; })) {
            if (token.field.empty()) continue;
            const auto* column = column_of(token.field);
            if (column == nullptr) column = column_of(token.field.substr(0, token.field.find_first_of(".[")));
            fields.push_back({given,
                              {token.field_from, token.field_to},
                              token.field,
                              shape.name,
                              column == nullptr ? "" : column->first});
        }
    }
    return fields;
}

Result<std::string> renamed_in_searches(std::string_view text, const FindShape& find, const Renaming& renaming) {
    const auto parsed = TRY(syntax::read_query(text, syntax::Grammar::weir));
    const auto reading_of = [](std::string_view name) {
        const record::LogMember* level = record::level_member(name);
        return std::pair(names_sentences(name), level != nullptr && !level->is_vague);
    };
    std::vector<SearchedField> fields = searched_fields(parsed.tree, *parsed.root, find);
    std::ranges::reverse(fields);  // so that a new name moves no place that is still needed
    std::map<const syntax::Expr*, std::string> searches;
    for (const SearchedField& field : fields) {
        if (field.column.empty() && field.table == renaming.table &&
            find_named(renaming.columns, field.name, &Renaming::Column::to))
            return make_error(Errc::conflict, "its search already has a field ", field.name);
        const std::string* column = renaming.new_name({field.table, {}, field.column});
        if (column == nullptr) continue;
        const std::string name = *column + field.name.substr(field.column.size());
        if (reading_of(name) != reading_of(field.name))
            return make_error(Errc::conflict, "its search reads only one of ", field.name, " and ", name,
                              " as a level or a message");
        std::string& search = searches.try_emplace(field.search, field.search->text).first->second;
        search.replace(field.place.from, field.place.to - field.place.from, written_field_name(name));
    }
    std::vector<Edit> edits;
    edits.reserve(searches.size());
    for (const auto& [literal, search] : searches)
        edits.push_back(replacing(parsed.tree, literal->span, quote_string(search)));
    keep_item_names(parsed.tree, edits, false);
    return apply_edits(text, 0, text.size(), edits).sql;
}

Result<ExpandedSearches> write_searches(const Placed& query, const FindShape& find, bool is_view, Periods periods) {
    const auto parsed = syntax::read_query(query.sql, syntax::Grammar::weir);
    if (!parsed || !calls_search(parsed.value().tree)) return ExpandedSearches{query};
    const syntax::Tree& tree = parsed.value().tree;
    ExpandedSearches written =
        TRY(with_origin(expand_searches(query.sql, tree,
                                        binder::query_searches(tree, *parsed.value().root, find, is_view), {}, periods),
                        query.places));
    if (written.has_parameter)
        return Error{Errc::invalid_argument, "only a query can search for a parameter; write the search in quotes"};
    written.text.places = through(written.text.places, query.places);
    return written;
}

Status write_searches(std::string& text, Places& places, const std::vector<NamedShape>& sources, Periods periods) {
    const auto parsed = syntax::read_expression(text, syntax::Grammar::weir);
    if (!parsed || !calls_search(parsed.value().tree)) return {};
    const syntax::Tree& tree = parsed.value().tree;
    binder::SearchCalls calls;
    for (const syntax::Expr& expr : tree.exprs) {
        if (expr.kind == syntax::Kind::parameter) return Error{Errc::invalid_argument, "a flow takes no parameters"};
        if (is_search_call(expr)) calls[expr.token] = {sources};
    }
    Placed written = TRY(with_origin(expand_searches(text, tree, calls, {}, periods), places)).text;
    places = through(written.places, places);
    text = std::move(written.sql);
    return {};
}

}  // namespace weir::sql

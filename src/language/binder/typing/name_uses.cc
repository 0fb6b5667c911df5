#include "binder/typing/name_uses.h"

#include <algorithm>

namespace weir::sql::binder {
namespace {

// Sets the owner of the name, and returns its scope. Null: no scope has it.
const Scope* bind_use(NameUse& use, const Scope& inner, const Resolved& found) {
    const std::vector<syntax::Name>& path = use.written->path;
    for (const Scope* scope = &inner; scope != nullptr; scope = scope->parent) {
        use.owner = scope->select;
        for (std::size_t s = 0; s < scope->sources.size(); ++s) {
            const Source& source = scope->sources[s];
            const bool is_series = found.is_alias && same_word(source.series_name, path.back().text) &&
                                   (path.size() == 1 || same_word(source.qualifier, path[0].text));
            if (&source != found.source && !is_series) continue;
            use.source = s;
            use.qualifier = source.qualifier;
            use.is_qualified = is_series ? path.size() > 1 : found.part > 0;
            use.name = is_series ? source.series_name : path[found.part].text;
            use.column = is_series ? source.series_name : found.column->name;
            use.value = is_series || found.member ? nullptr : found.column->value;
            return scope;
        }
        const Scope::Alias* alias = find_named(scope->aliases, path[0].text, &Scope::Alias::name);
        if (!found.is_alias || alias == nullptr || (alias->is_aggregate && !scope->sees_aggregates)) continue;
        const syntax::Item* item = scope->select->aliased(*use.written);
        if (item == nullptr) continue;
        use.name = use.column = alias->name;
        use.value = item->value;
        return scope;
    }
    return nullptr;
}

// False if the name is ambiguous, belongs to USING, or may belong to a table whose columns are not known.
bool is_certain_use(const NameUse& use, const Scope& inner, const Scope& owner, const Resolved& found) {
    if (use.is_qualified) return true;
    // Its first part may be a qualifier that only SQLite knows, such as the alias of a join in parentheses.
    if (use.written->path.size() > 1 && !found.names_column && &inner != &owner) return false;
    if (found.source != nullptr && found.source->only_filters) return false;
    for (const Scope* scope = &inner; scope != (use.source ? &owner : owner.parent); scope = scope->parent)
        if (!std::ranges::all_of(scope->sources, &Source::is_known)) return false;
    // In the EXISTS of a SEMI or ANTI JOIN, that join's table is nearer than the others.
    if (owner.partner != nullptr && found.source == owner.partner && found.names_column) return true;
    const auto has_it = [&use](const Source& source) { return !source.only_filters && source.find(use.name); };
    return std::ranges::count_if(owner.sources, has_it) <= 1;
}

void add_rivals(NameUse& use, const Scope& inner, const Scope& owner, const Resolved& found) {
    // In HAVING, QUALIFY and ORDER BY, a name is expected to mean the alias, so it hides nothing.
    const bool is_result = !use.source && use.written->token >= owner.select->group_end;
    const bool comes_first = found.names_column || (found.source != nullptr && found.source == owner.partner);
    bool is_nearer = true;
    for (const Scope* scope = &inner; scope != nullptr; scope = scope->parent) {
        is_nearer = is_nearer && scope != &owner;
        for (std::size_t s = 0; s < scope->sources.size(); ++s) {
            const Source& source = scope->sources[s];
            if ((scope == &owner && (use.source == s || is_result)) || source.only_filters) continue;
            const Column* event = event_of(source);
            const bool has_column = source.find(use.name) != nullptr;
            use.has_other_table |= is_nearer || has_column || event != nullptr || !source.is_known;
            if (event == nullptr || has_column) continue;
            use.rivals.push_back({scope->select, s, event->stream.empty() ? source.table : event->stream,
                                  source.qualifier, !use.is_qualified && comes_first && (is_nearer || scope == &owner),
                                  scope->parent != nullptr});
        }
    }
}

}  // namespace

std::optional<NameUse> use_of(const Scope& scope, const syntax::Expr& written, const Resolved& found) {
    NameUse use{&written, scope.select};
    const Scope* owner = bind_use(use, scope, found);
    if (owner == nullptr && found.is_alias) return std::nullopt;
    if (owner == nullptr || !is_certain_use(use, scope, *owner, found)) return NameUse{&written, scope.select};
    add_rivals(use, scope, *owner, found);
    return use;
}

}  // namespace weir::sql::binder

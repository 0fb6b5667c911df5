#include "binder/typing/scope.h"

#include "base/arrival_order.h"
#include "base/reason.h"
#include "binder/tokens.h"
#include "binder/typing/early_rules.h"

#include <algorithm>
#include <span>

namespace weir::sql::binder {
namespace {

using Path = std::span<const syntax::Name>;

constexpr std::string_view event_column = "payload";

bool holds_times(const Column& column) {
    return column.type.is(of::stamp) || column.type.is(of::microseconds);
}

class Resolver {
  public:
    Resolver(TypedTree& typed, const Scope& scope, Node& reference, bool reads_members)
        : typed_(typed),
          scope_(scope),
          node_(reference),
          path_(reference.written->path),
          reads_members_(reads_members) {}

    Resolved run() {
        if (names_series()) return {.is_alias = true};
        for (const Scope* scope = &scope_; scope != nullptr; scope = scope->parent)
            for (const Source& source : scope->sources)
                for (std::size_t parts = 1; parts < std::min<std::size_t>(path_.size(), 4); ++parts)
                    if (same_word(source.qualifier, dotted_name(path_.first(parts))) && qualified(source, parts))
                        return found_;
        if (const std::optional<TypeSet> type = unqualified(path_[0].text)) {
            found_.is_alias = found_.column == nullptr;
            if (path_.size() == 1) node_.give_type(typed_.is_early() ? early::type_of_column(*type) : *type);
            if (path_.size() > 1 && type->is_json()) read(quoted_if_needed(path_[0].text), path_.subspan(1), nullptr);
        } else if (may_be_member()) {
            event_member();
        } else {
            found_.is_alias = is_truth_word(node_);
        }
        return found_;
    }

  private:
    static bool is_visible(const Source& source) { return !source.only_filters || !source.runs_in_exists; }

    bool names_series() {
        for (const Scope* scope = &scope_; scope != nullptr; scope = scope->parent) {
            const auto has_it = [this](const Source& source) { return source.find(path_[0].text) != nullptr; };
            if (path_.size() == 1 && std::ranges::any_of(scope->sources, has_it)) return false;
            for (const Source& source : scope->sources) {
                if (source.series_name.empty() || !same_word(source.series_name, path_.back().text) ||
                    (path_.size() > 1 && !same_word(source.qualifier, dotted_name(path_.first(path_.size() - 1)))))
                    continue;
                node_.source = typed_.leaf(Kind::column, node_, source.series_column())->source;
                node_.give_type(source.columns[0].type);
                node_.bucket = source.columns[0].bucket;
                return true;
            }
        }
        return false;
    }

    bool qualified(const Source& source, std::size_t parts) {
        const std::string of = quoted_if_needed(source.qualifier) + ".";
        const Column* column = source.find(path_[parts].text);
        if (column != nullptr) found_ = {&source, column, parts};
        const bool is_last = parts + 1 == path_.size();
        if (column != nullptr && !is_last) {
            if (column->type.is_json()) read(of + quoted_if_needed(column->name), path_.subspan(parts + 1), column);
        } else if (const Column* event = event_of(source);
                   column == nullptr && event != nullptr && source.is_known && !is_own_word(path_[parts].text)) {
            found_ = {&source, event, parts, false};
            read(of + event->name, path_.subspan(parts), event);
        } else if (is_last) {
            if (parts > 1)
                node_.source = typed_.leaf(Kind::column, node_, of + quoted_if_needed(path_[parts].text))->source;
            if (column != nullptr)
                node_.give_type(typed_.is_early() ? early::type_of_column(column->type) : column->type);
        }
        return column != nullptr || is_last || found_.member;
    }

    std::optional<TypeSet> unqualified(std::string_view name) {
        for (const Scope* scope = &scope_; scope != nullptr; scope = scope->parent) {
            for (const Source& source : scope->sources) {
                const Column* column = source.find(name);
                if (column == nullptr || !is_visible(source)) continue;
                found_ = {&source, column};
                return column->type;
            }
            for (const Scope::Alias& alias : scope->aliases)
                if (path_.size() == 1 && same_word(alias.name, name) && (scope->sees_aggregates || !alias.is_aggregate))
                    return alias.type;
        }
        return std::nullopt;
    }

    // Names to which SQLite, or a view, gives a meaning of its own.
    bool is_own_word(std::string_view name) const {
        const auto is = [name](std::string_view word) { return same_word(name, word); };
        return is("rowid") || is("oid") || is("_rowid_") ||
               (!typed_.is_query() && (is("window_start") || is("window_end")));
    }

    bool may_be_member() const {
        if (is_truth_word(node_) || (path_.size() == 1 && is_own_word(path_[0].text))) return false;
        for (const Scope* scope = &scope_; scope != nullptr; scope = scope->parent)
            if (!std::ranges::all_of(scope->sources, &Source::is_known)) return false;
        return reads_members_;
    }

    void event_member() {
        const auto has_events = [](const Source& one) { return is_visible(one) && event_of(one) != nullptr; };
        for (const Scope* scope = &scope_; scope != nullptr; scope = scope->parent) {
            const bool is_partners = scope->partner != nullptr && event_of(*scope->partner) != nullptr;
            const auto first = is_partners ? scope->sources.begin() + (scope->partner - scope->sources.data())
                                           : std::ranges::find_if(scope->sources, has_events);
            if (first == scope->sources.end()) continue;
            const auto second = std::find_if(first + 1, scope->sources.end(), has_events);
            const std::string name = dotted_name(path_);
            if (!is_partners && second != scope->sources.end())
                return typed_.fail(node_.token,
                                   concat("no such column: ", name, "; for a member of an event, write ",
                                          first->qualifier, ".", name, " or ", second->qualifier, ".", name),
                                   Reason::no_such_column, name);
            const bool is_alone = (scope == &scope_ && scope->sources.size() == 1) || first->qualifier.empty();
            const Column* event = event_of(*first);
            found_ = {&*first, event, 0, false};
            return read((is_alone ? "" : quoted_if_needed(first->qualifier) + ".") + event->name, path_, event);
        }
    }

    void read(const std::string& document, Path steps, const Column* column) {
        if (!reads_members_) return;
        std::string path = "$";
        for (const syntax::Name& step : steps) {
            const bool is_plain = !step.text.empty() && step.text.find_first_of(".[") == std::string::npos;
            path += is_plain ? "." + step.text : ".\"" + step.text + "\"";
        }
        Node* from = typed_.leaf(Kind::column, node_, document);
        from->give_type(of::json);
        found_.member = Member{column == nullptr ? "" : column->stream, dotted_name(steps)};
        TypedTree::replace(node_, *typed_.formed("$1 ->> $2", node_, {from, typed_.leaf(Kind::string, node_, path)}));
    }

    TypedTree& typed_;
    const Scope& scope_;
    Node& node_;
    const Path path_;
    const bool reads_members_;
    Resolved found_;
};

}  // namespace

const Column* event_of(const Source& source) {
    const Column* column = source.find(event_column);
    return column != nullptr && column->type.is(of::json) ? column : nullptr;
}

Source source_of(const TableShape& shape) {
    Source source{shape.name, {}, !shape.columns.empty(), shape.hidden > 0, shape.event_time};
    source.table = shape.name;
    source.event_clock = shape.event_clock;
    source.columns.reserve(shape.columns.size());
    for (const auto& [name, type] : shape.columns) {
        const bool is_hidden = source.columns.size() + shape.hidden >= shape.columns.size();
        source.columns.push_back({name, set_named(type), is_hidden});
        if (source.columns.size() <= shape.buckets.size())
            source.columns.back().bucket = shape.buckets[source.columns.size() - 1];
        source.columns.back().is_event_time = source.is_stream && same_word(name, shape.event_time);
        source.columns.back().is_other_time =
            source.is_stream && !same_word(name, shape.event_time) && name != "_append_time";
        if (source.is_stream && same_word(name, event_column)) source.columns.back().stream = shape.name;
        if (source.columns.size() <= shape.fields.size() && shape.fields[source.columns.size() - 1].reads_bare_value)
            source.columns.back().bare_column = Member{shape.name, name};
    }
    if (!shape.key.empty()) source.keys.emplace_back();
    for (const std::string& name : shape.key)
        source.keys[0].push_back(static_cast<std::size_t>(source.find(name) - source.columns.data()));
    return source;
}

bool Scope::orders_by_other_time() const {
    if (sources.empty() || sources.front().is_stream) return false;
    const std::vector<Column>& columns = sources.front().columns;
    const auto time = std::ranges::find_if(columns, holds_times);
    return time != columns.end() && time->is_other_time && std::ranges::none_of(columns, &Column::is_event_time);
}

std::string Scope::event_order() const {
    if (sources.empty()) return {};
    const Source& first = sources.front();
    const std::string of = first.qualifier.empty() ? "" : quoted_name(first.qualifier) + ".";
    if (first.is_stream) {
        const std::string arrival = of + "_append_time";
        std::string own = of + quoted_name(first.event_time);
        if (const Column* column = first.find(first.event_time); column != nullptr && column->type.is(of::microseconds))
            own = "weir_us_floor(" + own + ")";
        else if (column != nullptr && column->type.is(of::date))
            own = "weir_timestamp(" + own + ")";
        if (!first.event_clock.empty())
            own += concat(" + weir_since_midnight(", of, quoted_name(first.event_clock), ")");
        const std::string time = first.event_time.empty() ? arrival : concat("coalesce(", own, ", ", arrival, ")");
        const std::string_view rank = first.find(arrival_rank_column) != nullptr ? arrival_rank_column : "_partition";
        return concat(time, ", ", of, rank, ", ", of, "_offset");
    }
    const auto time = std::ranges::find_if(first.columns, holds_times);
    if (time == first.columns.end()) return {};
    const auto event = std::ranges::find_if(first.columns, &Column::is_event_time);
    const bool goes_first = event != first.columns.end() && event != time && holds_times(*event);
    return concat(goes_first ? concat(of, quoted_name(event->name), ", ") : "", of, quoted_name(time->name));
}

std::vector<const syntax::Expr*> earlier_aliases(const Scope& scope, const syntax::Select& select) {
    const auto is_taken = [&scope](const std::string& name) {
        const auto may_have_it = [&name](const Source& source) {
            return !source.is_known || source.find(name) != nullptr || event_of(source) != nullptr ||
                   same_word(source.series_name, name);
        };
        for (const Scope* at = &scope; at != nullptr; at = at->parent)
            if (std::ranges::any_of(at->sources, may_have_it) || find_named(at->aliases, name, &Scope::Alias::name))
                return true;
        return false;
    };
    std::vector<const syntax::Expr*> found;
    for (const syntax::Item& item : select.items) {
        if (item.value == nullptr) continue;
        walk(*item.value, [&](const syntax::Expr& part) {
            const syntax::Item* named = select.aliased(part);
            if (named != nullptr && named < &item && !is_taken(part.path[0].text)) found.push_back(&part);
            return true;
        });
    }
    return found;
}

std::optional<Member> member_below_payload(const Scope& scope, const Node& node) {
    const syntax::Expr& expr = *node.written;
    const bool has_arrow = is_member(node) && node.args[1]->kind == Kind::string;
    const Path written = has_arrow ? expr.args[0]->path : expr.path;
    for (const Source& source : scope.sources) {
        const Path path = written.subspan(written.size() > 1 && same_word(written[0].text, source.qualifier) ? 1 : 0);
        const Column* event = event_of(source);
        if (event == nullptr || event->stream.empty() || path.empty() || !same_word(path[0].text, event_column) ||
            has_arrow != (path.size() == 1))
            continue;
        const std::string name = has_arrow ? node.args[1]->text : dotted_name(path.subspan(1));
        return Member{event->stream, name.substr(name.starts_with("$.") ? 2 : 0), true};
    }
    return std::nullopt;
}

Resolved resolve(TypedTree& typed, const Scope& scope, Node& reference, bool reads_members) {
    return Resolver(typed, scope, reference, reads_members).run();
}

}  // namespace weir::sql::binder

#include "pushdown/detail/window_scans.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "binder/tokens.h"
#include "pushdown/detail/pushed_statement.h"
#include "syntax/parser.h"
#include "types/words.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::sql {
namespace {

using PushedCall = PushedScan::WindowCall;

constexpr std::size_t source_steps_max = 48;  // in a statement; each parses it again

struct KnownWindowFunction {
    std::string_view name;
    PushedCall::Kind kind;
    std::string_view frame = {};  // that SQLite puts in the place of the written one
};
constexpr KnownWindowFunction known_window_functions[] = {
    {"row_number", PushedCall::Kind::row_number, "ROWS UNBOUNDED PRECEDING to CURRENT ROW"},
    {"rank", PushedCall::Kind::rank, "RANGE UNBOUNDED PRECEDING to CURRENT ROW"},
    {"dense_rank", PushedCall::Kind::dense_rank, "RANGE UNBOUNDED PRECEDING to CURRENT ROW"},
    {"percent_rank", PushedCall::Kind::percent_rank, "GROUPS CURRENT ROW to UNBOUNDED FOLLOWING"},
    {"cume_dist", PushedCall::Kind::cume_dist, "GROUPS 1 FOLLOWING to UNBOUNDED FOLLOWING"},
    {"ntile", PushedCall::Kind::ntile, "ROWS CURRENT ROW to UNBOUNDED FOLLOWING"},
    {"lag", PushedCall::Kind::lag, "ROWS UNBOUNDED PRECEDING to CURRENT ROW"},
    {"lead", PushedCall::Kind::lead, "ROWS UNBOUNDED PRECEDING to UNBOUNDED FOLLOWING"},
    {"first_value", PushedCall::Kind::first_value},
    {"last_value", PushedCall::Kind::last_value},
    {"count", PushedCall::Kind::count},
    {"min", PushedCall::Kind::min},
    {"max", PushedCall::Kind::max},
    {"sum", PushedCall::Kind::sum},
    {"total", PushedCall::Kind::total},
    {"avg", PushedCall::Kind::avg},
    {"weir_exact_sum", PushedCall::Kind::exact_sum},
    {"weir_exact_avg", PushedCall::Kind::exact_avg}};

// Returns the window with the parts that it inherits from named windows, which can inherit from earlier ones.
syntax::Window spelled_out(syntax::Window window, const syntax::Select& select) {
    for (auto named = select.windows.rbegin(); named != select.windows.rend(); ++named) {
        if (!same_word((*named)->name, window.base)) continue;
        if (window.is_bare) window = **named;
        if (window.partition_by.empty()) window.partition_by = (*named)->partition_by;
        if (window.order_by.empty()) window.order_by = (*named)->order_by;
        window.base = (*named)->base;
    }
    return window;
}

// Nothing: the distance is not a literal, or a double does not hold it exactly.
std::optional<double> frame_distance(const syntax::Window::Bound& bound) {
    const double sign = bound.words.ends_with("PRECEDING") ? -1 : 1;
    if (bound.distance == nullptr) return bound.words == "CURRENT ROW" ? 0 : sign * PushedCall::Frame::unbounded;
    const syntax::Expr& literal = bound.distance->bare();
    const auto distance = literal.kind == syntax::Kind::number ? number_from<double>(literal.text) : std::nullopt;
    return distance && *distance < 0x1p53 ? std::optional(sign * *distance) : std::nullopt;
}

// Nothing: only SQLite computes such a frame, or reports what is wrong with it.
std::optional<PushedCall::Frame> frame_of(const syntax::Window& written) {
    using Unit = PushedCall::Frame::Unit;
    PushedCall::Frame frame{written.unit == "ROWS"     ? Unit::rows
                            : written.unit == "GROUPS" ? Unit::groups
                                                       : Unit::range};
    if (!written.exclude.empty()) return std::nullopt;
    for (const syntax::Window::Bound& bound : written.bounds) {
        const std::optional<double> distance = frame_distance(bound);
        if (!distance || (frame.unit != Unit::range && *distance != std::floor(*distance))) return std::nullopt;
        if (frame.unit == Unit::range && bound.distance != nullptr && written.order_by.size() != 1) return std::nullopt;
        (&bound == written.bounds.data() ? frame.start : frame.end) = *distance;
    }
    return frame;
}

// Returns the same text for frames that SQLite takes for equal.
std::string frame_words(const syntax::Window& written) {
    const auto words = [&written](std::size_t end, std::string_view usual) {
        if (end >= written.bounds.size()) return std::string(usual);
        const syntax::Window::Bound& bound = written.bounds[end];
        return bound.distance == nullptr ? bound.words : concat(bound.distance->bare().text, " ", bound.words);
    };
    return concat(written.unit.empty() ? "RANGE" : written.unit, " ", words(0, "UNBOUNDED PRECEDING"), " to ",
                  words(1, "CURRENT ROW"));
}

// Applies one of the two rules of window_scans.h to the SELECT that reads a stream or a source.
class SourcePlanner {
  public:
    SourcePlanner(const PushedStatement& statement, const ScannedSelect& select, const TableShape& read,
                  WindowScans::Source& out)
        : statement_(statement),
          select_(select),
          table_(select.select.from[0]),
          scope_(*statement.names.source_of(table_).scope),
          read_(read),
          shape_(out.shape),
          scan_(out.scan),
          terms_(statement.scanned(select, table_, read), statement.catalog, out.scan) {}

    // Returns the statement that reads the new source. `finders` are those of finders_of().
    std::optional<std::string> plan(const std::vector<std::string>& finders) {
        if (terms_.has_other_names() || terms_.has_unknown_calls() || aggregates(scope_)) return std::nullopt;
        for (const ScanNode node : select_.nodes)
            if (node->query != nullptr && !statement_.names.is_closed(*node->query)) return std::nullopt;
        for (const ScanNode test : conjuncts(select_.select.where)) {
            if (!terms_[test].is_own || finds_events(terms_, test, read_, finders)) return std::nullopt;
            terms_.add_condition(test);
        }
        if (!(std::ranges::any_of(select_.nodes, &syntax::Expr::over) ? take_windows() : take_subquery()))
            return std::nullopt;
        if (!is_window_source(read_)) scan_.top = first_rows_of(statement_.tree, select_, read_, terms_);
        scan_.shown_outputs = shape_.columns.size() - shape_.hidden;
        keep_names(statement_.tree, edits_);
        return apply_edits(statement_.sql, 0, statement_.sql.size(), edits_).sql;
    }

    // Returns the statement for when no rule fits any more. SQLite never merges a subquery with a window into its
    // reader, and an OFFSET has the same effect. Otherwise a join would compute the window again for each row, and the
    // reader's ORDER BY or DISTINCT would act before the subquery's LIMIT or ORDER BY.
    std::string kept_apart(bool had_window) const {
        std::string sql = statement_.sql;
        const syntax::Query& query = select_.query;
        const std::size_t end = statement_.tree.end(query.span);
        if (scope_.reader == nullptr || (aggregates(scope_) && !select_.is_compound)) return sql;
        if (query.limit != nullptr) return had_window && query.offset == nullptr ? sql.insert(end, " OFFSET 0") : sql;
        bool gives_order = had_window && !query.order_by.empty();
        for (const QueryNames::Scope* above = scope_.reader; above != nullptr; above = above->reader) {
            gives_order = gives_order && above->query.order_by.empty();
            if (above->from.tables.size() > 1 || above->outer != nullptr || (gives_order && above->select.is_distinct))
                return sql.insert(end, " LIMIT -1 OFFSET 0");
        }
        return sql;
    }

  private:
    static constexpr std::size_t none = PushedScan::none;
    struct FramedWindow {
        PushedScan::Window window;
        std::string frame;
    };

    void edit(TokenSpan span, std::string text) {
        if (!span.empty()) edits_.push_back(replacing(statement_.tree, span, std::move(text)));
    }
    void read_source_for(const syntax::Table& table) {
        const bool needs_alias = !table.alias && table.query == nullptr;
        edit(table.span, quoted_name(scan_.name) + (needs_alias ? " AS " + quoted_name(table.name) : ""));
    }
    void add_column(const std::string& name, const std::string& type, std::size_t term) {
        shape_.columns.emplace_back(name, type);
        scan_.outputs.push_back({.term = term, .name = name});
    }

    bool aggregates(const QueryNames::Scope& scope) const {
        const auto is_aggregate = [this](const syntax::Expr& part) {
            return part.over == nullptr && statement_.is_unstable_call(part);
        };
        return !scope.select.group_by.empty() || scope.select.having != nullptr ||
               std::ranges::any_of(parts_of(scope.select),
                                   [&](ScanNode part) { return contains(*part, is_aggregate); });
    }
    bool is_read_to_the_end() const {
        for (const QueryNames::Scope* scope = &scope_; scope != nullptr; scope = scope->reader) {
            if (aggregates(*scope) || !scope->query.order_by.empty()) return true;
            if (scope->query.limit != nullptr) break;
        }
        return false;
    }

    // The first rule: the source computes the window functions of this SELECT.
    bool take_windows() {
        for (std::size_t column = 0; column < read_.columns.size(); ++column)
            add_column(read_.columns[column].first, read_.columns[column].second, terms_.column_term(column));
        shape_.hidden = read_.hidden;
        const auto take = [this](ScanNode value) { return take_calls(value); };
        if (!std::ranges::all_of(select_.items, take) || !std::ranges::all_of(select_.order_by, take) ||
            order_by_changes_ties())
            return false;
        // SQLite sorts once for each window and frame, from the last to the first. That order decides ties.
        for (auto next = windows_.rbegin(); next != windows_.rend(); ++next) {
            if (scan_.windows.empty() || !scan_.windows.back().sorts_like(next->window))
                scan_.windows.push_back({next->window.keys, next->window.partition_keys});
            std::ranges::copy(next->window.calls, std::back_inserter(scan_.windows.back().calls));
        }
        // Without a sort, SQLite has the first rows at once.
        if (!needs_all_rows_ && !is_read_to_the_end()) return false;
        read_source_for(table_);
        edit({select_.select.from_end, select_.select.span.last}, "");
        return true;
    }

    bool take_calls(ScanNode value) {
        std::vector<ScanNode> calls = select_.nodes;
        std::erase_if(calls, [value](ScanNode node) {
            return value == nullptr || node->over == nullptr || !is_within(node->token, value->span);
        });
        std::ranges::sort(calls, {}, &syntax::Expr::token);
        return std::ranges::all_of(calls, [this](ScanNode call) { return take_call(call); });
    }

    // Whether a term of ORDER BY has a window function, or the name or number of an item with one.
    bool sorts_by_window(ScanNode term) const {
        const auto has_window = [](ScanNode value) {
            return value != nullptr && contains(*value, [](const syntax::Expr& part) { return part.over != nullptr; });
        };
        if (term->kind == syntax::Kind::number) {
            const auto item = statement_.names.output_of(select_.select, leading_number<std::size_t>(term->text) - 1);
            return item && has_window(item->value);
        }
        return has_window(term) || contains(*term, [&](const syntax::Expr& part) {
                   const std::size_t item = terms_[scan_node(&part)].item;
                   return item != none && has_window(select_.items[item]);
               });
    }

    // SQLite may compute a window once more for ORDER BY, or discard that clause. Either changes the ties of windows
    // with other keys.
    bool order_by_changes_ties() const {
        const auto is_alike = [this](const FramedWindow& each) { return each.window.sorts_like(windows_[0].window); };
        if (select_.query.order_by.empty() || std::ranges::all_of(windows_, is_alike)) return false;
        return select_.is_compound ||
               std::ranges::any_of(select_.order_by, [this](ScanNode term) { return sorts_by_window(term); });
    }

    bool take_call(ScanNode node) {
        const auto* known = std::ranges::find(known_window_functions, node->text, &KnownWindowFunction::name);
        const syntax::Window written = spelled_out(*node->over, select_.select);
        if (known == std::end(known_window_functions) || node->is_distinct || !written.base.empty()) return false;
        PushedCall call{known->kind};
        FramedWindow wanted{{}, std::string(known->frame)};
        if (wanted.frame.empty()) {
            const std::optional<PushedCall::Frame> frame = frame_of(written);
            if (!frame) return false;
            call.frame = *frame;
            wanted.frame = frame_words(written);
        }
        if (!take_keys(written, wanted.window) || !take_arguments(node, call)) return false;
        needs_all_rows_ = needs_all_rows_ || !wanted.window.keys.empty() ||
                          call.frame.unit != PushedCall::Frame::Unit::rows || std::isinf(call.frame.end);
        const auto found = std::ranges::find_if(windows_, [&wanted](const FramedWindow& other) {
            return other.frame == wanted.frame && other.window.sorts_like(wanted.window);
        });
        FramedWindow& taken = found == windows_.end() ? windows_.emplace_back(wanted) : *found;
        std::vector<PushedCall>& calls = taken.window.calls;
        const auto is_same = [&call](const PushedCall& other) {
            call.output = other.output;
            return call == other;
        };
        if (std::ranges::none_of(calls, is_same)) {
            call.output = scan_.outputs.size();
            calls.push_back(call);
            add_column(concat(scan_.name, " result ", call.output), "", none);
            ++shape_.hidden;
        }
        edit(node->span, Affinity().given_to(quoted_name(scan_.outputs[call.output].name)));
        return true;
    }

    bool take_keys(const syntax::Window& written, PushedScan::Window& out) {
        std::vector<syntax::Sort> sorts = written.order_by;
        for (const syntax::Expr* key : written.partition_by)
            sorts.insert(sorts.begin() + static_cast<std::ptrdiff_t>(out.partition_keys++), syntax::Sort{key});
        for (const syntax::Sort& sort : sorts) {
            if (!terms_.is_term(scan_node(sort.value))) return false;
            out.keys.push_back({terms_.term(scan_node(sort.value)), sort.is_descending,
                                sort.has_nulls_first.value_or(!sort.is_descending)});
        }
        return true;
    }

    bool take_arguments(ScanNode node, PushedCall& call) {
        using Kind = PushedCall::Kind;
        for (std::size_t i = 0; i < node->args.size(); ++i) {
            const ScanNode argument = scan_node(node->args[i]);
            if (!terms_.is_term(argument)) return false;
            if (i == 1 || call.kind == Kind::ntile) {
                // A scan that meets a bad count cannot always fall back to SQLite, so only a literal is pushed.
                const std::int64_t least = call.kind == Kind::ntile ? 1 : 0;
                if (argument->kind != syntax::Kind::number ||
                    number_from<std::int64_t>(argument->text).value_or(-1) < least)
                    return false;
                call.count = terms_.text(argument);
            } else if (call.kind == Kind::sum || call.kind == Kind::total || call.kind == Kind::avg) {
                call.value = terms_.number_term(argument);
            } else {
                (i == 0 ? call.value : call.fallback) = terms_.term(argument);
            }
        }
        const ScanNode filter = scan_node(node->filter);
        if (filter != nullptr && !terms_.is_term(filter)) return false;
        if (filter != nullptr) call.filter = terms_.truth_term(filter);
        return true;
    }

    // The second rule: this whole subquery becomes a source.
    bool take_subquery() {
        const QueryNames& names = statement_.names;
        if (scope_.reader == nullptr || select_.is_compound || select_.select.is_distinct || select_.limit != nullptr ||
            !select_.order_by.empty())
            return false;
        const QueryNames::Scope& reader = *scope_.reader;
        if (reader.select.from.size() != 1 || reader.may_have_other_columns || !names.is_closed(reader.query) ||
            !ScannedSelect::of(reader.query, reader.select))
            return false;
        const syntax::CommonTable* common = names.source_of(reader.select.from[0]).common;
        if (common != nullptr && names.uses_of(*common) > 1) return false;
        std::vector<Affinity> affinities;
        for (const QueryNames::Column& column : reader.from.columns) {
            const std::optional<QueryNames::Output> item = names.output_of(select_.select, affinities.size());
            // SQLite renames a subquery's column if its name is repeated, or is true or false.
            if (reader.from.find(column.name) != &column || types::has_word("true false", lower_ascii(column.name)))
                return false;
            if (!item || !take_item(column.name, *item, affinities.emplace_back())) return false;
        }
        read_source_for(reader.select.from[0]);
        return keep_affinities(reader, affinities);
    }

    bool take_item(const std::string& name, const QueryNames::Output& item, Affinity& affinity) {
        // Scans recognise _value and _headers by name, so these renames would change how a column is read.
        const std::string old_name = item.column == nullptr ? "" : item.column->name;
        if (name != old_name && (name == "_value" || old_name == "_headers")) return false;
        if (item.column != nullptr) {
            const std::size_t place = statement_.names.place_of(*item.column);
            affinity.kind = Affinity::Kind::stored;
            add_column(name, read_.columns[place].second, terms_.column_term(place));
            return true;
        }
        if (!terms_.is_term(item.value)) return false;
        if (item.value->kind == syntax::Kind::cast)
            affinity = {Affinity::Kind::cast, std::string(statement_.tree.text(item.value->type->span))};
        add_column(name, "", terms_.term(item.value));
        return true;
    }

    // A column of a table does not compare as an expression does, so the reader converts each computed one back.
    bool keep_affinities(const QueryNames::Scope& reader, const std::vector<Affinity>& affinities) {
        const QueryNames& names = statement_.names;
        const auto is_computed = [&](const QueryNames::Column* column) {
            return column != nullptr && column->table == reader.select.from.data() &&
                   affinities[names.place_of(*column)].kind != Affinity::Kind::stored;
        };
        for (const auto& [name, reference] : names.references())
            if (const QueryNames::Column* column = names.column_of(*name); is_computed(column))
                edit(name->span,
                     affinities[names.place_of(*column)].given_to(std::string(statement_.tree.text(name->span))));
        for (const syntax::Select& select : statement_.tree.selects) {
            for (const syntax::Item& item : select.items) {
                const QueryNames::Column* column = item.value == nullptr ? nullptr : names.column_of(*item.value);
                if (item.alias || !is_computed(column)) continue;
                // ORDER BY would take this item for the one that has the name now.
                for (const syntax::Item& other : select.items)
                    if (other.alias && same_word(*other.alias, column->name)) return false;
                const std::size_t end = statement_.tree.end(item.span);
                edits_.push_back({Edit::Order::names, end, end, " AS " + quoted_name(column->name)});
            }
        }
        std::string all;
        for (std::size_t i = 0; i < affinities.size(); ++i) {
            const std::string name = quoted_name(shape_.columns[i].first);
            append_all(all, i == 0 ? "" : ", ", affinities[i].given_to(name), " AS ", name);
        }
        for (const syntax::Item& item : reader.select.items)
            if (item.value == nullptr) edit(item.span, all);
        return true;
    }

    const PushedStatement& statement_;
    const ScannedSelect& select_;
    const syntax::Table& table_;
    const QueryNames::Scope& scope_;
    const TableShape& read_;
    TableShape& shape_;
    PushedScan& scan_;
    ScanTerms terms_;
    std::vector<FramedWindow> windows_;  // in the order of their first calls
    bool needs_all_rows_ = false;
    std::vector<Edit> edits_;
};

// Follows one stream outwards, in a copy of the plan.
struct SourceChain {
    enum class Step : std::uint8_t { taken, ended, no_stream };

    // `skipped`: so many SELECTs over a stream come before the one that the chain begins with.
    Step extend(const PushdownCatalog& stored, std::size_t skipped, const std::string& name) {
        const std::string sql = plan.sql;
        const auto parsed = syntax::read_query(sql, syntax::Grammar::sqlite);
        if (!parsed) return Step::no_stream;
        const PushdownCatalog catalog = plan.catalog(stored);
        const QueryNames names(parsed.value().tree, *parsed.value().root, catalog.find);
        const PushedStatement statement{sql, parsed.value().tree, *parsed.value().root, catalog, names};
        for (const QueryNames::Scope& scope : names.scopes()) {
            const std::optional<ScannedSelect> select = ScannedSelect::of(scope.query, scope.select);
            if (!select || scope.select.from.size() > 1) continue;
            const std::optional<TableShape>& read = names.source_of(scope.select.from[0]).shape;
            if (!read || (has_begun && read->name != plan.sources.back().shape.name)) continue;
            if (!has_begun) {
                const std::optional<PushdownCatalog::Stream> stream = stored.stream_or_table(read->name);
                if (!stream || stream->is_small || skipped-- > 0) continue;
                finders = finders_of(*read, *stream);
            }
            return add_source(statement, *select, *read, name);
        }
        return Step::no_stream;
    }

    Step add_source(const PushedStatement& statement, const ScannedSelect& select, const TableShape& read,
                    const std::string& name) {
        WindowScans::Source added;
        added.shape.name = added.scan.name = name;
        added.scan.stream = read.name;
        added.scan.columns = read.columns.size();
        added.scan.reads_table = statement.catalog.stream_or_table(read.name)->is_table;
        SourcePlanner planner(statement, select, read, added);
        const std::optional<std::string> sql = planner.plan(has_window ? std::vector<std::string>() : finders);
        plan.sql = sql ? *sql : planner.kept_apart(has_begun && !plan.sources.back().scan.windows.empty());
        if (!sql) return Step::ended;
        has_window = has_window || !added.scan.windows.empty();
        if (std::exchange(has_begun, true)) {
            attach_source(added.scan, std::move(plan.sources.back().scan));
            plan.sources.pop_back();
        }
        plan.sources.push_back(std::move(added));
        return Step::taken;
    }

    WindowScans plan;
    bool has_begun = false, has_window = false;
    std::vector<std::string> finders = {};
};

// Adds an output with that member of another output. Recurses once for each source.
void pass_member_on(PushedScan& scan, PushedScan::Member member) {
    member.column = scan.terms[scan.outputs[member.column].term].inputs[0];
    const auto known = std::ranges::find_if(scan.terms, [&](const PushedScan::Term& term) {
        if (term.kind != PushedScan::Term::Kind::input || term.inputs[0] < scan.columns) return false;
        return scan.members[term.inputs[0] - scan.columns].reads_like(member);
    });
    scan.outputs.push_back({.term = static_cast<std::size_t>(known - scan.terms.begin()), .name = member.name});
    if (known != scan.terms.end()) return;
    scan.terms.push_back(
        {PushedScan::Term::Kind::input, quoted_name(member.name), {scan.columns + scan.members.size()}});
    scan.members.push_back(member);
    if (!scan.source.empty()) pass_member_on(scan.source[0], std::move(member));
}

}  // namespace

std::vector<std::string> finders_of(const TableShape& read, const PushdownCatalog::Stream& stream) {
    std::vector<std::string> finders = {"_offset"};
    // A stream's key of several columns ends in the most selective one, as a rule.
    for (const int column : stream.key)
        if (stream.is_table || column == stream.key.back())
            finders.push_back(read.columns[static_cast<std::size_t>(column)].first);
    return finders;
}

bool finds_events(const ScanTerms& terms, ScanNode test, const TableShape& read,
                  const std::vector<std::string>& finders) {
    return std::ranges::any_of(operands_of(test), [&](ScanNode side) {
        if (terms[side].column == PushedScan::none) return false;
        const std::string& name = read.columns[terms[side].column].first;
        return find_named(finders, name) &&
               (name == "_offset" || test->is(syntax::Op::equal) || test->kind == syntax::Kind::in_list);
    });
}

const WindowScans::Source* WindowScans::source_named(std::string_view name) const {
    const auto found = std::ranges::find_if(sources, [name](const Source& each) { return each.shape.name == name; });
    return found == sources.end() ? nullptr : &*found;
}

PushdownCatalog WindowScans::catalog(const PushdownCatalog& stored) const {
    PushdownCatalog out = stored;
    out.find = [this, &stored](std::string_view name) {
        const Source* source = source_named(name);
        return source != nullptr ? &source->shape : stored.find(name);
    };
    out.stream = [this, &stored](const std::string& name) {
        const Source* source = source_named(name);
        auto stream = source != nullptr ? stored.stream_or_table(source->scan.stream) : stored.stream(name);
        if (source != nullptr && stream) stream->key.clear();
        return stream;
    };
    out.stored_rows = [this, &stored](const std::string& name) {
        const Source* source = source_named(name);
        return stored.stored_rows(source != nullptr ? source->scan.stream : name);
    };
    return out;
}

WindowScans plan_window_scans(const std::string& sql, const PushdownCatalog& catalog) {
    WindowScans planned{sql};
    SourceChain chain{planned};
    for (std::size_t number = 0, skipped = 0; number < source_steps_max; ++number) {
        const SourceChain::Step step = chain.extend(catalog, skipped, concat(pushed_prefix, "source ", number));
        if (step == SourceChain::Step::no_stream) break;
        if (step == SourceChain::Step::taken) continue;
        if (chain.has_window)
            planned = std::move(chain.plan);
        else
            ++skipped;
        chain = {planned};
    }
    return planned;
}

std::size_t PushedScan::term_in_source(std::size_t term) const {
    if (term == none || terms[term].kind != Term::Kind::input) return none;
    const std::size_t same = source[0].outputs[terms[term].inputs[0]].term;
    const auto partitions_by_it = [same](const Window& window) {
        return std::ranges::count(std::span(window.keys).first(window.partition_keys), same, &SortKey::term) > 0;
    };
    return std::ranges::all_of(source[0].windows, partitions_by_it) ? same : none;
}

void move_keys_to_streams(Pushdown& plan) {
    for (std::size_t table = 0; table < plan.keyed.size(); ++table) {
        KeyedTable& keyed = plan.keyed[table];
        if (keyed.scan == PushedScan::none) continue;
        for (const PushedScan* scan = &plan.scans[keyed.scan]; !scan->source.empty(); scan = scan->source.data()) {
            for (std::size_t& term : keyed.terms)
                term = scan->term_in_source(term);
            keyed.has_conditions = !scan->source[0].conditions.empty();
        }
        for (std::size_t key = keyed.terms.size(); key-- > 0;) {
            if (keyed.terms[key] != PushedScan::none) continue;
            keyed.terms.erase(keyed.terms.begin() + static_cast<std::ptrdiff_t>(key));
            const JoinKey lost{table, key};
            std::erase_if(plan.passes, [lost](const KeyPass& pass) { return pass.from == lost || pass.to == lost; });
            for (KeyPass& pass : plan.passes)
                for (JoinKey* end : {&pass.from, &pass.to})
                    if (end->table == table && end->key > key) --end->key;
        }
    }
}

void pass_members_on(const PushedScan& scan, PushedScan& source) {
    for (const PushedScan::Member& member : scan.members) {
        if (member.lookup == PushedScan::none)
            pass_member_on(source, member);
        else
            source.outputs.push_back({.name = member.name});  // keeps the numbers of the inputs
    }
}

void attach_source(PushedScan& scan, PushedScan source) {
    pass_members_on(scan, source);
    scan.stream = source.stream;
    scan.source.push_back(std::move(source));
}

}  // namespace weir::sql

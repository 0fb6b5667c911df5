#include "query/pushed_table.h"

#include "query/explain.h"
#include "query/row_source.h"
#include "query/scan/group_rows.h"
#include "query/scan/partial_groups.h"
#include "query/scan/terms.h"
#include "query/scan/windows.h"
#include "store/native_functions.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace weir::query {
namespace {

using PushedMode = sql::PushedScan::Mode;
using PushedOrder = sql::PushedScan::Condition;

constexpr std::int64_t top_rows_max = 20'000;
constexpr std::size_t top_text_bytes_max = 1'024;

bool has_literals(const Filter& filter) {
    return !filter.literals.is_empty();
}

// The rows that pass the filters.
class PassedRows final : public store::Scan {
  public:
    PassedRows(std::shared_ptr<const TermEvaluator> evaluator, std::vector<Filter> filters,
               const std::vector<std::size_t>& terms, bool is_streamed)
        : terms_(terms), blocks_(std::move(evaluator), std::move(filters), terms, {.is_streamed = is_streamed}) {}

    Result<bool> next() override {
        if (++at_ < blocks_.block().rows.size()) return true;
        at_ = 0;
        return blocks_.next();
    }
    store::Value column(int index) override {
        const std::size_t term = terms_[static_cast<std::size_t>(index)];
        return term == sql::PushedScan::none ? store::Value::null()
                                             : blocks_.values(term).at(blocks_.block().rows[at_]);
    }
    std::int64_t row_id() override { return blocks_.block().stretch.row_id(blocks_.block().rows[at_]); }

  private:
    std::vector<std::size_t> terms_;  // by column
    FilteredBlocks blocks_;
    std::size_t at_ = 0;
};

// Finds the worst value that ORDER BY ... LIMIT keeps, by a pass over that one term.
class TopSearch {
  public:
    TopSearch(const sql::PushedScan::Top& top, std::size_t wanted) : top_(top), wanted_(wanted) {}

    // A filter that leaves the rows which are no worse. nullopt: it would leave all.
    Result<std::optional<Filter>> find(const std::shared_ptr<const TermEvaluator>& evaluator,
                                       const std::vector<Filter>& filters) {
        const sql::PushedScan::Term& term = evaluator->scan().terms[top_.term];
        FilteredBlocks blocks(evaluator, filters, {top_.term},
                              {.is_streamed = std::ranges::any_of(filters, has_literals),
                               .is_reversed = top_.is_descending,
                               .reads_ahead = false});
        std::optional<Bound> bound;
        while (TRY(blocks.next(bound ? &*bound : nullptr))) {
            if (!add(blocks.values(top_.term), blocks.block().rows)) return std::optional<Filter>();
            if (!worst_ || term.kind != sql::PushedScan::Term::Kind::input) continue;
            bound = {term.inputs[0], better_orders(), borrow(*worst_), top_.has_nulls_first};
        }
        if (top_.has_nulls_first && nulls_ >= wanted_)
            return std::optional(Filter{{PushedOrder::Kind::is_present, top_.term, true}});
        if (!worst_) return std::optional<Filter>();
        return std::optional(
            Filter{{PushedOrder::Kind::compares, top_.term, false, better_orders() | PushedOrder::equal},
                   *worst_,
                   top_.has_nulls_first});
    }

  private:
    unsigned better_orders() const { return top_.is_descending ? PushedOrder::greater : PushedOrder::less; }
    bool is_better(const store::Value& a, const store::Value& b) const {
        return (order_bit(store::order_of(a, b)) & better_orders()) != 0;
    }

    // False: the values are too long to keep.
    bool add(const Vector& values, const Selection& rows) {
        const bool are_integers = values.holds_only(store::ValueType::integer);
        // The best values tend to be at one end, and what comes after them is turned down at once.
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const Code code = values.codes[rows[top_.is_descending ? rows.size() - 1 - i : i]];
            nulls_ += code == 0 ? 1 : 0;
            if (code == 0) continue;
            if (worst_ && are_integers && worst_->type == store::ValueType::integer) {
                const std::int64_t number = values.entries[code];
                if (top_.is_descending ? number <= worst_->integer : number >= worst_->integer) continue;
            } else if (worst_ && !is_better(values.entry(code), borrow(*worst_))) {
                continue;
            }
            best_.push_back(own(values.entry(code)));
            if (best_.back().text.size() > top_text_bytes_max) return false;
            if (best_.size() == 2 * wanted_) keep_best();
        }
        keep_best();
        return true;
    }

    void keep_best() {
        if (best_.size() < wanted_) return;
        std::ranges::nth_element(
            best_, best_.begin() + static_cast<std::ptrdiff_t>(wanted_ - 1),
            [this](const OwnedValue& a, const OwnedValue& b) { return is_better(borrow(a), borrow(b)); });
        best_.resize(wanted_);
        worst_ = best_.back();
    }

    const sql::PushedScan::Top& top_;
    const std::size_t wanted_;
    std::vector<OwnedValue> best_;  // not NULL
    std::optional<OwnedValue> worst_;
    std::size_t nulls_ = 0;
};

// How many of the first rows are wanted. 0: all.
Result<std::size_t> top_rows_of(const TermEvaluator& evaluator) {
    const std::optional<sql::PushedScan::Top>& top = evaluator.scan().top;
    if (!top) return std::size_t{0};
    std::int64_t wanted = 0;
    for (const std::string* sql : {&top->limit, &top->offset}) {
        const OwnedValue rows = TRY(evaluator.constant(*sql));
        if (rows.type != store::ValueType::integer || rows.integer < 0 || rows.integer > top_rows_max)
            return std::size_t{0};
        wanted += rows.integer;
    }
    return static_cast<std::size_t>(std::max<std::int64_t>(wanted, 1));
}

Status add_top_filter(const std::shared_ptr<const TermEvaluator>& evaluator, std::vector<Filter>& filters) {
    const std::optional<sql::PushedScan::Top>& top = evaluator->scan().top;
    const std::size_t count = TRY(top_rows_of(*evaluator));
    if (count == 0 || !top) return {};
    if (!top->partition.empty()) {
        if (count <= first_rows_max) filters.push_back(TRY(first_rows_filter(evaluator, filters, *top, count)));
    } else if (std::optional<Filter> best = TRY(TopSearch(*top, count).find(evaluator, filters))) {
        // A column is compared before any text is searched. An expression might fail in the rows that it then meets.
        const bool is_cheap = evaluator->scan().terms[top->term].kind == sql::PushedScan::Term::Kind::input;
        filters.insert(is_cheap ? std::ranges::find_if(filters, has_literals) : filters.end(), std::move(*best));
    }
    return {};
}

class PushedTable final : public store::TableSource {
  public:
    PushedTable(std::shared_ptr<TermEvaluator> evaluator, std::vector<std::string> key_sources)
        : evaluator_(std::move(evaluator)), scan_(evaluator_->scan()), key_sources_(std::move(key_sources)) {
        const std::vector<store::SourceColumn>& inputs = evaluator_->inputs();
        if (scan_.mode == PushedMode::rows) columns_ = inputs;
        for (std::size_t input = 0; input < columns_.size(); ++input)
            input_terms_.push_back(evaluator_->term_of_input(input));
        for (const sql::PushedScan::Output& output : scan_.outputs) {
            const auto same = std::ranges::find(inputs, output.name, &store::SourceColumn::name);
            columns_.push_back({output.name, same == inputs.end() ? "" : same->sql_type});
        }
        for (const std::size_t output : scan_.join_keys)
            columns_[input_terms_.size() + output] = {scan_.outputs[output].name, "NUMERIC", true};
    }

    const std::vector<store::SourceColumn>& columns() const override { return columns_; }
    // A guess for conditions, so that of two equal streams the filtered one is in the hash table.
    std::int64_t estimated_rows() const override {
        if (const std::optional<std::int64_t> left = evaluator_->reduction().rows) return *left;
        const std::int64_t all = evaluator_->log_table().estimated_rows();
        return scan_.is_joined && !scan_.conditions.empty() ? all / 4 : all;
    }
    std::int64_t distinct_values(int column) const override {
        const auto at = static_cast<std::size_t>(column);
        const sql::PushedScan::Output* output =
            at < input_terms_.size() ? nullptr : &scan_.outputs[at - input_terms_.size()];
        if (output != nullptr && output->kind != sql::PushedScan::Output::Kind::key) return 0;
        const auto& known = evaluator_->reduction().distinct_keys;
        const auto found = known.find(output == nullptr ? input_terms_[at] : output->term);
        return found == known.end() ? 0 : found->second;
    }
    // A reduced stream is small, so its hash table costs less than reading its files a second time.
    store::Keeping keeping() const override {
        return evaluator_->reduction().rows ? store::Keeping::at_once : store::Keeping::when_asked_again;
    }
    std::vector<int> key() const override {
        return scan_.finds_by_key ? evaluator_->log_table().key() : std::vector<int>();
    }
    // Conditions of an outer SELECT that SQLite has merged with this one.
    bool can_prune(int column, store::Comparison op) const override {
        return scan_.mode == PushedMode::rows && !scan_.top && evaluator_->log_table().can_prune(column, op);
    }

    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>& used,
                                                   const std::vector<store::Constraint>& constraints) override {
        if (is_look_up(constraints)) return evaluator_->log_table().open_scan(used, constraints);
        std::vector<Filter> filters = TRY(filters_of(constraints));
        TRY(evaluator_->read_lookups());
        if (evaluator_->source() && !evaluator_->reads_elements()) {
            std::vector<ScanPass> passes = TRY(source_passes({evaluator_, filters, terms_of(used)}));
            TRY(add_top_filter(passes[0].evaluator, passes[0].filters));
            filters.push_back(TRY(compute_source(std::move(passes))));
        }
        if (scan_.mode != PushedMode::rows)
            return open_group_rows(evaluator_, std::move(filters), TRY(shares()), TRY(top_rows_of(*evaluator_)),
                                   scan_.is_joined ? &kept_ : nullptr);
        TRY(add_top_filter(evaluator_, filters));
        return std::unique_ptr<store::Scan>(
            std::make_unique<PassedRows>(evaluator_, std::move(filters), terms_of(used), !scan_.top));
    }

    std::string describe(const std::vector<bool>& used,
                         const std::vector<store::Constraint>& constraints) const override {
        if (is_look_up(constraints)) return evaluator_->log_table().describe(used, constraints);
        const auto filters = filters_of(constraints);
        if (!filters) return {};
        const ScanPass own{evaluator_, filters.value(), terms_of(used)};
        const auto sources = source_passes(own);
        if (!sources) return {};
        const ScanPass& first = sources.value().empty() ? own : sources.value()[0];
        std::string words = describe_reads(first);
        if (scan_.reads_stream() && evaluator_->inputs_of(own.filters, own.terms).empty()) return words;
        for (const ScanPass& source : sources.value()) {
            const sql::PushedScan& scan = source.evaluator->scan();
            if (!scan.conditions.empty() || !scan.where.empty() || (&source == &first && !source.filters.empty()))
                words += "; filters them as it reads";
            words += describe_top(scan);
            if (!scan.windows.empty()) words += "; computes window functions";
            if (scan.array != sql::PushedScan::none) words += "; unnests their arrays";
        }
        if (!scan_.conditions.empty() || !scan_.where.empty()) words += "; filters them as it reads";
        for (const std::string& source : key_sources_)
            append_all(words, &source == key_sources_.data() ? "; may skip the rows without a partner in " : ", ",
                       source);
        for (const sql::PushedScan::Lookup& lookup : scan_.lookups) {
            const std::string_view lead = lookup.kind == sql::PushedScan::Lookup::Kind::join
                                              ? "; if their keys are unique, looks up the rows of "
                                              : "; looks up the results of ";
            append_all(words, &lookup == scan_.lookups.data() ? lead : ", ", lookup.name);
            // Its scans describe themselves when they are opened.
            if (const auto rows = evaluator_->context().open_rows(lookup.sql)) (void)rows.value()->next();
        }
        return words + (scan_.mode == PushedMode::rows ? describe_top(scan_) : "; groups them as it reads");
    }

  private:
    static std::string describe_top(const sql::PushedScan& scan) {
        if (!scan.top) return {};
        return concat("; finds the first rows of ", scan.top->partition.empty() ? "the order" : "each group",
                      " before it reads the rest of them");
    }

    bool is_look_up(const std::vector<store::Constraint>& constraints) const {
        return std::ranges::any_of(
            key(), [&](int column) { return std::ranges::count(constraints, column, &store::Constraint::column) > 0; });
    }

    // In the mode `rows`, the first are by column.
    std::vector<std::size_t> terms_of(const std::vector<bool>& used) const {
        if (scan_.mode != PushedMode::rows) return terms_to_group(scan_);
        std::vector<std::size_t> terms = input_terms_;
        for (const sql::PushedScan::Output& output : scan_.outputs)
            terms.push_back(output.term);
        for (std::size_t column = 0; column < terms.size(); ++column)
            if (!used[column]) terms[column] = sql::PushedScan::none;
        if (scan_.top && evaluator_->source()) terms.push_back(scan_.top->term);
        if (scan_.top) terms.insert(terms.end(), scan_.top->partition.begin(), scan_.top->partition.end());
        return terms;
    }

    static unsigned orders_of(store::Comparison op) {
        if (op == store::Comparison::eq) return PushedOrder::equal;
        const bool is_less = op == store::Comparison::lt || op == store::Comparison::le;
        const unsigned strict = is_less ? PushedOrder::less : PushedOrder::greater;
        return op == store::Comparison::lt || op == store::Comparison::gt ? strict : strict | PushedOrder::equal;
    }

    Result<std::vector<Filter>> filters_of(const std::vector<store::Constraint>& constraints) const {
        std::vector<Filter> filters = TRY(evaluator_->filters(evaluator_->reduction()));
        for (const store::Constraint& constraint : constraints)
            filters.push_back({{PushedOrder::Kind::compares, input_terms_[static_cast<std::size_t>(constraint.column)],
                                false, orders_of(constraint.op)},
                               own(constraint.value)});
        for (Filter& joined : TRY(evaluator_->joined_filters()))
            filters.push_back(std::move(joined));
        return filters;
    }

    static std::string describe_table(const TermEvaluator& table, const std::vector<std::size_t>& needed) {
        return concat("reads ", counted(std::ssize(needed), "column"), " of at most ",
                      counted(table.log_table().estimated_rows(), "row"), " in blocks");
    }

    // Recurses once for each UNION within another.
    static std::string describe_reads(const ScanPass& pass) {
        std::string words;
        for (std::size_t i = 0; i < pass.evaluator->branches().size(); ++i)
            if (const auto branch = pass.evaluator->branch_pass(i, pass.filters, pass.terms))
                append_all(words, i == 0 ? "" : concat("; then ", branch.value().evaluator->scan().stream, ": "),
                           describe_reads(branch.value()));
        if (!pass.evaluator->branches().empty()) return words;
        const auto reader = pass.evaluator->reader(pass.filters, pass.terms);
        if (pass.evaluator->scan().reads_table) return describe_table(*pass.evaluator, reader->needed());
        words = describe_log(*reader, pass);
        if (reader->needed().empty()) return words;
        std::size_t files = 0, events = 0, indexed = 0;
        for (const Stretch& stretch : reader->stretches()) {
            files += stretch.file ? 1 : 0;
            events += stretch.file ? stretch.rows() : 0;
            if (!stretch.file || !reader->can_use_word_index()) continue;
            const auto file = reader->open_file(stretch.partition, *stretch.file);
            indexed += file && file.value().has_word_index() ? stretch.rows() : 0;
        }
        if (files > 0)
            append_all(words, "; ", events, " of the events are in ", files, " column file", files == 1 ? "" : "s");
        if (reader->can_use_word_index()) append_all(words, "; the word index covers ", indexed, " events");
        if (reader->searches_text()) words += "; skips events without the searched text";
        return words;
    }

    // What would be read if there were no column files.
    static std::string describe_log(const BlockReader& reader, const ScanPass& pass) {
        const sql::PushedScan& scan = pass.evaluator->scan();
        const store::TableSource& log = pass.evaluator->log_table();
        std::vector<bool> used(log.columns().size());
        for (const std::size_t input : reader.needed())
            used[input < used.size() ? input : scan.members[input - used.size()].column] = true;
        std::vector<store::Constraint> constraints;
        for (const Filter& filter : pass.filters) {
            if (filter.narrows) continue;
            const sql::PushedScan::Term& term = scan.terms[filter.condition.term];
            if (term.kind != sql::PushedScan::Term::Kind::input || term.inputs[0] >= used.size()) continue;
            using store::Comparison;
            for (const Comparison op : {Comparison::eq, Comparison::gt, Comparison::ge, Comparison::lt, Comparison::le})
                if (orders_of(op) == filter.condition.orders && log.can_prune(static_cast<int>(term.inputs[0]), op))
                    constraints.push_back({static_cast<int>(term.inputs[0]), op, borrow(filter.constant)});
        }
        return log.describe(used, constraints);
    }

    Result<std::vector<double>> shares() const {
        std::vector<double> all;
        for (const sql::PushedScan::Output& output : scan_.outputs) {
            all.push_back(0);
            if (output.share.empty()) continue;
            const OwnedValue share = TRY(evaluator_->constant(output.share));
            all.back() = borrow(share).is_number() ? borrow(share).as_double() : -1;
            if (all.back() < 0 || all.back() > 1)
                return Error{Errc::unsupported, "a percentile is a number from 0 to 1"};
        }
        return all;
    }

    std::shared_ptr<TermEvaluator> evaluator_;
    const sql::PushedScan& scan_;
    std::vector<std::string> key_sources_;
    std::vector<store::SourceColumn> columns_;
    std::vector<std::size_t> input_terms_;  // in the mode `rows`, by column
    std::shared_ptr<Groups> kept_;          // for a join, which may ask again
};

}  // namespace

std::vector<store::Value> PushedContext::parameters_of(const std::string& sql) const {
    std::vector<store::Value> used = parameters;
    used.resize(sql::parameter_count(sql));
    return used;
}

Result<std::unique_ptr<store::Scan>> PushedContext::open_rows(const std::string& sql) const {
    return reader->open_rows(sql, parameters_of(sql));
}

Result<std::vector<store::ResultColumn>> PushedContext::compile(const std::string& sql) const {
    return compile_query(*reader, sql, parameters_of(sql));
}

Status PushedContext::in_parallel(std::size_t tasks, const std::function<Status(std::size_t)>& task) const {
    std::vector<Status> results(tasks);
    const auto run = [&](std::size_t i) { results[i] = task(i); };
    if (threads != nullptr) threads->run_each(tasks, run);
    for (std::size_t i = 0; threads == nullptr && i < tasks; ++i)
        run(i);
    for (Status& result : results)
        TRY(std::move(result));
    return {};
}

std::shared_ptr<store::TableSource> make_pushed_table(std::shared_ptr<TermEvaluator> evaluator,
                                                      std::vector<std::string> key_sources) {
    return std::make_shared<PushedTable>(std::move(evaluator), std::move(key_sources));
}

store::Comparison comparison_of(unsigned orders) {
    using store::Comparison;
    if (orders == PushedOrder::equal) return Comparison::eq;
    if ((orders & PushedOrder::less) != 0) return orders == PushedOrder::less ? Comparison::lt : Comparison::le;
    return orders == PushedOrder::greater ? Comparison::gt : Comparison::ge;
}

}  // namespace weir::query

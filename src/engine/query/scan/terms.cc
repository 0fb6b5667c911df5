#include "query/scan/terms.h"

#include "base/check.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "query/scan/derived_values.h"
#include "query/scan/feeds.h"
#include "query/scan/lookup.h"
#include "query/scan/scaled_terms.h"
#include "query/scan/vector.h"
#include "store/native_functions.h"

#include <algorithm>
#include <deque>
#include <utility>

namespace weir::query {

// The table that terms are evaluated over: one row for each distinct combination of their inputs.
class DistinctValues final : public store::TableSource {
  public:
    explicit DistinctValues(std::vector<store::SourceColumn> inputs) : inputs_(std::move(inputs)) {}
    const std::vector<store::SourceColumn>& columns() const override { return inputs_; }
    std::int64_t estimated_rows() const override { return 1; }
    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>&,
                                                   const std::vector<store::Constraint>&) override {
        return std::unique_ptr<store::Scan>(std::make_unique<Rows>(*this));
    }

    std::vector<const Vector*> vectors;  // by input; set while a term is evaluated
    Selection rows;

  private:
    class Rows final : public store::Scan {
      public:
        explicit Rows(const DistinctValues& table) : table_(table) {}
        Result<bool> next() override { return ++number_ <= table_.rows.size(); }
        store::Value column(int index) override {
            return table_.vectors[static_cast<std::size_t>(index)]->at(table_.rows[number_ - 1]);
        }
        std::int64_t row_id() override { return static_cast<std::int64_t>(number_); }

      private:
        const DistinctValues& table_;
        std::size_t number_ = 0;
    };
    std::vector<store::SourceColumn> inputs_;
};

namespace {

using ScanTerm = sql::PushedScan::Term;
using FilterKind = sql::PushedScan::Condition::Kind;

// SQLite evaluates a term sooner than vectors do if each combination of its inputs stands for so many rows.
constexpr std::size_t repeated_rows_min = 256;
constexpr std::size_t list_bytes_max = 8 * limits::mib;  // of one IN list, on each thread

// The columns of a source, a branch or a table. SQLite compiles statements with it, but only a scan can read its rows.
class SourceColumns final : public store::TableSource {
  public:
    SourceColumns(const std::vector<store::ResultColumn>& of_table, std::int64_t rows) : rows_(rows) {
        for (const store::ResultColumn& column : of_table)
            columns_.push_back({column.name, column.declared_type});
    }
    SourceColumns(const TermEvaluator& source, std::size_t count, std::int64_t rows) : rows_(rows) {
        const sql::PushedScan& scan = source.scan();
        for (const sql::PushedScan::Output& output : std::span(scan.outputs).first(count)) {
            const bool is_input =
                output.term != sql::PushedScan::none && scan.terms[output.term].kind == ScanTerm::Kind::input;
            columns_.push_back({output.name,
                                is_input ? source.inputs()[scan.terms[output.term].inputs[0]].sql_type : "",
                                columns_.size() >= scan.shown_outputs});
        }
    }
    const std::vector<store::SourceColumn>& columns() const override { return columns_; }
    std::int64_t estimated_rows() const override { return rows_; }
    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>&,
                                                   const std::vector<store::Constraint>&) override {
        return Error{Errc::unsupported, "only a scan can read the rows of a window"};
    }

  private:
    std::vector<store::SourceColumn> columns_;
    std::int64_t rows_;
};

// Whether SQLite compares a column of this type with the constant without converting either.
bool compares_unconverted(std::string_view type, store::ValueType constant) {
    if (type == "TEXT") return constant == store::ValueType::text;
    const bool is_number = constant == store::ValueType::integer || constant == store::ValueType::real;
    return is_number && (type == "INTEGER" || type == "REAL" || type == "TIMESTAMP" || type == "BOOLEAN");
}

bool gives_truth(LookupTable::Kind kind) {
    return kind != LookupTable::Kind::join && kind != LookupTable::Kind::value;
}

// For each entry that one of `rows` has, whether it passes.
std::vector<std::uint8_t> passing_entries(const Filter& filter, const Vector& values, const Selection& rows) {
    const sql::PushedScan::Condition& condition = filter.condition;
    const std::size_t count = values.entries.size();
    const store::Value constant = borrow(filter.constant);
    std::vector<std::uint8_t> passes(count, !condition.is_negated);
    const auto judge = [&](const auto& holds) {
        if (rows.size() < count / 2) {
            for (const Code row : rows)
                if (const Code code = values.codes[row]; code != 0) passes[code] = holds(code);
            return;
        }
        for (std::size_t code = 1; code < count; ++code)
            passes[code] = holds(code);
    };
    const auto is_wanted = [orders = condition.orders](int order) { return (orders & order_bit(order)) != 0; };
    if (condition.kind == FilterKind::is_like) {
        judge([&](std::size_t code) { return filter.matches(values.text(code)) != condition.is_negated; });
    } else if (condition.kind == FilterKind::is_present) {
        passes[0] = condition.is_negated;
        return passes;
    } else if (constant.type == store::ValueType::integer && values.holds_only(constant.type)) {
        const std::int64_t* const numbers = values.entries.data();
        judge([&, n = constant.integer](std::size_t code) {
            return is_wanted((numbers[code] > n) - (numbers[code] < n));
        });
    } else if (constant.type == store::ValueType::text && values.holds_only(constant.type)) {
        judge([&](std::size_t code) { return is_wanted(values.text(code).compare(constant.text)); });
    } else {
        judge([&](std::size_t code) { return is_wanted(store::order_of(values.entry(code), constant)); });
    }
    passes[0] = filter.lets_nulls_pass;
    return passes;
}

}  // namespace

Result<std::shared_ptr<TermEvaluator>> TermEvaluator::make(StreamTableParts parts, sql::PushedScan scan,
                                                           PushedContext context, std::int64_t table_rows) {
    std::shared_ptr<TermEvaluator> out(new TermEvaluator());
    if (context.threads != nullptr) parts.counters = nullptr;  // they are not atomic
    if (!scan.branches.empty()) {
        std::int64_t rows = 0;
        for (const sql::PushedScan& branch : scan.branches) {  // recurses once for each UNION within another
            out->branches_.push_back(TRY(context.make_evaluator(branch, context)));
            rows += out->branches_.back()->log_table_->estimated_rows();
        }
        out->log_table_ = std::make_shared<SourceColumns>(*out->branches_[0], scan.branches[0].shown_outputs, rows);
    } else if (scan.source.empty() && scan.reads_table) {
        const auto columns = TRY(context.compile("SELECT * FROM " + sql::quoted_name(scan.stream)));
        out->log_table_ = std::make_shared<SourceColumns>(columns, table_rows);
    } else if (scan.source.empty()) {
        out->log_table_ = make_stream_table(parts);
    } else {
        const sql::PushedScan& source = scan.source[0];
        out->source_ = TRY(make(parts, source, context, table_rows));  // recurses once for each source
        out->log_table_ = std::make_shared<SourceColumns>(*out->source_, source.outputs.size() - scan.members.size(),
                                                          out->source_->log_table_->estimated_rows());
        TRY(context.reader->add_source(source.name, out->log_table_));
    }
    out->parts_ = std::move(parts);
    out->scan_ = std::move(scan);
    out->context_ = std::move(context);
    out->inputs_ = out->log_table_->columns();
    for (const sql::PushedScan::Member& member : out->scan_.members)
        out->inputs_.push_back({member.name, "", true});
    for (const sql::PushedScan::Lookup& lookup : out->scan_.lookups) {
        const std::size_t number = out->keys_take_text_.size();
        if (lookup.kind != LookupTable::Kind::join) {
            out->keys_take_text_.emplace_back(lookup.keys.size(), true);
            continue;
        }
        const auto columns = TRY(out->context_.compile(lookup.types_sql));
        const auto keeps_text = [](const std::string& type) { return type.empty() || type == "TEXT"; };
        std::vector<bool>& takes_text = out->keys_take_text_.emplace_back();
        auto column = columns.begin();
        for (const std::size_t key : lookup.keys) {
            const ScanTerm& term = out->scan_.terms[key];
            takes_text.push_back(
                keeps_text((column++)->declared_type) &&
                (term.kind != ScanTerm::Kind::input || keeps_text(out->inputs_[term.inputs[0]].sql_type)));
        }
        for (std::size_t input = 0; input < out->inputs_.size(); ++input)
            if (out->lookup_of(input) == number) out->inputs_[input].sql_type = (column++)->declared_type;
    }
    if (out->parts_.customers && out->reads_stream())
        out->customer_term_ = out->term_of_input(out->parts_.customers->column);
    const os::TaskPool* const threads = out->context_.threads;
    out->connections_.resize(threads == nullptr ? 1 : threads->count() + 2);
    out->connections_.back().reader = out->context_.reader;
    TRY(out->attach(out->connections_.back()));
    return out;
}

TermEvaluator::Connection& TermEvaluator::connection_of(const Block& block) const {
    return block.thread == Block::in_turn ? connections_.back() : connections_[block.thread];
}

// Opens its reader if it has none, and adds the table of distinct values.
Status TermEvaluator::attach(Connection& connection) const {
    if (connection.reader == nullptr) {
        connection.owned = TRY(context_.open_thread_reader());
        connection.reader = connection.owned.get();
    }
    connection.values = std::make_shared<DistinctValues>(inputs_);
    return connection.reader->add_source(scan_.name + " inputs", connection.values);
}

Status TermEvaluator::run_in_sqlite(Block& block, const std::function<Status(Connection&)>& run) const {
    Connection& connection = connection_of(block);
    if (block.thread == Block::in_turn) return run(connection);
    if (connection.reader == nullptr && !connection.has_failed)
        connection.has_failed = !context_.open_thread_reader || !attach(connection);
    if (!connection.has_failed) {
        Status ran = run(connection);
        const bool is_about_block = !ran && (ran.error().code == Errc::overloaded || !block.go_on());
        connection.has_failed = (!ran && !is_about_block) || !connection.reader->warnings().empty();
        if (!connection.has_failed) return ran;
    }
    return Error{Errc::cancelled, ""};
}

Result<TermEvaluator::Operand> TermEvaluator::repeat_constant(std::size_t term, Block& block) const {
    std::vector<std::optional<OwnedValue>>& constants = connection_of(block).constants;
    constants.resize(scan_.terms.size());
    if (!constants[term]) {
        OwnedValue value;
        TRY(run_in_sqlite(block, [&](Connection& connection) -> Status {
            const std::string sql = concat("SELECT ", scan_.terms[term].sql);
            const auto row = TRY(connection.reader->open_rows(sql, context_.parameters_of(sql)));
            if (TRY(row->next())) value = own(row->column(0));
            return {};
        }));
        constants[term] = std::move(value);
    }
    Operand same;
    same.own.codes = repeated_code(block.stretch.rows(), same.own.append(borrow(*constants[term])));
    return same;
}

std::size_t TermEvaluator::term_of_input(std::size_t input) {
    const auto known = std::ranges::find_if(scan_.terms, [input](const ScanTerm& term) {
        return term.kind == ScanTerm::Kind::input && term.inputs[0] == input;
    });
    if (known != scan_.terms.end()) return static_cast<std::size_t>(known - scan_.terms.begin());
    scan_.terms.push_back({ScanTerm::Kind::input, "", {input}});
    return scan_.terms.size() - 1;
}

Result<OwnedValue> TermEvaluator::constant(const std::string& sql) const {
    const auto row = TRY(context_.open_rows("SELECT " + sql));
    return TRY(row->next()) ? own(row->column(0)) : OwnedValue();
}

std::size_t TermEvaluator::lookup_of(std::size_t input) const {
    const std::size_t columns = inputs_.size() - scan_.members.size();
    return input < columns ? sql::PushedScan::none : scan_.members[input - columns].lookup;
}

Result<Filter> TermEvaluator::filter_of(const sql::PushedScan::Condition& condition) const {
    Filter filter{condition};
    if (reads_stream() && !scan_.reads_table)
        filter.literals = TRY(literals_of(condition.search, parts_.stream->schema, inputs_,
                                          [this](const std::string& sql) { return constant(sql); }));
    if (condition.kind == FilterKind::is_present) return filter;
    filter.constant = TRY(constant(condition.constant));
    const store::ValueType type = filter.constant.type;
    const ScanTerm& term = scan_.terms[condition.term];
    bool is_native = type != store::ValueType::null;
    if (condition.kind == FilterKind::is_like) {
        if (type == store::ValueType::text) filter.matches = store::like_matcher(filter.constant.text);
        is_native = filter.matches != nullptr;
    } else if (term.kind == ScanTerm::Kind::input &&
               (term.inputs[0] < log_table_->columns().size() || lookup_of(term.inputs[0]) != sql::PushedScan::none)) {
        const std::string& declared = inputs_[term.inputs[0]].sql_type;
        if (reads_stream() || !declared.empty()) is_native = compares_unconverted(declared, type);
    }
    if (!is_native) filter.condition = {FilterKind::is_present, condition.general};
    return filter;
}

Result<std::vector<Filter>> TermEvaluator::filters(const Reduction& reduction) const {
    std::vector<Filter> all = reduction.before;
    if (reduction.has_conditions) return all;
    for (const sql::PushedScan::Condition& condition : scan_.conditions)
        all.push_back(TRY(filter_of(condition)));
    all.insert(all.end(), reduction.after.begin(), reduction.after.end());
    return all;
}

Result<std::vector<Filter>> TermEvaluator::joined_filters() const {
    std::vector<Filter> all;
    for (const sql::PushedScan::Condition& condition : scan_.joined_conditions)
        all.push_back(TRY(filter_of(condition)));
    return all;
}

std::vector<Filter> TermEvaluator::with_customers_first(std::vector<Filter> filters) const {
    if (!parts_.customers || !reads_stream()) return filters;
    const CustomerFilter& customers = *parts_.customers;
    Filter own{{FilterKind::is_present, customer_term_}};
    if (customers.values.size() == 1) {  // an equality lets the scan skip files by their statistics
        own = {{FilterKind::compares, customer_term_, false, sql::PushedScan::Condition::equal}, customers.values[0]};
    } else {
        own.narrows = [this, &customers](Block& block, BlockQueue& blocks) -> Status {
            const Vector& values = *TRY(evaluate(customer_term_, block, blocks));
            enum Verdict : std::uint8_t { unknown, kept, dropped };
            std::vector<Verdict> by_code(values.entries.size(), unknown);
            std::erase_if(block.rows, [&](Code row) {
                const Code code = values.codes[row];
                if (code == 0) return true;
                if (by_code[code] == unknown) by_code[code] = customers.keeps(values.entry(code)) ? kept : dropped;
                return by_code[code] == dropped;
            });
            return {};
        };
    }
    filters.insert(filters.begin(), std::move(own));
    return filters;
}

// Counts the rows that pass in at most an eighth of the stream. Files that their statistics rule out cost nothing.
Status TermEvaluator::check_lookups_pay(const std::shared_ptr<const TermEvaluator>& evaluator) {
    const std::int64_t wanted = evaluator->scan_.lookups_pay_from, all = evaluator->log_table_->estimated_rows();
    if (wanted == 0 || (evaluator->scan_.conditions.empty() && evaluator->scan_.where.empty())) return {};
    std::int64_t seen = 0, passed = 0;
    Filter sample{{FilterKind::is_present, sql::PushedScan::none}};
    sample.narrows = [&seen, all](Block& block, BlockQueue&) -> Status {
        if (seen > all / 8) return Error{Errc::cancelled, ""};
        seen += static_cast<std::int64_t>(block.rows.size());
        return {};
    };
    FilteredBlocks blocks(evaluator, TRY(evaluator->filters({.before = {sample}})), {}, {.reads_ahead = false});
    while (passed < wanted) {
        const Result<bool> read = blocks.next();
        if (!read && read.error().code != Errc::cancelled) return read.error();
        if (!read && passed >= wanted / std::max<std::int64_t>(all / seen, 1)) break;
        if (!read || !read.value()) return Error{Errc::unsupported, "few rows need the lookups"};
        passed += static_cast<std::int64_t>(blocks.block().rows.size());
    }
    return {};
}

Status TermEvaluator::read_lookups() {
    while (lookups_.size() < scan_.lookups.size()) {
        const std::size_t number = lookups_.size();
        const auto columns = std::ranges::count(scan_.members, number, &sql::PushedScan::Member::lookup);
        const LookupTable::Kind kind = scan_.lookups[number].kind;
        auto table = std::make_shared<LookupTable>(kind, keys_take_text_[number],
                                                   gives_truth(kind) ? 0 : static_cast<std::size_t>(columns),
                                                   parts_.fingerprint_key);
        std::size_t room = context_.lookup_bytes_max;
        for (const auto& earlier : lookups_)
            room -= std::min(room, earlier->memory_bytes());
        const auto rows = context_.open_rows(scan_.lookups[number].sql);
        Status filled = rows ? table->fill(*rows.value(), room) : Status(rows.error());
        // The value may be in a row without a partner, which an ordinary join never computes.
        if (!filled && filled.error().code == Errc::too_large) return Error{Errc::unsupported, filled.error().detail};
        TRY(std::move(filled));
        lookups_.push_back(std::move(table));
    }
    return {};
}

void TermEvaluator::forget_rows() {
    lookups_.clear();
    reduction_ = {};
    if (source_) source_->forget_rows();
}

// Recurses once for each lookup of a chain.
void TermEvaluator::add_needed(std::size_t term, std::vector<std::size_t>& needed) const {
    if (term == sql::PushedScan::none) return;
    for (const std::size_t input : scan_.terms[term].inputs) {
        if (std::ranges::find(needed, input) != needed.end()) continue;
        needed.push_back(input);
        if (const std::size_t lookup = lookup_of(input); lookup != sql::PushedScan::none)
            for (const std::size_t key : scan_.lookups[lookup].keys)
                add_needed(key, needed);
    }
}

std::vector<std::size_t> TermEvaluator::inputs_of(const std::vector<Filter>& filters,
                                                  const std::vector<std::size_t>& terms) const {
    std::vector<std::size_t> inputs;
    for (const Filter& filter : filters)
        add_needed(filter.condition.term, inputs);
    for (const std::size_t term : terms)
        add_needed(term, inputs);
    return inputs;
}

// Recurses once for each UNION within another.
std::size_t TermEvaluator::streams_before(std::size_t branch) const {
    std::size_t count = 0;
    for (const auto& earlier : std::span(branches_).first(branch))
        count += std::max<std::size_t>(earlier->streams_before(earlier->branches_.size()), 1);
    return count;
}

// Comparisons of inputs also go to the branch, where they skip files and spare it the other columns.
Result<ScanPass> TermEvaluator::branch_pass(std::size_t branch, const std::vector<Filter>& filters,
                                            const std::vector<std::size_t>& terms) const {
    const std::shared_ptr<TermEvaluator>& below = branches_[branch];
    const std::vector<sql::PushedScan::Output>& outputs = below->scan_.outputs;
    ScanPass pass{below, TRY(below->filters({})), {}, inputs_of({}, terms)};
    for (const Filter& filter : filters) {
        add_needed(filter.condition.term, pass.outputs);
        if (filter.condition.kind != FilterKind::compares) continue;
        const ScanTerm& term = scan_.terms[filter.condition.term];
        if (term.kind != ScanTerm::Kind::input || lookup_of(term.inputs[0]) != sql::PushedScan::none) continue;
        const std::size_t same = outputs[term.inputs[0]].term;
        const ScanTerm& read = below->scan_.terms[same];
        const std::string declared = read.kind == ScanTerm::Kind::input ? below->inputs_[read.inputs[0]].sql_type : "";
        if (declared.empty() || compares_unconverted(declared, filter.constant.type))
            pass.filters.emplace_back(filter).condition.term = same;
    }
    std::erase_if(pass.outputs, [this](std::size_t input) { return lookup_of(input) != sql::PushedScan::none; });
    for (const std::size_t output : pass.outputs)
        pass.terms.push_back(outputs[output].term);
    return pass;
}

std::shared_ptr<const BlockReader> TermEvaluator::reader(const std::vector<Filter>& filters,
                                                         const std::vector<std::size_t>& terms) const {
    std::vector<std::size_t> needed = inputs_of(filters, terms);
    std::vector<Bound> bounds;
    Literals literals;
    for (const Filter& filter : filters) {
        if (filter.source_rows) return std::make_shared<BlockReader>(filter.source_rows, std::move(needed));
        literals.require(filter.literals);
        if (filter.condition.kind != FilterKind::compares) continue;
        if (const ScanTerm& term = scan_.terms[filter.condition.term]; term.kind == ScanTerm::Kind::input)
            bounds.push_back(
                {term.inputs[0], filter.condition.orders, borrow(filter.constant), filter.lets_nulls_pass});
    }
    CHECK(reads_stream() || reads_elements());
    const auto is_looked_up = [this](std::size_t input) { return lookup_of(input) != sql::PushedScan::none; };
    std::erase_if(needed, is_looked_up);
    std::erase_if(bounds, [&](const Bound& bound) { return is_looked_up(bound.input); });
    if (source_ || scan_.reads_table) return std::make_shared<BlockReader>(inputs_.size(), std::move(needed));
    return std::make_shared<BlockReader>(parts_, log_table_->columns(), scan_.members, std::move(needed),
                                         std::move(bounds), std::move(literals));
}

Result<const Vector*> TermEvaluator::evaluate(std::size_t term, Block& block, BlockQueue& blocks) const {
    block.terms.resize(scan_.terms.size());
    std::optional<Vector>& result = block.terms[term];
    if (result) return &*result;
    if (branches_.empty()) TRY(blocks.load(block, scan_.terms[term].inputs));
    for (const std::size_t input : scan_.terms[term].inputs)
        if (lookup_of(input) != sql::PushedScan::none && !block.inputs[input]) TRY(look_up(input, block, blocks));
    if (block.rows.empty()) return &result.emplace();  // the log has none of them
    Operand values = TRY(compute(term, block.rows, block));
    return values.borrowed != nullptr ? values.borrowed : &result.emplace(std::move(values.own));
}

// Recurses through evaluate(), once for each lookup of a chain.
Status TermEvaluator::look_up(std::size_t input, Block& block, BlockQueue& blocks) const {
    const std::size_t lookup = lookup_of(input);
    block.partners.resize(lookups_.size());
    if (block.partners[lookup].empty()) {
        std::vector<const Vector*> keys;
        for (const std::size_t key : scan_.lookups[lookup].keys)
            keys.push_back(TRY(evaluate(key, block, blocks)));
        if (block.rows.empty()) return {};
        block.partners[lookup] = TRY(lookups_[lookup]->find(keys, block.rows));
    }
    if (gives_truth(scan_.lookups[lookup].kind)) {
        const Vector& key = *TRY(evaluate(scan_.lookups[lookup].keys[0], block, blocks));
        block.inputs[input] = lookups_[lookup]->truths(key, block.partners[lookup], block.rows);
        return {};
    }
    std::size_t column = 0;
    for (std::size_t earlier = 0; earlier < input; ++earlier)
        column += lookup_of(earlier) == lookup ? 1U : 0U;
    const Vector& values = block.inputs[input].emplace(
        lookups_[lookup]->column(column, block.partners[lookup], block.rows, block.text_bytes_max));
    return block.count_text(values.bytes.size());
}

// Recurses as deep as the expression is, which the parser limits. `rows` is not empty.
Result<TermEvaluator::Operand> TermEvaluator::compute(std::size_t term, const Selection& rows, Block& block) const {
    if (const std::optional<Vector>& known = block.terms[term]) return Operand{&*known};
    const ScanTerm& wanted = scan_.terms[term];
    if (wanted.inputs.empty()) return repeat_constant(term, block);
    // Such as the x of `x IN (1, 2, 3)`. It is only replaced for other rows, and so never while a caller borrows it.
    if (const auto known = block.from_sqlite.find(term);
        known != block.from_sqlite.end() && std::ranges::includes(known->second.second, rows))
        return Operand{&known->second.first};
    std::vector<const Vector*> vectors(inputs_.size());
    const Vector* only = nullptr;
    std::size_t combinations = 1;
    for (const std::size_t input : wanted.inputs) {
        if (const std::optional<Vector>& loaded = block.inputs[input]) only = vectors[input] = &*loaded;
        combinations = std::min(combinations * only->entries.size(), rows.size());
    }
    if (wanted.kind == ScanTerm::Kind::input) return Operand{only};
    Vector buckets;
    if (wanted.grain_ms > 1 && only->holds_only(store::ValueType::integer)) {
        buckets = buckets_of(*only, rows, wanted.grain_ms, wanted.grain_first, wanted.grain_last);
        if (wanted.kind == ScanTerm::Kind::bucket) return Operand{nullptr, std::move(buckets)};
        vectors[wanted.inputs[0]] = &buckets;
    } else if (wanted.kind > ScanTerm::Kind::other) {
        TRY(block.go_on());
        // What SQLite must evaluate anyway, it converts in the same step.
        const bool is_sooner =
            wanted.kind <= ScanTerm::Kind::text
                ? scan_.terms[wanted.operands[0]].kind != ScanTerm::Kind::other
                : wanted.kind == ScanTerm::Kind::in_list || combinations * repeated_rows_min > rows.size();
        if (is_sooner)
            if (std::optional<Operand> values = TRY(operate(wanted, rows, block))) return std::move(*values);
    }
    Vector values = TRY(evaluate_in_sqlite(wanted, std::move(vectors), rows, block));
    return Operand{&(block.from_sqlite[term] = {std::move(values), rows}).first};
}

Result<std::optional<TermEvaluator::Operand>> TermEvaluator::operate(const ScanTerm& term, const Selection& rows,
                                                                     Block& block) const {
    using Kind = ScanTerm::Kind;
    if (term.kind == Kind::all_of || term.kind == Kind::any_of) return connect(term, rows, block);
    if (term.kind == Kind::choice || term.kind == Kind::coalesce) return choose(term, rows, block);
    if (is_scaled(term) || term.function == "weir_exact_real")
        if (std::optional<Operand> values = TRY(operate_on_units(term, rows, block))) return values;
    if (term.kind == Kind::call) return call(term, rows, block);
    if (term.kind == Kind::in_list) return find_in_list(term, rows, block);
    Operand first = TRY(compute(term.operands[0], rows, block));
    std::optional<Vector> out;
    if (term.kind == Kind::json_document) {
        if (has_no_json_string(first.get(), rows)) return std::optional(std::move(first));
    } else if (term.kind >= Kind::json_value && term.kind <= Kind::json_text) {
        const Operand path = term.operands.size() > 1 ? TRY(compute(term.operands[1], rows, block)) : Operand();
        out = read_json_vector(term.kind, first.get(),
                               term.operands.size() > 1 ? path.get().at(rows[0]) : store::Value(), rows);
        TRY(block.count_text(out ? out->bytes.size() : 0));
    } else if (term.kind == Kind::number || term.kind == Kind::text) {
        if (term.kind == Kind::number ? first.get().holds_numbers() : first.get().holds_only(store::ValueType::text))
            return std::optional(std::move(first));
    } else if (term.kind == Kind::greatest || term.kind == Kind::least) {
        for (const std::size_t operand : std::span(term.operands).subspan(1)) {
            const Operand next = TRY(compute(operand, rows, block));
            first = {nullptr, pick_extremes(term.kind, first.get(), next.get(), rows)};
            TRY(block.count_text(first.own.bytes.size()));
        }
        return std::optional(std::move(first));
    } else if (term.operands.size() == 1) {
        out = apply_unary(term.kind, first.get(), rows);
    } else {
        const Operand second = TRY(compute(term.operands[1], rows, block));
        out = term.kind == Kind::compare     ? compare_vectors(term.orders, first.get(), second.get(), rows)
              : term.kind >= Kind::exact_add ? apply_to_decimals(term.kind, first.get(), second.get(), rows)
                                             : apply_arithmetic(term.kind, first.get(), second.get(), rows);
    }
    return out ? std::optional(Operand{nullptr, std::move(*out)}) : std::nullopt;
}

// Here and in choose(), an operand is evaluated only for the rows that are still open, because it may fail or warn.
Result<std::optional<TermEvaluator::Operand>> TermEvaluator::connect(const ScanTerm& term, Selection rows,
                                                                     Block& block) const {
    const bool decisive = term.kind == ScanTerm::Kind::any_of;
    Vector out = truth_vector(block.stretch.rows(), !decisive);
    for (std::size_t i = 0; i < term.operands.size() && !rows.empty(); ++i) {
        const Operand next = TRY(compute(term.operands[i], rows, block));
        if (!next.get().holds_numbers()) return std::optional<Operand>();
        connect_truths(next.get(), decisive, rows, out);
    }
    return std::optional(Operand{nullptr, std::move(out)});
}

Result<std::optional<TermEvaluator::Operand>> TermEvaluator::choose(const ScanTerm& term, Selection rows,
                                                                    Block& block) const {
    Vector out;
    out.codes.resize(block.stretch.rows());
    for (std::size_t i = 0; i < term.operands.size() && !rows.empty(); ++i) {
        const bool is_last = i + 1 == term.operands.size();
        const Operand next = TRY(compute(term.operands[i], rows, block));
        if (is_last) {
            copy_rows(next.get(), rows, out);
        } else if (term.kind == ScanTerm::Kind::coalesce) {
            copy_rows(next.get(), take_rows(next.get(), false, rows), out);
        } else {
            if (!next.get().holds_numbers()) return std::optional<Operand>();
            const Selection chosen = take_rows(next.get(), true, rows);
            const std::size_t then = term.operands[++i];
            if (chosen.empty()) continue;
            const Operand values = TRY(compute(then, chosen, block));
            copy_rows(values.get(), chosen, out);
        }
    }
    TRY(block.count_text(out.bytes.size()));
    return std::optional(Operand{nullptr, std::move(out)});
}

Result<std::optional<TermEvaluator::Operand>> TermEvaluator::operate_on_units(const ScanTerm& term,
                                                                              const Selection& rows,
                                                                              Block& block) const {
    std::deque<Operand> operands;
    ScaledTerms scaled(scan_, rows, [&](std::size_t operand) -> Result<const Vector*> {
        return &operands.emplace_back(TRY(compute(operand, rows, block))).get();
    });
    const bool gives_decimals = is_scaled(term);
    const ScaledDecimals* const units =
        TRY(scaled.of(gives_decimals ? static_cast<std::size_t>(&term - scan_.terms.data()) : term.operands[0]));
    std::optional<Vector> out;
    if (units != nullptr && gives_decimals) {
        const parquet::Chunk& chunk = units->units;
        out = decimals_of(chunk, units->exponent);
    } else if (units != nullptr) {
        out = reals_of(*units);
    }
    return out ? std::optional(Operand{nullptr, std::move(*out)}) : std::nullopt;
}

Result<std::optional<TermEvaluator::Operand>> TermEvaluator::call(const ScanTerm& term, const Selection& rows,
                                                                  Block& block) const {
    std::vector<OwnedValue> held;
    for (const std::size_t constant : std::span(term.operands).subspan(1))
        held.push_back(own(TRY(compute(constant, rows, block)).get().at(rows[0])));
    std::vector<store::Value> fixed(held.size());
    std::ranges::transform(held, fixed.begin(), [](const OwnedValue& value) { return borrow(value); });
    const store::NativeCall native = store::native_call(term.function, fixed);
    if (!native.compute) return std::optional<Operand>();
    std::optional<Vector> out = apply_call(native, TRY(compute(term.operands[0], rows, block)).get(), rows);
    if (!out) return std::optional<Operand>();
    TRY(block.count_text(out->bytes.size()));
    return std::optional(Operand{nullptr, std::move(*out)});
}

Result<std::optional<TermEvaluator::Operand>> TermEvaluator::find_in_list(const ScanTerm& term, const Selection& rows,
                                                                          Block& block) const {
    std::shared_ptr<LookupTable>& list =
        connection_of(block).lists[static_cast<std::size_t>(&term - scan_.terms.data())];
    if (!list) {
        auto read = std::make_shared<LookupTable>(LookupTable::Kind::in, std::vector{true}, 0, parts_.fingerprint_key);
        TRY(run_in_sqlite(block, [&](Connection& connection) -> Status {
            const auto values = TRY(connection.reader->open_rows(term.list, context_.parameters_of(term.list)));
            return read->fill(*values, list_bytes_max);
        }));
        list = std::move(read);
    }
    const Operand sought = TRY(compute(term.operands[0], rows, block));
    if (!list->is_like(sought.get())) return std::optional<Operand>();
    return std::optional(Operand{nullptr, list->truths(sought.get(), TRY(list->find({&sought.get()}, rows)), rows)});
}

Result<Vector> TermEvaluator::evaluate_in_sqlite(const ScanTerm& term, std::vector<const Vector*> vectors,
                                                 const Selection& rows, Block& block) const {
    Combination distinct(block.stretch.rows(), rows);
    for (const std::size_t input : term.inputs)
        distinct.refine(*vectors[input], rows, seed());
    Vector out;
    std::vector<Code> code_of;
    TRY(run_in_sqlite(block, [&](Connection& connection) -> Status {
        connection.values->vectors = std::move(vectors);
        connection.values->rows = std::move(distinct.firsts);
        const std::string sql = concat("SELECT ", term.sql, " FROM temp.", sql::quoted_name(scan_.name + " inputs"));
        const auto results = TRY(connection.reader->open_rows(sql, context_.parameters_of(sql)));
        store::Value last;
        while (TRY(results->next())) {
            if (code_of.size() % 64 == 0) TRY(block.go_on());
            const store::Value value = results->column(0);
            // Conditions and CASEs give the same few values again and again.
            const bool repeats =
                value.type == store::ValueType::integer && last.type == value.type && last.integer == value.integer;
            code_of.push_back(repeats ? code_of.back() : out.append(value));
            last = value;
            TRY(block.count_text(value.text.size()));
        }
        return {};
    }));
    out.codes = std::move(distinct.ids);
    for (const Code row : rows)
        out.codes[row] = code_of[out.codes[row]];
    return out;
}

Status TermEvaluator::apply(const Filter& filter, Block& block, BlockQueue& blocks) const {
    if (filter.only_skips_blocks) return {};
    if (filter.narrows) return filter.narrows(block, blocks);
    const Vector& values = *TRY(evaluate(filter.condition.term, block, blocks));
    if (filter.condition.kind == FilterKind::is_like && !values.holds_only(store::ValueType::text))
        return apply({{FilterKind::is_present, filter.condition.general}}, block, blocks);
    const std::vector<std::uint8_t> passes = passing_entries(filter, values, block.rows);
    const std::uint8_t* const passes_of = passes.data();
    const Code* const codes = values.codes.data();
    Code* const kept = block.rows.data();
    std::size_t count = 0;
    if (std::ranges::find(passes, 1) != passes.end()) {
        for (const Code row : block.rows) {
            kept[count] = row;
            count += passes_of[codes[row]];
        }
    }
    block.rows.resize(count);
    return {};
}

FilteredBlocks::FilteredBlocks(std::shared_ptr<const TermEvaluator> evaluator, std::vector<Filter> filters,
                               std::vector<std::size_t> terms, Options options)
    : evaluator_(std::move(evaluator)),
      filters_(evaluator_->with_customers_first(std::move(filters))),
      terms_(std::move(terms)),
      reader_(evaluator_->branches().empty() ? evaluator_->reader(filters_, terms_) : nullptr),
      options_(std::move(options)) {
    if (!reader_) return;
    const PushedContext& context = evaluator_->context();
    blocks_.emplace(
        reader_,
        BlockQueue::Options{options_.reads_ahead ? context.threads : nullptr, context.block_bytes_max,
                            options_.is_streamed, options_.is_reversed,
                            feed_of(evaluator_, filters_, terms_, options_.is_streamed)},
        [reader = context.reader] { return reader->may_go_on(); },
        [this](Block& block, BlockQueue& queue) { return work_ahead(block, queue); });
}

Result<bool> FilteredBlocks::next(const Bound* also) {
    if (!blocks_) return read_branches(also);
    while (true) {
        Result<bool> read = read_block(also);
        if (block_.met_damage) *evaluator_->context().met_damage = true;
        if (!read && read.error().code == Errc::overloaded && block_.stretch.rows() > 1)
            blocks_->split(std::exchange(block_, {}));
        else if (!read || !read.value() || !block_.rows.empty())
            return read;
    }
}

Result<bool> FilteredBlocks::read_block(const Bound* also) {
    if (!TRY(blocks_->next(block_))) return false;
    if (also != nullptr && !reader_->may_pass(block_, *also)) block_.rows.clear();
    reader_->ask_word_index(block_);
    // Comparing costs far less than searching.
    if (also != nullptr && reader_->searches_text() && !block_.rows.empty() && !block_.is_complete)
        TRY(evaluator_->apply(
            {{FilterKind::compares, terms_[0], false, also->orders}, own(also->constant), also->lets_nulls_pass},
            block_, *blocks_));
    if (!block_.is_complete) TRY(complete(block_, *blocks_));
    return true;
}

// Recurses through next(), once for each UNION within another.
Result<bool> FilteredBlocks::read_branches(const Bound* also) {
    while (branch_ || branches_begun_ < evaluator_->branches().size()) {
        if (!branch_) {
            branch_pass_ = TRY(evaluator_->branch_pass(branches_begun_++, filters_, terms_));
            Options options = options_;
            options.group = [this](Block& below, BlockQueue& queue) { return complete_above(below, queue); };
            branch_ = std::make_unique<FilteredBlocks>(branch_pass_.evaluator, std::move(branch_pass_.filters),
                                                       branch_pass_.terms, std::move(options));
        }
        std::optional<Bound> bound;
        if (also != nullptr && !branch_pass_.outputs.empty() && branch_pass_.outputs[0] == also->input) {
            const ScanTerm& term = branch_pass_.evaluator->scan().terms[branch_pass_.terms[0]];
            if (term.kind == ScanTerm::Kind::input) bound.emplace(*also).input = term.inputs[0];
        }
        if (!TRY(branch_->next(bound ? &*bound : nullptr))) {
            branch_.reset();
            continue;
        }
        block_ = std::move(branch_->block_.above.back());
        if (!block_.rows.empty()) return true;
    }
    return false;
}

// It leaves `below` as it is until it succeeds, because the main thread repeats what a scan thread gives up.
Status FilteredBlocks::complete_above(Block& below, BlockQueue& queue) {
    Block block{.stretch = below.stretch,
                .rows = below.rows,
                .text_bytes = below.text_bytes,
                .thread = below.thread,
                .go_on = below.go_on,
                .text_bytes_max = below.text_bytes_max};
    // No two rows may have the same id.
    block.stretch.partition +=
        static_cast<PartitionNo>(evaluator_->streams_before(branches_begun_ - 1)) * limits::partitions_max;
    block.inputs.resize(evaluator_->inputs().size());
    for (std::size_t i = 0; i < branch_pass_.outputs.size(); ++i)
        block.inputs[branch_pass_.outputs[i]] = *below.values[branch_pass_.terms[i]];
    TRY(complete(block, queue));
    below.above.push_back(std::move(block));
    return {};
}

// Continues where a scan thread has stopped.
Status FilteredBlocks::complete(Block& block, BlockQueue& queue) {
    for (; block.filters_passed < filters_.size() && !block.rows.empty(); ++block.filters_passed)
        TRY(evaluator_->apply(filters_[block.filters_passed], block, queue));
    block.values.resize(evaluator_->scan().terms.size());
    for (const std::size_t term : terms_)
        if (!block.rows.empty() && term != sql::PushedScan::none)
            block.values[term] = TRY(evaluator_->evaluate(term, block, queue));
    if (options_.group && !block.rows.empty()) TRY(options_.group(block, queue));
    block.peak_bytes = block.memory_bytes();
    block.is_complete = true;
    if (!options_.group) return {};
    block.values.clear();
    block.terms.clear();
    block.from_sqlite.clear();
    block.inputs.clear();
    return {};
}

Status FilteredBlocks::work_ahead(Block& block, BlockQueue& queue) {
    reader_->ask_word_index(block);
    Status done = complete(block, queue);
    // The main thread will evaluate the rest, but need not also decode it.
    if (!done && done.error().code == Errc::cancelled && block.rows.size() > block.stretch.rows() / 8 && block.go_on())
        TRY(reader_->load(block, reader_->needed()));
    return done;
}

}  // namespace weir::query

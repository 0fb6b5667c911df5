// Evaluates the terms and conditions of a pushed scan over blocks. Private to query/.
//
// Owner: the worker's main thread. The functions that take a block also run on scan threads, each of which has an
// SQLite connection of its own. A scan thread leaves a block to the main thread if an expression fails, warns or reads
// a table. So errors and warnings do not depend on the number of threads.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/pushed_table.h"
#include "query/scan/blocks.h"
#include "query/scan/vector.h"
#include "query/tables.h"

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::query {

class DistinctValues;
class LookupTable;
class TermEvaluator;

// A condition with the value of its constant.
struct Filter {
    sql::PushedScan::Condition condition;
    OwnedValue constant = {};
    bool lets_nulls_pass = false;
    std::function<bool(std::string_view)> matches = {};
    // If set, it chooses the rows in the condition's place, on several threads at once.
    std::function<Status(Block&, BlockQueue&)> narrows = {};
    bool only_skips_blocks = false;  // its rows may pass or not
    Literals literals = {};          // that the event of each passing row has
    // If the scan has a source, one of its filters owns the source's rows, so they live as long as a pass reads them.
    std::shared_ptr<const SourceRows> source_rows = {};
};

// What the keys of other tables leave of a stream (passed_keys.h).
struct Reduction {
    std::optional<std::int64_t> rows = {};                   // a count or a guess
    std::vector<Filter> before = {}, after = {};             // the scan's conditions
    bool has_conditions = false;                             // they need not be checked again
    std::map<std::size_t, std::int64_t> distinct_keys = {};  // by term, roughly
};

// A pass over a scan: it applies `filters`, and then reads `terms`.
struct ScanPass {
    std::shared_ptr<const TermEvaluator> evaluator;
    std::vector<Filter> filters;
    std::vector<std::size_t> terms;
    std::vector<std::size_t> outputs = {};  // of a source or a branch: those that are read
};

class TermEvaluator {
  public:
    // Adds a table of its own to the reader, to evaluate expressions over. If the scan reads a table or view, `parts`
    // has only the fingerprint key.
    static Result<std::shared_ptr<TermEvaluator>> make(StreamTableParts parts, sql::PushedScan scan,
                                                       PushedContext context, std::int64_t table_rows = 0);

    const sql::PushedScan& scan() const { return scan_; }
    const PushedContext& context() const { return context_; }
    const std::vector<store::SourceColumn>& inputs() const { return inputs_; }
    store::TableSource& log_table() const { return *log_table_; }
    const std::shared_ptr<TermEvaluator>& source() const { return source_; }  // null: it reads the stream
    bool reads_elements() const { return source_ && source_->scan_.array != sql::PushedScan::none; }
    const std::vector<std::shared_ptr<TermEvaluator>>& branches() const { return branches_; }
    std::size_t streams_before(std::size_t branch) const;  // that the earlier branches read
    std::uint64_t seed() const { return parts_.fingerprint_key.seed; }
    std::size_t term_of_input(std::size_t input);

    Result<OwnedValue> constant(const std::string& sql) const;
    const Reduction& reduction() const { return reduction_; }
    void reduce(Reduction reduction) { reduction_ = std::move(reduction); }
    Result<std::vector<Filter>> filters(const Reduction& reduction) const;
    Result<std::vector<Filter>> joined_filters() const;  // to apply after those, once the lookups are read

    // Puts the customer filter first, so that no other filter is evaluated on another customer's row.
    std::vector<Filter> with_customers_first(std::vector<Filter> filters) const;

    // Errors: unsupported (too few rows pass the conditions); as evaluate().
    static Status check_lookups_pay(const std::shared_ptr<const TermEvaluator>& evaluator);
    // Reads them unless it has. Errors: as LookupTable::fill().
    Status read_lookups();
    void forget_rows();  // of its lookups and its reduction, to free their memory

    // For a pass that applies `filters`, which must outlive it, and then reads `terms`.
    std::shared_ptr<const BlockReader> reader(const std::vector<Filter>& filters,
                                              const std::vector<std::size_t>& terms) const;

    std::vector<std::size_t> inputs_of(const std::vector<Filter>& filters, const std::vector<std::size_t>& terms) const;

    // Returns the pass over one branch that such a pass needs. Its `terms` are those of its `outputs`, and begin with
    // the inputs of the first term. Errors: as filters().
    Result<ScanPass> branch_pass(std::size_t branch, const std::vector<Filter>& filters,
                                 const std::vector<std::size_t>& terms) const;

    // Valid as long as the block. Errors of both: as BlockReader::load(), and those of the expression.
    Result<const Vector*> evaluate(std::size_t term, Block& block, BlockQueue& blocks) const;
    Status apply(const Filter& filter, Block& block, BlockQueue& blocks) const;  // leaves the rows that pass

  private:
    TermEvaluator() = default;
    // A term's values in some rows of a block: an input or a term of the block, or else its own.
    struct Operand {
        const Vector* borrowed = nullptr;
        Vector own = {};
        const Vector& get() const { return borrowed != nullptr ? *borrowed : own; }
    };
    // Where one thread evaluates terms in SQLite.
    struct Connection {
        store::Reader* reader = nullptr;
        std::unique_ptr<store::Reader> owned = {};  // by a scan thread
        std::shared_ptr<DistinctValues> values = {};
        std::vector<std::optional<OwnedValue>> constants = {};           // by term, once it was needed
        std::map<std::size_t, std::shared_ptr<LookupTable>> lists = {};  // also by term
        bool has_failed = false;
    };
    bool reads_stream() const { return scan_.reads_stream(); }
    Connection& connection_of(const Block& block) const;
    Status attach(Connection& connection) const;
    Status run_in_sqlite(Block& block, const std::function<Status(Connection&)>& run) const;
    Result<Operand> repeat_constant(std::size_t term, Block& block) const;
    std::size_t lookup_of(std::size_t input) const;  // none: the stream has it
    Result<Filter> filter_of(const sql::PushedScan::Condition& condition) const;
    void add_needed(std::size_t term, std::vector<std::size_t>& needed) const;
    Status look_up(std::size_t input, Block& block, BlockQueue& blocks) const;
    Result<Operand> compute(std::size_t term, const Selection& rows, Block& block) const;
    // nullopt: an operand has values that SQLite would convert first.
    Result<std::optional<Operand>> operate(const sql::PushedScan::Term& term, const Selection& rows,
                                           Block& block) const;
    Result<std::optional<Operand>> connect(const sql::PushedScan::Term& term, Selection rows, Block& block) const;
    Result<std::optional<Operand>> choose(const sql::PushedScan::Term& term, Selection rows, Block& block) const;
    Result<std::optional<Operand>> operate_on_units(const sql::PushedScan::Term& term, const Selection& rows,
                                                    Block& block) const;
    Result<std::optional<Operand>> call(const sql::PushedScan::Term& term, const Selection& rows, Block& block) const;
    Result<std::optional<Operand>> find_in_list(const sql::PushedScan::Term& term, const Selection& rows,
                                                Block& block) const;
    Result<Vector> evaluate_in_sqlite(const sql::PushedScan::Term& term, std::vector<const Vector*> vectors,
                                      const Selection& rows, Block& block) const;

    StreamTableParts parts_;
    sql::PushedScan scan_;
    PushedContext context_;
    Reduction reduction_;
    // Stays `none` unless it reads the stream, because a source or a branch applies its own customer filter.
    std::size_t customer_term_ = sql::PushedScan::none;
    std::shared_ptr<TermEvaluator> source_;
    std::vector<std::shared_ptr<TermEvaluator>> branches_;
    std::shared_ptr<store::TableSource> log_table_;  // with a source or branches, it only has the columns
    std::vector<store::SourceColumn> inputs_;
    std::vector<std::vector<bool>> keys_take_text_;  // by lookup; see LookupTable
    std::vector<std::shared_ptr<LookupTable>> lookups_;
    mutable std::vector<Connection> connections_;  // by Block::thread, and last the one for blocks in turn
};

// One pass over a stream: the blocks that have rows which pass the filters, with the values of some terms.
class FilteredBlocks {
  public:
    struct Options {
        bool is_streamed = false, is_reversed = false;  // see BlockQueue
        bool reads_ahead = true;
        // If set, it groups or packs the values of each block, on several threads at once. The values are gone
        // afterwards.
        std::function<Status(Block&, BlockQueue&)> group = {};
    };
    FilteredBlocks(std::shared_ptr<const TermEvaluator> evaluator, std::vector<Filter> filters,
                   std::vector<std::size_t> terms, Options options);

    // False: there are no more. Rows that cannot pass `also`, a bound of the first term, may be left out.
    Result<bool> next(const Bound* also = nullptr);
    const Block& block() const { return block_; }
    const Vector& values(std::size_t term) const { return *block_.values[term]; }  // of one that was asked for
    PartialGroups take_groups() { return std::move(block_.groups); }
    std::vector<PackedBlock> take_packed() { return std::move(block_.packed); }

  private:
    Result<bool> read_block(const Bound* also);
    Result<bool> read_branches(const Bound* also);
    Status complete(Block& block, BlockQueue& queue);
    Status complete_above(Block& below, BlockQueue& queue);
    Status work_ahead(Block& block, BlockQueue& queue);

    const std::shared_ptr<const TermEvaluator> evaluator_;
    const std::vector<Filter> filters_;
    const std::vector<std::size_t> terms_;
    const std::shared_ptr<const BlockReader> reader_;
    const Options options_;
    Block block_;
    std::size_t branches_begun_ = 0;
    ScanPass branch_pass_;
    // The scan has one of these two. They are last, because their threads use the other members.
    std::unique_ptr<FilteredBlocks> branch_;
    std::optional<BlockQueue> blocks_;
};

constexpr std::size_t first_rows_max = 100;  // of a group; for more, SQLite sorts all rows

// first_rows.cc. A filter to apply after `filters`, in a pass that also reads the terms of the partition. Ties pass,
// and so do all rows of the groups for which memory had no room.
Result<Filter> first_rows_filter(const std::shared_ptr<const TermEvaluator>& evaluator,
                                 const std::vector<Filter>& filters, const sql::PushedScan::Top& top,
                                 std::size_t wanted);

}  // namespace weir::query

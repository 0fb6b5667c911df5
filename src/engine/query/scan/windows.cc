#include "query/scan/windows.h"

#include <algorithm>
#include <utility>

namespace weir::query {
namespace {

using PushedWindow = sql::PushedScan::Window;
using SourceRowsPtr = std::unique_ptr<SourceRows>;

std::size_t column_of_output(const sql::PushedScan& scan, std::size_t output) {
    return scan.outputs[output].term != sql::PushedScan::none ? scan.outputs[output].term : scan.terms.size() + output;
}

// The columns that the rows must have before the window with this number.
std::set<std::size_t> columns_before(const ScanPass& pass, std::size_t window) {
    const sql::PushedScan& scan = pass.evaluator->scan();
    std::set<std::size_t> columns;
    for (const std::size_t output : pass.outputs)
        columns.insert(column_of_output(scan, output));
    for (const PushedWindow& later : std::span(scan.windows).subspan(window)) {
        for (const sql::PushedScan::SortKey& key : later.keys)
            columns.insert(key.term);
        for (const sql::PushedScan::WindowCall& call : later.calls)
            if (columns.erase(column_of_output(scan, call.output)) > 0)
                columns.insert({call.value, call.fallback, call.filter});
    }
    columns.erase(sql::PushedScan::none);
    return columns;
}

std::string pack_rows_of(const Vector& values, std::span<const Code> rows) {
    if (rows.size() == values.codes.size() && values.entries.size() <= rows.size() + 1) return pack_vector(values);
    Vector out;
    out.codes.resize(rows.size());
    out.entries.reserve(std::min(values.entries.size(), rows.size() + 1));
    std::vector<Code> copied(values.entries.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const Code code = values.codes[rows[i]];
        if (copied[code] == 0 && code != 0) copied[code] = out.append(values.entry(code));
        out.codes[i] = copied[code];
    }
    return pack_vector(out);
}

// Cuts the block, because a text that many rows share takes far more room while they are sorted.
void pack_block(const std::set<std::size_t>& terms, std::size_t bytes_max, Block& block) {
    std::vector<const Vector*> vectors;
    vectors.reserve(terms.size());
    for (const std::size_t term : terms)
        vectors.push_back(block.values[term]);
    const std::vector<std::size_t> sizes = sizes_of_rows(vectors, block.rows);
    for (std::size_t first = 0; first < sizes.size(); first += block.packed.back().rows) {
        PackedBlock& packed = block.packed.emplace_back();
        while (first + packed.rows < sizes.size() && packed.row_bytes < bytes_max)
            packed.row_bytes += sizes[first + packed.rows++];
        for (const std::size_t term : terms)
            packed.columns[term] = pack_rows_of(*block.values[term], std::span(block.rows).subspan(first, packed.rows));
    }
}

// Takes the filters of the pass, so that the rows of its own source are gone afterwards.
Result<SourceRowsPtr> collect_rows(ScanPass& pass, const std::shared_ptr<SourceBudget>& budget) {
    const std::set<std::size_t> terms = columns_before(pass, 0);
    const auto pack = [&](Block& block, BlockQueue&) {
        pack_block(terms, 4 * budget->block_bytes, block);
        return Status();
    };
    auto rows = std::make_unique<SourceRows>(budget);
    FilteredBlocks blocks(pass.evaluator, std::move(pass.filters), pass.terms, {.group = pack});
    while (TRY(blocks.next()))
        for (PackedBlock& block : blocks.take_packed())
            TRY(rows->add(std::move(block)));
    return rows;
}

// Errors: cancelled (the rows are not in the window's order).
Result<Vector> boundaries_of(const SourceRows& rows, const PushedWindow& window, std::size_t block) {
    Vector out;
    out.codes.resize(rows.start_of(block + 1) - rows.start_of(block));
    if (block == 0) out.codes[0] = begins_partition;
    for (std::size_t k = 0; k < window.keys.size(); ++k) {
        const sql::PushedScan::SortKey& key = window.keys[k];
        const Vector values = TRY(rows.read(block, key.term));
        const Vector before = out.codes[0] == 0 ? TRY(rows.read(block - 1, key.term)) : Vector();
        for (std::size_t row = 0; row < out.codes.size(); ++row) {
            if (out.codes[row] != 0 || (row > 0 && values.codes[row] == values.codes[row - 1])) continue;
            const int order =
                order_by_key(key, row > 0 ? values.at(row - 1) : before.entry(before.codes.back()), values.at(row));
            if (order > 0) return Error{Errc::cancelled, ""};
            if (order < 0) out.codes[row] = k < window.partition_keys ? begins_partition : begins_peers;
        }
    }
    return out;
}

// Sets the boundary_column. A lane starts behind a block in which a partition does, so its lead-in is short.
Result<std::vector<WindowLane>> mark_boundaries(SourceRows& rows, const PushedWindow& window,
                                                const SourceBudget& budget) {
    const std::size_t lane_blocks = rows.blocks() / budget.width(rows.largest_bytes()) + 1;
    std::vector<WindowLane> lanes(1);
    std::vector<Vector> found(rows.blocks());
    const auto find = [&](std::size_t block) -> Status {
        found[block] = TRY(boundaries_of(rows, window, block));
        return {};
    };
    TRY(budget.for_each(rows.blocks(), rows.largest_bytes(), find, [&](std::size_t block) {
        const Vector marks = std::move(found[block]);
        lanes.back().end_block = block + 1;
        if (block + 1 - lanes.back().first_block >= lane_blocks) {
            const auto last = std::find(marks.codes.rbegin(), marks.codes.rend(), begins_partition);
            if (const auto behind = static_cast<std::size_t>(marks.codes.rend() - last); behind > 0)
                lanes.push_back({rows.start_of(block) + behind - 1, block + 1, block + 1});
        }
        return rows.set(block, boundary_column, pack_vector(marks));
    }));
    return lanes;
}

Result<std::vector<BoundCall>> bind_calls(const ScanPass& pass, const PushedWindow& window) {
    const sql::PushedScan::SortKey key = window.keys.empty() ? BoundCall().key : window.keys.back();
    std::vector<BoundCall> calls;
    for (const sql::PushedScan::WindowCall& call : window.calls) {
        const OwnedValue count = TRY(pass.evaluator->constant(call.count));
        const std::int64_t least = call.kind == sql::PushedScan::WindowCall::Kind::ntile ? 1 : 0;
        if (count.type != store::ValueType::integer || count.integer < least)
            return Error{Errc::unsupported, "the argument of a window function is not a count"};
        if (std::ranges::count(pass.outputs, call.output) > 0)
            calls.push_back({&call, static_cast<std::size_t>(count.integer),
                             column_of_output(pass.evaluator->scan(), call.output), key});
    }
    return calls;
}

Result<SourceRowsPtr> run_source_pass(ScanPass& pass, const std::shared_ptr<SourceBudget>& budget) {
    const sql::PushedScan& scan = pass.evaluator->scan();
    SourceRowsPtr rows = TRY(collect_rows(pass, budget));
    for (std::size_t number = 0; number < scan.windows.size(); ++number) {
        const PushedWindow& window = scan.windows[number];
        const std::vector<BoundCall> calls = TRY(bind_calls(pass, window));
        Result<std::vector<WindowLane>> lanes = mark_boundaries(*rows, window, *budget);
        if (!lanes && lanes.error().code == Errc::cancelled) {
            rows = TRY(sort_source_rows(std::move(rows), window.keys, columns_before(pass, number), budget));
            lanes = mark_boundaries(*rows, window, *budget);
        }
        if (!lanes) return lanes.error();
        TRY(add_window_results(*rows, calls, lanes.value(), *budget));
    }
    for (std::size_t output = 0; output < scan.outputs.size(); ++output)
        rows->outputs.push_back(column_of_output(scan, output));
    return rows;
}

}  // namespace

Result<std::vector<ScanPass>> source_passes(const ScanPass& reader) {
    std::vector<ScanPass> passes;
    for (const ScanPass* above = &reader; above->evaluator->source(); above = &passes.front()) {
        ScanPass pass{above->evaluator->source(), {}, {}, above->evaluator->inputs_of(above->filters, above->terms)};
        pass.filters = TRY(pass.evaluator->filters(pass.evaluator->reduction()));
        for (const Filter& filter : above->filters) {
            const std::size_t term = above->evaluator->scan().term_in_source(filter.condition.term);
            if (filter.condition.kind == sql::PushedScan::Condition::Kind::compares && term != sql::PushedScan::none)
                pass.filters.emplace_back(filter).condition.term = term;
        }
        std::set<std::size_t> terms = columns_before(pass, 0);
        if (const sql::PushedScan& scan = pass.evaluator->scan(); scan.array != sql::PushedScan::none) {
            terms.erase(terms.lower_bound(scan.terms.size()), terms.end());  // those come from the elements
            terms.insert(scan.array);
        }
        pass.terms.assign(terms.begin(), terms.end());
        passes.insert(passes.begin(), std::move(pass));
    }
    return passes;
}

Result<Filter> compute_source(std::vector<ScanPass> passes) {
    const auto budget = std::make_shared<SourceBudget>(passes[0].evaluator->context());
    Filter source{.condition = {.term = sql::PushedScan::none}, .only_skips_blocks = true};
    for (ScanPass& pass : passes) {
        pass.filters.push_back(source);
        source.source_rows.reset();
        source.source_rows = TRY(run_source_pass(pass, budget));
    }
    return source;
}

}  // namespace weir::query

#include "query/scan/passed_keys.h"

#include "base/limits.h"
#include "store/join_hash.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

using KeyHashes = std::vector<std::uint32_t>;
using KeyCondition = sql::PushedScan::Condition;

constexpr std::uint32_t null_key = 2;  // no value has this hash
constexpr std::size_t key_filter_bytes_max = 8 * limits::mib;
constexpr std::int64_t tiny_table_rows = 256;      // so few are always read
constexpr std::size_t key_filter_trial_step = 32;  // every such row of a block shows whether a filter pays there

std::uint32_t key_hash_of(const store::Value& value, std::uint64_t seed) {
    return value.type == store::ValueType::null ? null_key : store::join_hash(value, seed);
}

// Calls `use` with a function that gives the hash of an entry.
template <class Use>
void with_key_hashes(const Vector& values, std::uint64_t seed, const Use& use) {
    const std::int64_t* const numbers = values.entries.data();
    if (values.holds_only(store::ValueType::integer))
        use([=](Code code) { return code == 0 ? null_key : store::join_hash(numbers[code], seed); });
    else
        use([&](Code code) { return key_hash_of(values.entry(code), seed); });
}

// A Bloom filter in which a key sets three bits of one word.
class KeyFilter {
  public:
    // Null: a key may equal anything, or there are too many.
    static std::shared_ptr<const KeyFilter> of(const KeyHashes& hashes) {
        if (hashes.size() > key_filter_bytes_max || std::ranges::count(hashes, store::wild_hash) > 0) return nullptr;
        auto filter = std::make_shared<KeyFilter>();
        filter->words_.resize(std::clamp<std::size_t>(hashes.size() / 2, 512, key_filter_bytes_max / 8));
        for (const std::uint32_t hash : hashes)
            if (hash != null_key) filter->words_[filter->word_of(hash)] |= bits_of(hash);
        return filter;
    }
    bool may_have(std::uint32_t hash) const {
        if ((hash & 1) == 0) return hash == store::wild_hash;
        return (bits_of(hash) & ~words_[word_of(hash)]) == 0;
    }

  private:
    std::size_t word_of(std::uint32_t hash) const { return std::uint64_t{hash} * words_.size() >> 32; }
    static std::uint64_t bits_of(std::uint32_t hash) {
        const std::uint64_t mixed = hash * 0x9e3779b97f4a7c15;
        return 1ULL << (mixed >> 58) | 1ULL << (mixed >> 52 & 63) | 1ULL << (mixed >> 46 & 63);
    }
    std::vector<std::uint64_t> words_;
};

// The count is up to an eighth too low.
std::int64_t count_distinct_keys(const KeyHashes& hashes) {
    std::vector<bool> seen(hashes.size() * 4);
    for (const std::uint32_t hash : hashes)
        seen[std::uint64_t{hash} * seen.size() >> 32] = true;
    return std::count(seen.begin(), seen.end(), true);
}

void keep_partners(const KeyFilter& filter, const Vector& values, std::uint64_t seed, Selection& rows) {
    const Code* const codes = values.codes.data();
    Code* const kept = rows.data();
    std::size_t count = 0;
    with_key_hashes(values, seed, [&](const auto& hash_of) {
        const bool by_entry = values.entries.size() < rows.size();
        std::vector<std::uint8_t> passes(by_entry ? values.entries.size() : 0);
        for (std::size_t code = 1; code < passes.size(); ++code)
            passes[code] = filter.may_have(hash_of(static_cast<Code>(code)));
        for (const Code row : rows) {
            kept[count] = row;
            count += (by_entry ? passes[codes[row]] != 0 : filter.may_have(hash_of(codes[row]))) ? 1U : 0U;
        }
    });
    rows.resize(count);
}

// A filter's answers for a range of integers that has all its keys. Looking one up costs far less than hashing it.
class IntegerPartners {
  public:
    // Returns null if the range is so wide that filling it costs more than it saves on `rows` rows.
    static std::shared_ptr<const IntegerPartners> of(const KeyFilter& filter, std::int64_t least, std::int64_t greatest,
                                                     std::int64_t rows, std::uint64_t seed) {
        const std::uint64_t last = static_cast<std::uint64_t>(greatest) - static_cast<std::uint64_t>(least);
        if (least > greatest || last >= std::min(static_cast<std::uint64_t>(rows) / 4, range_max)) return nullptr;
        auto out = std::make_shared<IntegerPartners>();
        out->least_ = static_cast<std::uint64_t>(least);
        out->passes_.resize(last + 2);
        for (std::uint64_t i = 0; i <= last; ++i)
            out->passes_[i] = filter.may_have(store::join_hash(least + static_cast<std::int64_t>(i), seed));
        return out;
    }

    void keep(const Vector& integers, Selection& rows) const {
        const Code* const codes = integers.codes.data();
        const std::int64_t* const numbers = integers.entries.data();
        const std::uint64_t beyond = passes_.size() - 1;
        Code* const kept = rows.data();
        std::size_t count = 0;
        for (const Code row : rows) {
            const Code code = codes[row];
            kept[count] = row;
            if (code != 0) count += passes_[std::min(static_cast<std::uint64_t>(numbers[code]) - least_, beyond)];
        }
        rows.resize(count);
    }

  private:
    static constexpr std::uint64_t range_max = 512 * limits::kib;  // it should stay in the CPU's cache

    std::uint64_t least_ = 0;
    std::vector<std::uint8_t> passes_;  // the last one stands for all that are outside
};

// The filter belongs to the evaluator, or to a pass that holds it.
Filter partner_filter(const TermEvaluator& evaluator, std::size_t term, std::shared_ptr<const KeyFilter> keys,
                      std::shared_ptr<const IntegerPartners> integers, std::uint64_t seed) {
    Filter filter{{KeyCondition::Kind::is_present, term}};
    filter.narrows = [&evaluator, term, keys = std::move(keys), integers = std::move(integers), seed](
                         Block& block, BlockQueue& queue) -> Status {
        const Vector& values = *TRY(evaluator.evaluate(term, block, queue));
        if (integers && values.holds_only(store::ValueType::integer)) {
            integers->keep(values, block.rows);
            return {};
        }
        Selection trial;
        for (std::size_t i = 0; i < block.rows.size(); i += key_filter_trial_step)
            trial.push_back(block.rows[i]);
        const std::size_t tried = trial.size();
        keep_partners(*keys, values, seed, trial);
        if (tried < key_filter_trial_step * 8 || trial.size() <= tried / 4 * 3)
            keep_partners(*keys, values, seed, block.rows);
        return {};
    };
    return filter;
}

// Leaves the rows with these ids, which are in order.
Filter listed_rows_filter(std::vector<std::int64_t> listed) {
    Filter filter{{KeyCondition::Kind::is_present, sql::PushedScan::none}};
    filter.narrows = [ids = std::make_shared<const std::vector<std::int64_t>>(std::move(listed))](Block& block,
                                                                                                  BlockQueue&) {
        const std::int64_t first = block.stretch.row_id(0),
                           end = first + static_cast<std::int64_t>(block.stretch.rows());
        const bool has_gaps = block.rows.size() < block.stretch.rows();
        Selection rows;
        for (auto id = std::ranges::lower_bound(*ids, first); id != ids->end() && *id < end; ++id)
            if (const auto row = static_cast<Code>(*id - first);
                !has_gaps || std::ranges::binary_search(block.rows, row))
                rows.push_back(row);
        block.rows = std::move(rows);
        return Status();
    };
    return filter;
}

class KeyPassing {
  public:
    KeyPassing(const sql::Pushdown& pushed, const std::string& subquery,
               const std::vector<std::shared_ptr<TermEvaluator>>& scans, const PushedContext& context)
        : context_(context), seed_(scans[0]->seed()) {
        for (const sql::KeyedTable& table : pushed.keyed)
            tables_.push_back({table, table.scan == sql::PushedScan::none ? nullptr : scans[table.scan]});
        for (Table& table : tables_)
            while (table.scan && table.scan->source())
                table.scan = table.scan->source();
        for (const sql::KeyPass& pass : pushed.passes)
            if (pushed.keyed[pass.to.table].subquery == subquery) passes_.push_back({pass.from, pass.to});
    }

    // Each round reads one more table.
    Status run() {
        for (Table* table = next(); table != nullptr; table = next()) {
            table->was_tried = true;
            table->keys.resize(table->plan.terms.size() + table->plan.values.size());
            Result<bool> fits = table->scan ? read_scan(*table) : read_select(*table);
            if (!fits && (fits.error().code == Errc::deadline || fits.error().code == Errc::too_large))
                return fits.error();
            table->is_read = fits && fits.value();
            if (!table->is_read) {
                table->keys = {};
                table->ids = std::vector<std::int64_t>();
            }
            if (!fits) break;
            TRY(settle());
        }
        for (Table& table : tables_)
            if (table.scan) reduce(table);
        return {};
    }

  private:
    struct Key {
        KeyHashes hashes;  // by row
        bool has_only_integers = true;
        std::int64_t least = INT64_MAX, greatest = INT64_MIN;
        std::shared_ptr<const KeyFilter> filter;  // of `filtered` rows
        std::size_t filtered = SIZE_MAX;

        void note(const store::Value& value) {
            if (value.type == store::ValueType::null) return;
            has_only_integers = has_only_integers && value.type == store::ValueType::integer;
            least = std::min(least, value.integer);
            greatest = std::max(greatest, value.integer);
        }
    };
    struct Table {
        const sql::KeyedTable& plan;
        std::shared_ptr<TermEvaluator> scan;  // may be null
        bool was_tried = false, is_read = false;
        std::vector<Key> keys = {};          // of the rows that are left
        std::vector<std::int64_t> ids = {};  // of those rows, in a scan

        std::size_t left() const { return keys[0].hashes.size(); }
        // Of a subquery it is a guess.
        double share_left() const {
            return plan.rows == 0 ? 0.25 : std::min(1.0, static_cast<double>(left()) / static_cast<double>(plan.rows));
        }
    };
    struct Pass {
        sql::JoinKey from, to;
        std::size_t applied = SIZE_MAX;  // the rows that the source had when its keys last passed
    };

    // Returns the passes into a table from those that are read, the one that seems to leave the fewest rows first.
    std::vector<Pass*> passes_into(const Table& table) {
        std::vector<Pass*> into;
        for (Pass& pass : passes_)
            if (&tables_[pass.to.table] == &table && tables_[pass.from.table].is_read) into.push_back(&pass);
        std::ranges::stable_sort(into, {}, [this](const Pass* pass) { return tables_[pass->from.table].share_left(); });
        return into;
    }

    std::int64_t expected_rows(const Table& table) {
        if (table.is_read) return static_cast<std::int64_t>(table.left());
        const std::vector<Pass*> into = passes_into(table);
        const double share =
            (into.empty() ? 1 : tables_[into[0]->from.table].share_left()) / (table.plan.has_conditions ? 4 : 1);
        return static_cast<std::int64_t>(static_cast<double>(table.plan.rows) * share);
    }

    // Returns the rows of the largest scan that the table's keys can reach. Negative: there is none.
    std::int64_t largest_reached(const Table& table) const {
        std::int64_t largest = -1;
        std::vector<const Table*> reached = {&table};
        for (std::size_t i = 0; i < reached.size(); ++i) {
            for (const Pass& pass : passes_) {
                const Table& to = tables_[pass.to.table];
                if (&tables_[pass.from.table] != reached[i] || std::ranges::count(reached, &to) > 0) continue;
                reached.push_back(&to);
                if (to.scan)
                    largest = std::max(largest, to.is_read ? static_cast<std::int64_t>(to.left()) : to.plan.rows);
            }
        }
        return largest;
    }

    // SQLite takes about 32 times as long for a row as a scan does for its key. A SELECT is as slow as SQLite, and a
    // table that has lost no rows only helps if it is much smaller than its neighbour.
    bool is_worth_reading(const Table& table) {
        const std::int64_t target = largest_reached(table), rows = table.plan.rows;
        if (target < 0 || rows <= tiny_table_rows) return target >= 0;
        if (!table.scan) return rows <= target / 4;
        const bool loses_rows = expected_rows(table) < rows - rows / 8;
        return loses_rows ? rows / 32 <= target : rows <= target / 8;
    }

    // Null: no other table is worth reading.
    Table* next() {
        Table* smallest = nullptr;
        for (Table& table : tables_)
            if (!table.was_tried && (smallest == nullptr || table.plan.rows < smallest->plan.rows) &&
                is_worth_reading(table))
                smallest = &table;
        return smallest;
    }

    // Vectors may have twice the room that they use.
    bool has_room() const {
        std::size_t bytes = 0;
        for (const Table& table : tables_)
            bytes += table.keys.empty() ? 0 : table.left() * (sizeof(std::int64_t) + table.keys.size() * 8);
        return bytes <= context_.group_bytes_max / 2;
    }

    std::shared_ptr<const KeyFilter> filter_of(Pass& pass) {
        Key& key = tables_[pass.from.table].keys[pass.from.key];
        pass.applied = key.hashes.size();
        if (std::exchange(key.filtered, key.hashes.size()) != key.hashes.size()) key.filter = KeyFilter::of(key.hashes);
        return key.filter;
    }

    // Keys that are only read, and seem to leave few rows, go before the conditions.
    Reduction reduction_of(const Table& table) {
        Reduction out{expected_rows(table)};
        for (Pass* pass : passes_into(table)) {
            const Table& source = tables_[pass->from.table];
            const std::size_t term = table.plan.terms[pass->to.key];
            const sql::PushedScan::Term& read = table.scan->scan().terms[term];
            const bool is_input = read.kind == sql::PushedScan::Term::Kind::input;
            std::vector<Filter>& filters = is_input && source.share_left() < 0.25 ? out.before : out.after;
            const Key& key = source.keys[pass->from.key];
            if (auto keys = filter_of(*pass)) {
                auto integers = key.has_only_integers
                                    ? IntegerPartners::of(*keys, key.least, key.greatest, table.plan.rows, seed_)
                                    : nullptr;
                filters.push_back(partner_filter(*table.scan, term, std::move(keys), std::move(integers), seed_));
            }
            // The least and the greatest key skip files.
            const std::string& type = is_input ? table.scan->inputs()[read.inputs[0]].sql_type : "";
            if (!key.has_only_integers || (type != "INTEGER" && type != "TIMESTAMP")) continue;
            for (const auto& [order, bound] :
                 {std::pair(KeyCondition::greater, key.least), {KeyCondition::less, key.greatest}}) {
                filters.push_back({{KeyCondition::Kind::compares, term, false, unsigned{order} | KeyCondition::equal},
                                   number_or_null(bound)});
                filters.back().only_skips_blocks = true;
            }
        }
        return out;
    }

    // Both return false if the keys do not fit into memory.
    Result<bool> read_scan(Table& table) {
        FilteredBlocks blocks(table.scan, TRY(table.scan->filters(reduction_of(table))), table.plan.terms, {});
        while (TRY(blocks.next())) {
            const Block& block = blocks.block();
            for (const Code row : block.rows)
                table.ids.push_back(block.stretch.row_id(row));
            for (std::size_t k = 0; k < table.keys.size(); ++k) {
                const Vector& values = blocks.values(table.plan.terms[k]);
                Key& key = table.keys[k];
                with_key_hashes(values, seed_, [&](const auto& hash_of) {
                    for (const Code row : block.rows)
                        key.hashes.push_back(hash_of(values.codes[row]));
                });
                for (std::size_t i = 0; i < block.rows.size() && key.has_only_integers; ++i)
                    key.note(values.at(block.rows[i]));
            }
            if (!has_room()) return false;
        }
        return true;
    }

    Result<bool> read_select(Table& table) {
        std::string sql;
        for (const std::string& value : table.plan.values)
            append_all(sql, sql.empty() ? "SELECT " : ", ", value);
        append_all(sql, " FROM ", table.plan.from);
        const std::unique_ptr<store::Scan> rows = TRY(context_.open_rows(sql));
        while (TRY(rows->next())) {
            for (std::size_t k = 0; k < table.keys.size(); ++k) {
                const store::Value value = rows->column(static_cast<int>(k));
                table.keys[k].hashes.push_back(key_hash_of(value, seed_));
                table.keys[k].note(value);
            }
            if (table.left() % 256 == 0 && !has_room()) return false;
        }
        return true;
    }

    // Passes keys between the tables that are read. It ends, because a pass repeats only after its source has lost an
    // eighth of its rows.
    Status settle() {
        for (bool has_passed = true; std::exchange(has_passed, false);) {
            TRY(context_.reader->may_go_on());
            for (Pass& pass : passes_) {
                const Table& from = tables_[pass.from.table];
                Table& to = tables_[pass.to.table];
                if (!from.is_read || !to.is_read || from.left() >= pass.applied - pass.applied / 8) continue;
                if (const auto filter = filter_of(pass)) thin_out(to, pass.to.key, *filter);
                has_passed = true;
            }
        }
        return {};
    }

    static void thin_out(Table& table, std::size_t by, const KeyFilter& filter) {
        std::size_t kept = 0;
        for (std::size_t row = 0; row < table.left(); ++row) {
            if (!filter.may_have(table.keys[by].hashes[row])) continue;
            for (Key& key : table.keys)
                key.hashes[kept] = key.hashes[row];
            if (table.scan) table.ids[kept] = table.ids[row];
            ++kept;
        }
        for (Key& key : table.keys)
            key.hashes.resize(kept);
        if (table.scan) table.ids.resize(kept);
    }

    void reduce(Table& table) {
        if (!table.is_read) {
            if (!passes_into(table).empty()) table.scan->reduce(reduction_of(table));
            return;
        }
        table.ids.shrink_to_fit();
        Reduction listed{expected_rows(table), {listed_rows_filter(std::move(table.ids))}, {}, true};
        for (std::size_t k = 0; k < table.keys.size(); ++k)
            listed.distinct_keys[table.plan.terms[k]] = count_distinct_keys(table.keys[k].hashes);
        table.scan->reduce(std::move(listed));
    }

    const PushedContext& context_;
    const std::uint64_t seed_;
    std::vector<Table> tables_;
    std::vector<Pass> passes_;
};

}  // namespace

Status pass_keys(const sql::Pushdown& pushed, const std::string& subquery,
                 const std::vector<std::shared_ptr<TermEvaluator>>& scans, const PushedContext& context) {
    return pushed.passes.empty() ? Status() : KeyPassing(pushed, subquery, scans, context).run();
}

}  // namespace weir::query

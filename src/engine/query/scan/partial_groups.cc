#include "query/scan/partial_groups.h"

#include "query/scan/distinct_set.h"
#include "query/scan/scaled_terms.h"
#include "record/exact_number.h"
#include "record/fingerprint.h"
#include "store/exact_sum.h"
#include "store/native_functions.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

using GroupedOutput = sql::PushedScan::Output;

// For each local group, the code of its first least or greatest value.
template <class IsBetter>
std::vector<Code> best_codes(const Vector& values, const Selection& rows, const Combination& local,
                             const IsBetter& is_better) {
    std::vector<Code> best(local.firsts.size());
    for (const Code row : rows) {
        const Code code = values.codes[row];
        Code& known = best[local.ids[row]];
        if (code != 0 && (known == 0 || is_better(code, known))) known = code;
    }
    return best;
}

// Calls `use` with a function that says whether one entry is less than another. With a `sign` of -1: greater.
template <class Use>
auto with_order(const Vector& values, int sign, const Use& use) {
    const std::int64_t* const numbers = values.entries.data();
    if (values.holds_only(store::ValueType::integer))
        return use([=](Code a, Code b) { return sign > 0 ? numbers[a] < numbers[b] : numbers[a] > numbers[b]; });
    if (values.holds_only(store::ValueType::text))
        return use([&](Code a, Code b) {
            return sign > 0 ? values.text(a) < values.text(b) : values.text(a) > values.text(b);
        });
    return use([&](Code a, Code b) { return a != b && sign * store::order_of(values.entry(a), values.entry(b)) < 0; });
}

// The rows that first(), last(), arg_min() or arg_max() may pick: no other row of their group has a better first key.
Selection pickable_rows(const sql::PushedScan::Output& pick, const Block& block, Selection rows,
                        const Combination& local) {
    const Vector& keys = *block.values[pick.arguments[1]];
    const Vector& needed = pick.function.starts_with("arg") ? keys : *block.values[pick.arguments[0]];
    std::erase_if(rows, [&](Code row) { return needed.codes[row] == 0; });
    with_order(keys, pick.function == "first" || pick.function == "arg_min" ? 1 : -1, [&](const auto& is_before) {
        const std::vector<Code> best = best_codes(keys, rows, local, is_before);
        std::erase_if(
            rows, [&](Code row) { return keys.codes[row] != 0 && is_before(best[local.ids[row]], keys.codes[row]); });
    });
    return rows;
}

// The slots of a block's rows, numbered so that those of one partition follow each other.
struct Slots {
    Combination rows;
    std::vector<std::uint32_t> starts = {};     // by partition, and then the count
    std::vector<std::uint8_t> partitions = {};  // by slot

    std::size_t count() const { return rows.firsts.size(); }
    std::uint8_t partition_of(Code row) const { return partitions[rows.ids[row]]; }
    std::uint32_t within_partition(Code row) const { return rows.ids[row] - starts[partition_of(row)]; }
};

class BlockGrouping {
  public:
    BlockGrouping(const TermEvaluator& evaluator, std::size_t partitions, Block& block, BlockQueue& queue)
        : evaluator_(evaluator), scan_(evaluator.scan()), block_(block), queue_(queue) {
        out_.partitions = partitions;
        for (const GroupedOutput& output : scan_.outputs)
            if (output.kind == GroupedOutput::Kind::key) are_member_keys_.push_back(output.is_member_key);
    }

    Status run() {
        const Slots groups = TRY(write_keys());
        for (const GroupedOutput& output : scan_.outputs)
            TRY(write_output(output, groups));
        TRY(block_.count_text(out_.bytes.size()));
        block_.groups = std::move(out_);
        return {};
    }

  private:
    const Vector& values(std::size_t term) const { return *block_.values[term]; }

    // A large text is written once for each row or group that has it, so the block may have to be split.
    bool has_room(std::size_t bytes) const {
        return block_.text_bytes + bytes <= block_.text_bytes_max || block_.stretch.rows() == 1;
    }
    void skip_section() { out_.starts.insert(out_.starts.end(), out_.partitions, out_.bytes.size()); }
    // Calls `write` with each number below the last of `starts`.
    template <class Write>
    Status write_section(const std::vector<std::uint32_t>& starts, const Write& write) {
        for (std::size_t partition = 0; partition < out_.partitions; ++partition) {
            for (std::size_t i = starts[partition]; i < starts[partition + 1]; ++i) {
                write(i);
                if (!has_room(out_.bytes.size())) return block_.count_text(out_.bytes.size());
            }
            out_.starts.push_back(out_.bytes.size());
        }
        return {};
    }

    // A stable sort. Returns where each partition starts.
    template <class PartitionOf>
    std::vector<std::uint32_t> sort_by_partition(Selection& items, const PartitionOf& partition_of) const {
        if (out_.partitions == 1) return {0, static_cast<std::uint32_t>(items.size())};
        std::vector<std::uint32_t> starts(out_.partitions + 1);
        for (const Code item : items)
            ++starts[partition_of(item) + 1U];
        std::partial_sum(starts.begin(), starts.end(), starts.begin());
        std::vector<std::uint32_t> next = starts;
        Selection sorted(items.size());
        for (const Code item : items)
            sorted[next[partition_of(item)]++] = item;
        items = std::move(sorted);
        return starts;
    }
    std::vector<std::uint32_t> sort_rows(Selection& rows, const Slots& slots) const {
        return sort_by_partition(rows, [&slots](Code row) { return slots.partition_of(row); });
    }
    static void note_partitions(Slots& slots) {
        for (std::size_t partition = 0; partition + 1 < slots.starts.size(); ++partition)
            slots.partitions.resize(slots.starts[partition + 1], static_cast<std::uint8_t>(partition));
    }

    // SQL puts 1.0 into the group of 1, and so does a member's "1". So final keys have integers where they can.
    PartialKey encode_key(const std::vector<const Vector*>& parts, Code row, std::string& out) const {
        const std::size_t begin = out.size();
        bool was_respelled = false;
        for (std::size_t i = 0; i < parts.size(); ++i) {
            store::Value value = parts[i]->at(row);
            if (are_member_keys_[i] && value.type == store::ValueType::text) {
                value = store::group_key_of(value);
                was_respelled = was_respelled || value.is_number();
            }
            if (scan_.mode == sql::PushedScan::Mode::groups && make_whole(value)) was_respelled = true;
            append_key_value(out, value);
        }
        PartialKey key{record::fingerprint({evaluator_.seed()}, std::string_view(out).substr(begin)).hi,
                       static_cast<std::uint32_t>(out.size() - begin)};
        for (std::size_t i = 0; was_respelled && i < parts.size(); ++i)
            append_key_value(out, parts[i]->at(row));
        key.first_bytes = static_cast<std::uint32_t>(out.size() - begin - key.bytes);
        return key;
    }

    Result<Slots> write_keys() {
        Slots groups{Combination(block_.stretch.rows(), block_.rows)};
        std::vector<const Vector*> parts;
        for (const GroupedOutput& output : scan_.outputs)
            if (output.kind == GroupedOutput::Kind::key) parts.push_back(&values(output.term));
        for (const Vector* part : parts)
            groups.rows.refine(*part, block_.rows, evaluator_.seed());
        std::string records;
        std::vector<std::size_t> begins(groups.count() + 1);
        std::vector<std::uint8_t> partitions(groups.count());
        for (std::size_t id = 0; id < groups.count(); ++id) {
            append_record(records, PartialKey{});
            const PartialKey key = encode_key(parts, groups.rows.firsts[id], records);
            std::memcpy(&records[begins[id]], &key, sizeof key);
            begins[id + 1] = records.size();
            partitions[id] = static_cast<std::uint8_t>(key.hash >> (64 - group_partition_bits));
            if (!has_room(records.size())) TRY(block_.count_text(records.size()));
        }
        Selection order(groups.count()), slot_of(groups.count());
        std::iota(order.begin(), order.end(), Code{0});
        groups.starts = sort_by_partition(order, [&](Code id) { return partitions[id]; });
        note_partitions(groups);
        out_.bytes.reserve(records.size() +
                           groups.count() * (scan_.outputs.size() - parts.size()) * sizeof(PartialSum));
        const Selection firsts = groups.rows.firsts;
        TRY(write_section(groups.starts, [&](std::size_t slot) {
            const Code id = order[slot];
            out_.bytes.append(records, begins[id], begins[id + 1U] - begins[id]);
            groups.rows.firsts[slot] = firsts[id];
            slot_of[id] = static_cast<Code>(slot);
        }));
        if (!std::ranges::is_sorted(order))
            for (const Code row : block_.rows)
                groups.rows.ids[row] = slot_of[groups.rows.ids[row]];
        return groups;
    }

    Status write_output(const GroupedOutput& output, const Slots& groups) {
        if (output.kind == GroupedOutput::Kind::key) {
            skip_section();
            skip_section();
            return {};
        }
        Selection filtered;
        if (output.filter != sql::PushedScan::none) {
            filtered = block_.rows;
            std::erase_if(filtered, [&filter = values(output.filter)](Code row) { return filter.codes[row] == 0; });
        }
        const Selection& rows = output.filter == sql::PushedScan::none ? block_.rows : filtered;
        if (output.kind == GroupedOutput::Kind::count_distinct) {
            (void)TRY(write_distinct(values(output.term), rows, groups, false));
            skip_section();
            return {};
        }
        if (output.distinct == sql::PushedScan::none) {
            skip_section();
            return write_values(output, rows, groups);
        }
        Slots entries = TRY(write_distinct(values(output.distinct), rows, groups, true));
        note_partitions(entries);
        for (std::size_t slot = 0; slot < entries.count(); ++slot)
            entries.rows.ids[entries.rows.firsts[slot]] = static_cast<Code>(slot);
        return write_values(output, entries.rows.firsts, entries);
    }

    // Returns the first row of each entry, and where the partitions start.
    Result<Slots> write_distinct(const Vector& of, const Selection& rows, const Slots& groups, bool keeps_null) {
        Slots entries{groups.rows};
        entries.rows.refine(of, rows, evaluator_.seed());
        Selection& firsts = entries.rows.firsts;
        if (!keeps_null) std::erase_if(firsts, [&of](Code row) { return of.codes[row] == 0; });
        entries.starts = sort_rows(firsts, groups);
        out_.bytes.reserve(out_.bytes.size() + firsts.size() * sizeof(DistinctSet::Entry));
        TRY(write_section(entries.starts, [&](std::size_t i) {
            store::Value value = of.at(firsts[i]);
            (void)make_whole(value);
            append_record(out_.bytes,
                          DistinctSet::entry_of(value, groups.within_partition(firsts[i]), evaluator_.seed()));
        }));
        return entries;
    }

    Status write_values(const GroupedOutput& output, const Selection& rows, const Slots& slots) {
        using Kind = GroupedOutput::Kind;
        if (output.kind == Kind::count) return write_counts(output.term, rows, slots);
        if (output.kind == Kind::function) return write_arguments(output, rows, slots);
        if (output.kind >= Kind::percentile_cont) return write_numbers(values(output.term), rows, slots);
        if (!is_sum(output.kind)) return write_extremes(output, rows, slots);
        if (output.is_exact) return write_decimal_sums(output.term, rows, slots);
        const Vector& numbers = values(output.term);
        return numbers.holds_only(store::ValueType::integer) ? write_integer_sums(numbers, 0, rows, slots)
                                                             : write_real_sums(numbers, rows, slots);
    }

    Status write_counts(std::size_t term, const Selection& rows, const Slots& slots) {
        // Two counters for each slot: neighbouring rows often share one, and would wait for each other.
        std::vector<std::uint32_t> counts(slots.count() * 2);
        const Code* const codes = term == sql::PushedScan::none ? nullptr : values(term).codes.data();
        const Code* const ids = slots.rows.ids.data();
        if (codes == nullptr && slots.count() == 1)
            counts[0] = static_cast<std::uint32_t>(rows.size());
        else
            for (const Code row : rows)
                counts[ids[row] * 2U + (row & 1U)] += codes == nullptr || codes[row] != 0 ? 1 : 0;
        return write_section(slots.starts, [&](std::size_t slot) {
            append_record(out_.bytes, counts[slot * 2] + counts[slot * 2 + 1]);
        });
    }

    struct IntegerSum {
        store::int128 whole = 0;
        std::uint32_t count = 0;
    };
    void append_sum(const IntegerSum& sum, int exponent, std::string_view rest) {
        append_record(out_.bytes,
                      PartialSum{static_cast<std::uint64_t>(sum.whole), static_cast<std::int64_t>(sum.whole >> 64),
                                 static_cast<std::uint16_t>(sum.count), static_cast<std::int16_t>(exponent),
                                 static_cast<std::uint32_t>(rest.size())});
        if (!rest.empty()) out_.bytes += rest;
    }

    Status write_integer_sums(const Vector& numbers, int exponent, const Selection& rows, const Slots& slots) {
        std::vector<IntegerSum> sums(slots.count());
        const auto add = [codes = numbers.codes.data(), entries = numbers.entries.data()](IntegerSum& sum, Code row) {
            sum.whole += entries[codes[row]];  // of NULL it is 0
            sum.count += codes[row] != 0 ? 1U : 0U;
        };
        if (sums.size() == 1) {
            IntegerSum in_registers;
            for (const Code row : rows)
                add(in_registers, row);
            sums[0] = in_registers;
        } else {
            const Code* const ids = slots.rows.ids.data();
            for (const Code row : rows)
                add(sums[ids[row]], row);
        }
        return write_section(slots.starts, [&](std::size_t slot) { append_sum(sums[slot], exponent, {}); });
    }

    Status write_real_sums(const Vector& numbers, const Selection& rows, const Slots& slots) {
        std::vector<IntegerSum> sums(slots.count());
        std::vector<std::optional<store::ExactSum>> reals(slots.count());
        for (const Code row : rows) {
            if (numbers.codes[row] == 0) continue;
            const store::Value number = numbers.at(row);
            const Code slot = slots.rows.ids[row];
            ++sums[slot].count;
            sums[slot].whole += number.integer;
            if (number.type != store::ValueType::real) continue;
            std::optional<store::ExactSum>& sum = reals[slot];
            (sum ? *sum : sum.emplace()).add(number.real);
        }
        return write_section(slots.starts, [&](std::size_t slot) {
            const std::optional<store::ExactSum>& sum = reals[slot];
            append_sum(sums[slot], 0, sum ? sum->encode() : std::string());
        });
    }

    Status write_decimal_sums(std::size_t term, const Selection& rows, const Slots& slots) {
        if (const ScaledDecimals* integers = TRY(scaled_.of(term)))
            return write_integer_sums(integers->units, integers->exponent, rows, slots);
        const Vector& held = *TRY(evaluator_.evaluate(term, block_, queue_));
        std::vector<IntegerSum> counts(slots.count());
        std::vector<record::DecimalSum> sums(slots.count());
        for (const Code row : rows) {
            if (held.codes[row] == 0 || !held.holds_only(store::ValueType::text)) continue;
            ++counts[slots.rows.ids[row]].count;
            sums[slots.rows.ids[row]].add(held.text(held.codes[row]));
        }
        return write_section(slots.starts, [&](std::size_t slot) { append_sum(counts[slot], 0, sums[slot].encode()); });
    }

    Status write_extremes(const GroupedOutput& output, const Selection& rows, const Slots& slots) {
        const Vector& of = values(output.term);
        const std::vector<Code> best =
            with_order(of, output.kind == GroupedOutput::Kind::min ? 1 : -1,
                       [&](const auto& is_before) { return best_codes(of, rows, slots.rows, is_before); });
        return write_section(slots.starts,
                             [&](std::size_t slot) { append_key_value(out_.bytes, of.entry(best[slot])); });
    }

    Status write_numbers(const Vector& numbers, const Selection& rows, const Slots& slots) {
        constexpr std::int64_t exact_max = std::int64_t{1} << 53;
        Combination pairs = slots.rows;
        pairs.refine(numbers, rows, evaluator_.seed());
        std::vector<std::uint16_t> times(pairs.firsts.size());
        for (const Code row : rows)
            ++times[pairs.ids[row]];
        std::erase_if(pairs.firsts, [&numbers](Code row) { return numbers.codes[row] == 0; });
        bool are_exact = true;
        TRY(write_section(sort_rows(pairs.firsts, slots), [&](std::size_t i) {
            const Code row = pairs.firsts[i];
            const store::Value number = numbers.at(row);
            are_exact = are_exact && number.integer <= exact_max && number.integer >= -exact_max;
            append_record(out_.bytes, PartialNumber{number.as_double(), slots.within_partition(row),
                                                    times[pairs.ids[row]], number.type == store::ValueType::real});
        }));
        return are_exact ? Status() : Error{Errc::unsupported, "a percentile of integers that are too large"};
    }

    Status write_arguments(const GroupedOutput& call, const Selection& rows, const Slots& slots) {
        const bool picks = call.function == "first" || call.function == "last" || call.function.starts_with("arg");
        Selection chosen = picks && call.arguments.size() > 1 ? pickable_rows(call, block_, rows, slots.rows) : rows;
        return write_section(sort_rows(chosen, slots), [&](std::size_t i) {
            append_record(out_.bytes, slots.within_partition(chosen[i]));
            for (const std::size_t argument : call.arguments)
                append_key_value(out_.bytes, values(argument).at(chosen[i]));
        });
    }

    const TermEvaluator& evaluator_;
    const sql::PushedScan& scan_;
    std::vector<bool> are_member_keys_;  // by part of the key
    Block& block_;
    BlockQueue& queue_;
    PartialGroups out_;
    ScaledTerms scaled_{scan_, block_.rows,
                        [this](std::size_t term) -> Result<const Vector*> { return &values(term); }};
};

}  // namespace

bool make_whole(store::Value& value) {
    if (value.type != store::ValueType::real || value.real != std::floor(value.real) || value.real < -0x1p63 ||
        value.real >= 0x1p63)
        return false;
    value = store::Value::of(static_cast<std::int64_t>(value.real));
    return true;
}

void append_key_value(std::string& out, const store::Value& value) {
    char head[9] = {static_cast<char>(value.type)};
    const auto size = static_cast<std::uint32_t>(value.text.size());
    if (value.type == store::ValueType::real)
        std::memcpy(head + 1, &value.real, sizeof value.real);
    else if (value.type == store::ValueType::integer)
        std::memcpy(head + 1, &value.integer, sizeof value.integer);
    else
        std::memcpy(head + 1, &size, sizeof size);
    out.append(head, value.is_number() ? 9 : value.type == store::ValueType::null ? 1 : 5);
    if (!value.is_number()) out += value.text;
}

// The arithmetic below a sum of DECIMALs is left out, because it is done on integers where it can be.
std::vector<std::size_t> terms_to_group(const sql::PushedScan& scan) {
    std::vector<std::size_t> terms;
    for (const GroupedOutput& output : scan.outputs) {
        std::vector<std::size_t> read = output.terms();
        if (is_sum(output.kind) && output.is_exact)
            add_unscaled_operands(scan, std::exchange(read[0], sql::PushedScan::none), terms);
        terms.insert(terms.end(), read.begin(), read.end());
    }
    return terms;
}

Status group_block(const TermEvaluator& evaluator, std::size_t partitions, Block& block, BlockQueue& queue) {
    return BlockGrouping(evaluator, partitions, block, queue).run();
}

std::vector<std::string_view> sections_of(const PartialGroups& groups, std::size_t partition) {
    std::vector<std::string_view> sections;
    if (groups.starts[partition] == groups.starts[partition + 1]) return sections;
    for (std::size_t at = partition; at + 1 < groups.starts.size(); at += groups.partitions)
        sections.emplace_back(groups.bytes.data() + groups.starts[at], groups.starts[at + 1] - groups.starts[at]);
    return sections;
}

}  // namespace weir::query

// Leaves out the rows that cannot be among the first of their group. A pass over the keys and the sorted term finds the
// worst value that each group keeps.
#include "query/scan/terms.h"
#include "query/wire.h"
#include "record/fingerprint.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <utility>

namespace weir::query {
namespace {

// For each group, the places of its first rows in the order. A place is a few words that compare as the value does,
// except that values which are close may share one. Such rows count as ties.
class FirstPlaces {
  public:
    FirstPlaces(const TermEvaluator& evaluator, const sql::PushedScan::Top& top, std::size_t wanted)
        : top_(top), key_{evaluator.seed()} {
        const sql::PushedScan::Term& term = evaluator.scan().terms[top.term];
        const std::string type =
            term.kind == sql::PushedScan::Term::Kind::input ? evaluator.inputs()[term.inputs[0]].sql_type : "";
        width_ = type == "INTEGER" || type == "REAL" || type == "TIMESTAMP" ? 1 : Place().size();
        stride_ = key_words + wanted * width_;
        // While the vectors double, their old halves exist too.
        groups_max_ = std::bit_floor(evaluator.context().group_bytes_max / (stride_ * 12 + 12));
    }

    // `values`: of the partition's terms, and then of the sorted one.
    void add(const Block& block, const std::vector<const Vector*>& values) {
        const std::vector<std::uint32_t> groups = groups_of(block, values, true);
        // The best values tend to be at one end, and what comes after them is turned down at once.
        for (std::size_t i = 0; i < block.rows.size(); ++i) {
            const std::size_t at = top_.is_descending ? block.rows.size() - 1 - i : i;
            if (groups[at] == 0) continue;
            const Place place = place_of(values.back()->at(block.rows[at]));
            std::uint64_t* const first = &words_[(groups[at] - 1) * stride_ + key_words];
            std::uint64_t* hole = first + (stride_ - key_words - width_);
            if (!is_before(place.data(), hole)) continue;
            for (; hole > first && is_before(place.data(), hole - width_); hole -= width_)
                std::copy_n(hole - width_, width_, hole);
            std::copy_n(place.data(), width_, hole);
        }
    }

    void narrow(Block& block, const std::vector<const Vector*>& values) {
        const std::vector<std::uint32_t> groups = groups_of(block, values, false);
        std::size_t kept = 0;
        for (std::size_t at = 0; at < groups.size(); ++at) {
            const Place place = place_of(values.back()->at(block.rows[at]));
            if (groups[at] == 0 || !is_before(&words_[groups[at] * stride_ - width_], place.data()))
                block.rows[kept++] = block.rows[at];
        }
        block.rows.resize(kept);
    }

  private:
    using Place = std::array<std::uint64_t, 4>;
    static constexpr std::size_t key_words = 2;

    bool is_before(const std::uint64_t* a, const std::uint64_t* b) const {
        return std::lexicographical_compare(a, a + width_, b, b + width_);
    }

    // Two bits of the type, and then the bits of a number, or the first 31 bytes of a text.
    Place place_of(const store::Value& value) const {
        Place place{};
        if (value.is_number()) {
            const double number = value.as_double();
            const auto bits = std::bit_cast<std::uint64_t>(number == 0 ? 0.0 : number);
            place[0] = 1ULL << 62 | (number < 0 ? ~bits : bits | 1ULL << 63) >> 2;
        } else if (value.type != store::ValueType::null) {
            place[0] = (value.type == store::ValueType::text ? 2ULL : 3ULL) << 62;
            for (std::size_t i = 1; i < sizeof place && i <= value.text.size(); ++i)
                place[i / 8] |= std::uint64_t{static_cast<unsigned char>(value.text[i - 1])} << (56 - i % 8 * 8);
        }
        if (value.type == store::ValueType::null ? !top_.has_nulls_first : top_.is_descending)
            for (std::uint64_t& word : place)
                word = ~word;
        return place;
    }

    // For each of the block's rows, its group's number from 1 on; 0: it has none. SQL puts 1 and 1.0 into one group.
    // Here they make two, which only lets more rows pass.
    std::vector<std::uint32_t> groups_of(const Block& block, const std::vector<const Vector*>& values, bool adds) {
        Combination local(block.stretch.rows(), block.rows);
        for (std::size_t i = 0; i + 1 < values.size(); ++i)
            local.refine(*values[i], block.rows, key_.seed);
        std::vector<std::uint32_t> by_id, by_row(block.rows.size());
        by_id.reserve(local.firsts.size());
        std::string key;
        for (const Code row : local.firsts) {
            key.clear();
            WireWriter writer(key);
            for (std::size_t i = 0; i + 1 < values.size(); ++i)
                put_value(writer, values[i]->at(row));
            by_id.push_back(group_of(record::fingerprint(key_, key), adds));
        }
        std::ranges::transform(block.rows, by_row.begin(), [&](Code row) { return by_id[local.ids[row]]; });
        return by_row;
    }

    std::uint32_t& slot_of(std::uint64_t hi, std::uint64_t lo) {
        for (std::size_t at = hi;; ++at) {  // half of the slots are free
            std::uint32_t& slot = slots_[at & (slots_.size() - 1)];
            if (slot == 0 || (words_[(slot - 1) * stride_] == hi && words_[(slot - 1) * stride_ + 1] == lo))
                return slot;
        }
    }

    std::uint32_t group_of(const record::Fingerprint& key, bool adds) {
        const std::uint32_t known = slot_of(key.hi, key.lo);
        if (known != 0 || !adds || groups_ >= groups_max_) return known;
        if (groups_ * stride_ == words_.size()) {
            words_.resize(std::max(stride_, words_.size() * 2), UINT64_MAX);
            slots_.assign(words_.size() / stride_ * 2, 0);
            for (std::uint32_t group = 0; group < groups_; ++group)
                slot_of(words_[group * stride_], words_[group * stride_ + 1]) = group + 1;
        }
        words_[groups_ * stride_] = key.hi;
        words_[groups_ * stride_ + 1] = key.lo;
        return slot_of(key.hi, key.lo) = ++groups_;
    }

    const sql::PushedScan::Top& top_;
    const record::FingerprintKey key_;
    std::size_t width_, stride_, groups_max_;  // words of a place, and of a group
    std::uint32_t groups_ = 0;
    std::vector<std::uint64_t> words_;  // by group: its key's fingerprint, and its places in order
    std::vector<std::uint32_t> slots_ = {0};
};

}  // namespace

Result<Filter> first_rows_filter(const std::shared_ptr<const TermEvaluator>& evaluator,
                                 const std::vector<Filter>& filters, const sql::PushedScan::Top& top,
                                 std::size_t wanted) {
    std::vector<std::size_t> terms = top.partition;
    terms.push_back(top.term);
    const auto places = std::make_shared<FirstPlaces>(*evaluator, top, wanted);
    FilteredBlocks blocks(evaluator, filters, terms, {});
    std::vector<const Vector*> values(terms.size());
    while (TRY(blocks.next())) {
        std::ranges::transform(terms, values.begin(), [&blocks](std::size_t term) { return &blocks.values(term); });
        places->add(blocks.block(), values);
    }
    Filter filter{{sql::PushedScan::Condition::Kind::is_present, top.term}};
    filter.narrows = [evaluator, places, terms](Block& block, BlockQueue& queue) -> Status {
        std::vector<const Vector*> read;
        read.reserve(terms.size());
        for (const std::size_t term : terms)
            read.push_back(TRY(evaluator->evaluate(term, block, queue)));
        places->narrow(block, read);
        return {};
    };
    return filter;
}

}  // namespace weir::query

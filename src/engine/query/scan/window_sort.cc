// A stable sample sort of a source's rows (windows.h). A sample of the keys divides the order into ranges of about one
// block. Any thread scatters a block into those ranges, and then any thread sorts a range. Equal keys are divided by
// their rows' numbers, so neither a huge partition nor ties make a range large.
//
// In between, a row is bytes: SortedRowHead | its keys | its other columns. The keys compare as bytes, and no row's
// keys are a prefix of another's. Each value is a tag and then:
//
//   integer, real   8 bytes, big-endian, with the top bit flipped
//   number          in a key that has REALs: 8 bytes of the nearest REAL, in order | 2 bytes of what that lacks
//   text, blob      the bytes, with 0 as 1 1 and 1 as 1 2 | 0
//
// A descending key has all bits flipped. Such a key, and one with REALs, is among the other columns again.
#include "base/prefetch.h"
#include "base/prng.h"
#include "base/wire.h"
#include "query/scan/partial_groups.h"
#include "query/scan/windows.h"
#include "store/exact_sum.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <numeric>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t sort_ranges_max = 4'096;  // above that, they get larger
constexpr std::size_t samples_per_range = 16;
constexpr std::size_t sampled_key_bytes_max = 512;
constexpr std::size_t sort_padding_bytes = 16;  // behind rows and values, so that short ones are read in one step
constexpr std::uint64_t sort_sign_bit = std::uint64_t{1} << 63;

enum class SortTag : std::uint8_t { null, integer, real, text, blob, last_null };  // a number has `real`

struct SortedRowHead {
    std::uint32_t key_bytes = 0, bytes = 0;  // both without the head
};
SortedRowHead head_of_row(const char* row) {
    SortedRowHead head;
    std::memcpy(&head, row, sizeof head);
    return head;
}

// Only the padding is initialised.
std::unique_ptr<char[]> padded_rows(std::size_t bytes) {
    auto rows = std::make_unique_for_overwrite<char[]>(bytes + sort_padding_bytes);
    std::memset(&rows[bytes], 0, sort_padding_bytes);
    return rows;
}

std::uint64_t sort_word_at(const char* bytes) {
    beu64 word;
    std::memcpy(&word, bytes, sizeof word);
    return word;
}
// Eight bytes of a padded key, with zeros behind its end.
std::uint64_t sort_word_of(std::string_view key, std::size_t depth) {
    if (depth >= key.size()) return 0;
    const std::uint64_t word = sort_word_at(key.data() + depth);
    return key.size() - depth >= 8 ? word : word & ~(UINT64_MAX >> 8 * (key.size() - depth));
}
char* put_sort_word(char* out, std::uint64_t bits) {
    const beu64 word = bits;
    std::memcpy(out, &word, sizeof word);
    return out + sizeof word;
}

// A column of the sorted rows, and how its values are encoded.
struct SortField {
    sql::PushedScan::SortKey key;
    bool is_number = false;
    bool is_decoded = true;

    // Writes at most 11 bytes, and twice those of a text.
    char* encode(const store::Value& value, char* const first) const {
        char* out = first + 1;
        *first = static_cast<char>(value.type);
        if (value.type == store::ValueType::null) {
            if (key.has_nulls_first == key.is_descending) *first = static_cast<char>(SortTag::last_null);
        } else if (!value.is_number()) {
            for (const char byte : value.text) {
                const bool is_escaped = byte == 0 || byte == 1;
                if (is_escaped) *out++ = 1;
                *out++ = static_cast<char>(byte + (is_escaped ? 1 : 0));
            }
            *out++ = 0;
        } else if (is_number) {
            *first = static_cast<char>(SortTag::real);
            const double near = value.as_double() + 0.0;  // without the sign of a zero
            const auto bits = std::bit_cast<std::uint64_t>(near);
            const be16 rest = static_cast<std::int16_t>(
                0x4000 + (value.type == store::ValueType::real ? 0 : value.integer - static_cast<store::int128>(near)));
            out = put_sort_word(out, near < 0 ? ~bits : bits | sort_sign_bit);
            std::memcpy(out, &rest, sizeof rest);
            out += sizeof rest;
        } else {
            const auto bits = static_cast<std::uint64_t>(value.integer) | std::bit_cast<std::uint64_t>(value.real);
            out = put_sort_word(out, bits ^ sort_sign_bit);
        }
        for (char* byte = first; key.is_descending && byte < out; ++byte)
            *byte = static_cast<char>(~*byte);
        return out;
    }

    // Returns the size of the encoded value at the start of `bytes`.
    std::size_t size_of(std::string_view bytes) const {
        const char flip = key.is_descending ? '\xff' : '\0';
        const auto tag = static_cast<SortTag>(bytes[0] ^ flip);
        if (tag == SortTag::integer || tag == SortTag::real) return is_number ? 11 : 9;
        return tag == SortTag::text || tag == SortTag::blob ? bytes.find(flip) + 1 : 1;
    }
};

// `before` has the bytes of the row before, and gets these.
void decode_sorted_value(std::string_view bytes, std::string_view& before, VectorBuilder& out) {
    const auto tag = static_cast<SortTag>(bytes[0]);
    const std::string_view last = std::exchange(before, bytes);
    const std::uint64_t bits = sort_word_at(bytes.data() + 1) ^ sort_sign_bit;
    if (tag == SortTag::integer) return out.add_integer(static_cast<std::int64_t>(bits));
    if (tag == SortTag::real) return out.add(store::Value::of(std::bit_cast<double>(bits)));
    if (bytes.size() == 1) return out.add(store::Value::null());
    if (bytes == last) return out.repeat();
    const std::string_view text = bytes.substr(1, bytes.size() - 2);
    if (text.find('\1') == std::string_view::npos) return out.add({static_cast<store::ValueType>(tag), 0, 0, text});
    std::string plain;
    for (std::size_t i = 0; i < text.size(); ++i)
        plain += text[i] == 1 ? static_cast<char>(text[++i] - 1) : text[i];
    out.add({static_cast<store::ValueType>(tag), 0, 0, plain});
}

// A field in one block. Each entry of its dictionary is encoded once.
class EncodedField {
  public:
    EncodedField(const SortField& field, Vector values) : starts_(values.entries.size() + 1) {
        for (std::size_t code = 0; code < values.entries.size(); ++code) {
            const store::Value value = values.entry(code);
            const std::size_t room = starts_[code] + 11 + 2 * value.text.size() + sort_padding_bytes;
            if (bytes_.size() < room) bytes_.resize(room + values.memory_bytes());
            starts_[code + 1] = static_cast<std::uint32_t>(field.encode(value, &bytes_[starts_[code]]) - bytes_.data());
        }
        codes_ = std::move(values.codes);
    }
    std::size_t size(std::size_t row) const { return starts_[codes_[row] + 1U] - starts_[codes_[row]]; }
    // May overwrite the padding behind the value.
    char* copy(std::size_t row, char* out) const {
        const char* const from = bytes_.data() + starts_[codes_[row]];
        const std::size_t bytes = size(row);
        std::memcpy(out, from, sort_padding_bytes);
        if (bytes > sort_padding_bytes) std::memcpy(out, from, bytes);
        return out + bytes;
    }

  private:
    std::vector<Code> codes_;
    std::vector<std::uint32_t> starts_;
    std::string bytes_;
};

struct SortItem {
    std::uint64_t word = 0;  // of its key, at the depth that is being sorted
    const char* row = nullptr;
    std::string_view key() const { return {row + sizeof(SortedRowHead), head_of_row(row).key_bytes}; }
};

// Stable. A radix sort skips the bytes in which no bit is `varying`.
void sort_by_words(std::span<SortItem> items, std::uint64_t varying, std::span<SortItem> spare) {
    constexpr std::size_t radix_items_min = 64;
    if (items.size() < radix_items_min) {
        for (std::size_t i = 1; i < items.size(); ++i) {
            const SortItem next = items[i];
            std::size_t at = i;
            for (; at > 0 && next.word < items[at - 1].word; --at)
                items[at] = items[at - 1];
            items[at] = next;
        }
        return;
    }
    if (std::ranges::is_sorted(items, {}, &SortItem::word)) return;
    std::span<SortItem> from = items, to = spare.first(items.size());
    for (int shift = 0; shift < 64; shift += 8) {
        if ((varying >> shift & 0xff) == 0) continue;
        std::array<std::uint32_t, 257> next{};
        for (const SortItem& item : from)
            ++next[(item.word >> shift & 0xff) + 1];
        std::partial_sum(next.begin(), next.end(), next.begin());
        for (const SortItem& item : from)
            to[next[item.word >> shift & 0xff]++] = item;
        std::swap(from, to);
    }
    if (from.data() != items.data()) std::ranges::copy(from, items.begin());
}

// Sorts by the first word of the keys, and then each run of equal words by the next one.
void sort_by_keys(std::vector<SortItem>& all) {
    std::vector<SortItem> spare(all.size());
    std::vector<std::pair<std::span<SortItem>, std::size_t>> runs = {{all, 0}};
    while (!runs.empty()) {
        const auto [items, depth] = runs.back();
        runs.pop_back();
        std::uint64_t varying = 0;
        for (SortItem& item : items) {
            item.word = sort_word_of(item.key(), depth);
            varying |= item.word ^ items[0].word;
        }
        if (varying != 0) sort_by_words(items, varying, spare);
        for (std::size_t first = 0, end = 1; first < items.size(); first = end++) {
            while (end < items.size() && items[end].word == items[first].word)
                ++end;
            if (end - first > 1 && items[first].key().size() > depth + 8)
                runs.emplace_back(items.subspan(first, end - first), depth + 8);
        }
    }
}

class SampleSort {
  public:
    SampleSort(std::unique_ptr<SourceRows> rows, const std::vector<sql::PushedScan::SortKey>& keys,
               std::set<std::size_t> columns, const std::shared_ptr<SourceBudget>& budget)
        : rows_(std::move(rows)), budget_(budget), keys_(keys.size()), pieces_(budget) {
        for (const sql::PushedScan::SortKey& key : keys) {
            const bool has_reals = rows_->has_reals(key.term);
            fields_.push_back({key, has_reals, !has_reals && !key.is_descending && columns.erase(key.term) > 0});
        }
        for (const std::size_t column : columns)
            fields_.push_back({{column}});
    }

    Result<std::unique_ptr<SourceRows>> run() {
        TRY(choose_splitters());
        TRY(scatter());
        rows_ = std::make_unique<SourceRows>(budget_);
        TRY(sort_ranges());
        return std::move(rows_);
    }

  private:
    using Splitter = std::pair<std::string, std::size_t>;  // the start of a key, and its row's number
    struct Scattered {
        std::string bytes;
        std::vector<std::size_t> starts;  // by range, and then the end
    };
    struct Range {
        std::vector<std::size_t> pieces;
        std::size_t bytes = 0;
    };

    // A row's chance grows with its size, so the ranges get equal bytes.
    Status sample(std::size_t block, std::size_t stride_bytes, std::vector<Splitter>& out) const {
        std::vector<Vector> values(fields_.size());
        std::vector<const Vector*> all(fields_.size());
        for (std::size_t f = 0; f < fields_.size(); ++f) {
            values[f] = TRY(rows_->read(block, fields_[f].key.term));
            all[f] = &values[f];
        }
        Selection rows(values[0].codes.size());
        std::iota(rows.begin(), rows.end(), Code{0});
        const std::vector<std::size_t> sizes = sizes_of_rows(all, rows);
        if (std::reduce(sizes.begin(), sizes.end()) > bytes_max()) return too_long();
        Prng chance(block);
        for (std::size_t row = 0, passed = 0, due = chance.below(stride_bytes); row < rows.size(); ++row) {
            if ((passed += sizes[row]) <= due) continue;
            std::array<char, 3 * sampled_key_bytes_max + sort_padding_bytes> key{};
            std::size_t size = 0;
            for (std::size_t f = 0; f < keys_ && size < sampled_key_bytes_max; ++f) {
                store::Value value = values[f].at(row);
                value.text = value.text.substr(0, sampled_key_bytes_max);
                size = static_cast<std::size_t>(fields_[f].encode(value, &key[size]) - key.data());
            }
            for (; due < passed; due += 1 + chance.below(2 * stride_bytes))
                out.emplace_back(std::string(key.data(), std::min(size, sampled_key_bytes_max)),
                                 rows_->start_of(block) + row);
        }
        return {};
    }

    Status choose_splitters() {
        const std::size_t range_bytes = std::max(budget_->block_bytes, rows_->row_bytes() / sort_ranges_max);
        std::vector<std::vector<Splitter>> samples(rows_->blocks());
        std::vector<Splitter> all;
        TRY(budget_->for_each(
            rows_->blocks(), rows_->largest_bytes(),
            [&](std::size_t block) { return sample(block, range_bytes / samples_per_range, samples[block]); },
            [&](std::size_t block) {
                std::ranges::move(samples[block], std::back_inserter(all));
                return Status();
            }));
        std::ranges::sort(all);
        for (std::size_t i = samples_per_range; i < all.size(); i += samples_per_range) {
            const std::string padded = all[i].first + std::string(sort_padding_bytes, '\0');
            prefixes_.push_back(prefix_of(padded));
            splitters_.push_back(std::move(all[i]));
        }
        prefixes_.resize(std::bit_ceil(prefixes_.size() + 1), ~store::uint128{0});
        ranges_.resize(splitters_.size() + 1);
        return {};
    }

    static store::uint128 prefix_of(std::string_view key) {
        return store::uint128{sort_word_of(key, 0)} << 64 | sort_word_of(key, 8);
    }
    // The prefixes nearly always decide, in a search without branches.
    std::size_t range_of(std::string_view key, std::size_t row) const {
        const store::uint128 prefix = prefix_of(key);
        std::size_t range = 0;
        for (std::size_t step = prefixes_.size() / 2; step > 0; step /= 2)
            range += step & (0 - static_cast<std::size_t>(prefixes_[range + step - 1] < prefix));
        if (prefixes_[range] != prefix) return range;
        const std::span<const Splitter> rest = std::span(splitters_).subspan(range);
        const auto found = std::ranges::partition_point(rest, [&](const Splitter& splitter) {
            const int order = splitter.first.compare(key);
            return order < 0 || (order == 0 && splitter.second < row);
        });
        return range + static_cast<std::size_t>(found - rest.begin());
    }

    Status scatter_block(std::size_t block, Scattered& out) const {
        const std::size_t first = rows_->start_of(block), count = rows_->start_of(block + 1) - first;
        std::vector<EncodedField> fields;
        std::size_t bytes = count * sizeof(SortedRowHead);
        for (const SortField& field : fields_) {
            Vector values = TRY(rows_->read(block, field.key.term));
            const EncodedField& added = fields.emplace_back(field, std::move(values));
            for (std::size_t row = 0; row < count; ++row)
                bytes += added.size(row);
        }
        const auto encoded = padded_rows(bytes);
        std::vector<SortItem> items(count);
        char* end = encoded.get();
        for (std::size_t row = 0; row < count; ++row) {
            items[row].row = end;
            char* const key = end += sizeof(SortedRowHead);
            SortedRowHead head;
            for (std::size_t f = 0; f < fields.size(); ++f) {
                end = fields[f].copy(row, end);
                if (f < keys_) head.key_bytes = static_cast<std::uint32_t>(end - key);
            }
            head.bytes = static_cast<std::uint32_t>(end - key);
            std::memcpy(key - sizeof head, &head, sizeof head);
        }
        out.starts.resize(ranges_.size() + 1);
        for (std::size_t row = 0; row < count; ++row) {
            items[row].word = range_of(items[row].key(), first + row);
            out.starts[items[row].word + 1] += sizeof(SortedRowHead) + head_of_row(items[row].row).bytes;
        }
        std::partial_sum(out.starts.begin(), out.starts.end(), out.starts.begin());
        std::vector<std::size_t> next = out.starts;
        out.bytes.resize(bytes);
        for (const SortItem& item : items) {
            const std::size_t size = sizeof(SortedRowHead) + head_of_row(item.row).bytes;
            std::memcpy(&out.bytes[next[item.word]], item.row, size);
            next[item.word] += size;
        }
        return {};
    }

    static std::vector<SortItem> items_of(std::string_view rows, std::size_t count_guess) {
        std::vector<SortItem> items;
        items.reserve(count_guess);
        for (; !rows.empty(); rows.remove_prefix(sizeof(SortedRowHead) + head_of_row(rows.data()).bytes))
            items.push_back({0, rows.data()});
        return items;
    }

    // Each range gets one piece for several blocks, so that the spill file is not read in tiny steps.
    Status add_pieces(const std::vector<Scattered>& blocks) {
        for (std::size_t r = 0; r < ranges_.size(); ++r) {
            std::size_t bytes = 0;
            for (const Scattered& block : blocks)
                bytes += block.starts[r + 1] - block.starts[r];
            if (bytes == 0) continue;
            std::string piece;
            piece.reserve(bytes);
            for (const Scattered& block : blocks)
                piece.append(block.bytes, block.starts[r], block.starts[r + 1] - block.starts[r]);
            ranges_[r].pieces.push_back(TRY(pieces_.add(std::move(piece))));
            if ((ranges_[r].bytes += bytes) > bytes_max()) return too_long();
        }
        return {};
    }

    Status scatter() {
        constexpr std::size_t piece_bytes = 32 * limits::kib;
        const std::size_t waiting_max = std::min(budget_->context.group_bytes_max / 2, ranges_.size() * piece_bytes);
        std::vector<Scattered> scattered(rows_->blocks()), waiting;
        std::size_t waiting_bytes = 0;
        return budget_->for_each(
            rows_->blocks(), rows_->largest_bytes(),
            [&](std::size_t block) { return scatter_block(block, scattered[block]); },
            [&](std::size_t block) {
                rows_->release(block);
                waiting_bytes += scattered[block].bytes.size() + ranges_.size() * sizeof(std::size_t);
                waiting.push_back(std::move(scattered[block]));
                if (waiting_bytes < waiting_max && block + 1 < rows_->blocks()) return Status();
                waiting_bytes = 0;
                return add_pieces(std::exchange(waiting, {}));
            });
    }

    [[gnu::flatten]] PackedBlock decode(std::span<const SortItem> items) const {
        PackedBlock out{items.size()};
        std::vector<VectorBuilder> columns;
        columns.reserve(fields_.size());
        for (const SortField& field : fields_)
            columns.emplace_back(field.is_decoded ? items.size() : 0);
        std::vector<std::string_view> before(fields_.size());
        for (std::size_t i = 0; i < items.size(); ++i) {
            prefetch_line(items[std::min(i + 8, items.size() - 1)].row);
            std::string_view row(items[i].row + sizeof(SortedRowHead), head_of_row(items[i].row).bytes);
            out.row_bytes += sizeof(SortedRowHead) + row.size();
            for (std::size_t f = 0; f < before.size(); ++f) {
                const std::string_view value = take_bytes(row, fields_[f].size_of(row));
                if (fields_[f].is_decoded) decode_sorted_value(value, before[f], columns[f]);
            }
        }
        for (std::size_t f = 0; f < fields_.size(); ++f)
            if (fields_[f].is_decoded) out.columns[fields_[f].key.term] = pack_vector(columns[f].vector());
        return out;
    }

    Status sort_range(const Range& range, std::vector<PackedBlock>& out) const {
        const auto rows = padded_rows(range.bytes);
        std::size_t filled = 0;
        for (const std::size_t piece : range.pieces) {
            TRY(pieces_.read(piece, 0, {&rows[filled], pieces_.size_of(piece)}));
            filled += pieces_.size_of(piece);
        }
        std::vector<SortItem> items = items_of({rows.get(), filled}, filled / (8 * fields_.size() + 8));
        sort_by_keys(items);
        for (std::span<const SortItem> rest = items; !rest.empty(); rest = rest.subspan(out.back().rows))
            out.push_back(decode(rest.first(std::min(rest.size(), parquet::group_rows_max))));
        return {};
    }

    Status sort_ranges() {
        std::vector<std::vector<PackedBlock>> sorted(ranges_.size());
        return budget_->for_each(
            ranges_.size(), std::ranges::max_element(ranges_, {}, &Range::bytes)->bytes,
            [&](std::size_t r) { return sort_range(ranges_[r], sorted[r]); },
            [&](std::size_t r) -> Status {
                for (const std::size_t piece : ranges_[r].pieces)
                    pieces_.release(piece);
                for (PackedBlock& block : sorted[r])
                    TRY(rows_->add(std::move(block)));
                return {};
            });
    }

    // The size limit of a block or range. Only very long results, or long keys with a common prefix, reach it.
    std::size_t bytes_max() const { return std::min<std::size_t>(budget_->context.block_bytes_max / 2, INT32_MAX / 2); }
    static Error too_long() { return {Errc::unsupported, "the rows of a window are too long to sort"}; }

    std::unique_ptr<SourceRows> rows_;
    const std::shared_ptr<SourceBudget> budget_;
    std::vector<SortField> fields_;
    const std::size_t keys_;                // the first fields
    std::vector<Splitter> splitters_;       // the last row of each range but the last
    std::vector<store::uint128> prefixes_;  // of those, filled up to a power of two
    std::vector<Range> ranges_;
    PieceStore pieces_;
};

}  // namespace

Result<std::unique_ptr<SourceRows>> sort_source_rows(std::unique_ptr<SourceRows> rows,
                                                     const std::vector<sql::PushedScan::SortKey>& keys,
                                                     const std::set<std::size_t>& columns,
                                                     const std::shared_ptr<SourceBudget>& budget) {
    return SampleSort(std::move(rows), keys, columns, budget).run();
}

}  // namespace weir::query

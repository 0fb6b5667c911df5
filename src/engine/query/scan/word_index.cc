#include "query/scan/word_index.h"

#include "base/limits.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <optional>

namespace weir::query {
namespace {

constexpr std::size_t section_rows_max = 8'000;
constexpr std::size_t section_list_bytes_max = 256 * limits::kib, section_pieces_max = 256'000;  // or one event more
constexpr std::size_t indexed_event_bytes_max = limits::mib;
constexpr std::size_t word_bytes_min = 3, id_piece_bytes = 7, id_piece_step = 6;
constexpr std::size_t id_bytes_min = id_piece_bytes + id_piece_step - 1;
constexpr std::size_t word_slots = 1 << 14, word_probes_max = 8;

// Calls `on_run` for each whole run of at least `bytes_min` bytes for which `belong` holds. `text` is padded as a
// SearchedText is.
template <std::size_t bytes_min>
void for_each_run(std::string_view text, const auto& belong, const auto& on_run) {
    std::uint64_t bits_before = 0, was_long = 0;
    std::size_t begin = 0;
    for (std::size_t at = 0; at <= text.size(); at += 64) {
        const auto bits_at = [&](std::size_t i) { return bits_where(belong(bytes_at(text.data() + at + i))) << i; };
        const std::uint64_t bits = bits_at(0) | bits_at(16) | bits_at(32) | bits_at(48);
        std::uint64_t is_long = bits;  // where the run has reached its least length
#pragma GCC unroll 16
        for (std::size_t back = 1; back < bytes_min; ++back)
            is_long &= bits << back | bits_before >> (64 - back);
        const std::uint64_t follows_long = is_long << 1 | was_long;
        std::uint64_t begins = is_long & ~follows_long;
        const auto take_begin = [&] {
            begin = at + static_cast<std::size_t>(std::countr_zero(begins)) + 1 - bytes_min;
            begins &= begins - 1;
        };
        if (was_long == 0) take_begin();
        for (std::uint64_t ends = follows_long & ~is_long; ends != 0; ends &= ends - 1, take_begin())
            on_run(std::string_view(text.data() + begin, text.data() + at + std::countr_zero(ends)));
        bits_before = bits;
        was_long = is_long >> 63;
    }
}

void for_each_run_of_letters(std::string_view text, const auto& on_run) {
    for_each_run<word_bytes_min>(
        text, [](Bytes16 c) { return (c - 'a' < 26) | (c > 0x7f); }, on_run);
}

void for_each_id(std::string_view text, const auto& on_id) {
    for_each_run<id_bytes_min>(
        text, [](Bytes16 c) { return (c - 'a' < 6) | (c - '0' < 10) | (c - '-' < 2); }, on_id);
}

// Tells words from ids, and from the letters between an id's digits.
bool is_listed_word(std::string_view run) {
    return std::ranges::any_of(run, [](unsigned char c) { return c > 'f'; });
}

// Returns the first `count` bytes, from 1 to 8. It reads all 8.
std::uint64_t leading_bytes(const char* at, std::size_t count = 8) {
    static_assert(std::endian::native == std::endian::little);
    std::uint64_t bytes = 0;
    std::memcpy(&bytes, at, sizeof bytes);
    return bytes & UINT64_MAX >> (64 - 8 * count);
}

// Stored filters depend on this and the next two functions.
std::uint64_t index_hash(std::uint64_t bytes) {
    bytes *= 0x9e3779b97f4a7c15;
    bytes = (bytes ^ bytes >> 32) * 0xbf58476d1ce4e5b9;
    return bytes ^ bytes >> 32;
}

std::size_t place_in_filter(std::uint64_t hash, std::size_t filter_bytes) {
    return ((hash >> 32) * (filter_bytes / 8) >> 32) * 8;
}

std::uint64_t bits_in_filter(std::uint64_t hash) {
    return 1ULL << (hash & 63) | 1ULL << (hash >> 6 & 63) | 1ULL << (hash >> 12 & 63) | 1ULL << (hash >> 18 & 63);
}

// About one byte for each distinct piece, with which 3 % of the other pieces pass too.
std::string filter_of_pieces(const std::vector<std::uint64_t>& hashes) {
    std::vector<std::uint64_t> seen(std::bit_ceil(hashes.size() / 8 + 1));
    std::size_t distinct = 0;
    for (const std::uint64_t hash : hashes) {
        std::uint64_t& bits = seen[hash >> 6 & (seen.size() - 1)];
        distinct += ~bits >> (hash & 63) & 1;
        bits |= 1ULL << (hash & 63);
    }
    std::string filter(distinct / 8 * 8 + 8, '\0');
    for (const std::uint64_t hash : hashes) {
        char* const at = filter.data() + place_in_filter(hash, filter.size());
        const std::uint64_t bits = leading_bytes(at) | bits_in_filter(hash);
        std::memcpy(at, &bits, sizeof bits);
    }
    return filter;
}

// The last piece is read together with the string's closing zero.
bool may_have_id(std::string_view filter, const std::string& id) {
    if (filter.size() < 8) return true;
    for (std::size_t first = 0; first < id_piece_step; ++first) {
        bool has_all = true;
        for (std::size_t at = first; has_all && at + id_piece_bytes <= id.size(); at += id_piece_step) {
            const std::uint64_t hash = index_hash(leading_bytes(id.c_str() + at, id_piece_bytes));
            has_all = (bits_in_filter(hash) & ~leading_bytes(&filter[place_in_filter(hash, filter.size())])) == 0;
        }
        if (has_all) return true;
    }
    return false;
}

// Recurses as deep as the literals are.
Literals indexed_runs_of(const Literals& literals) {
    Literals runs{"", literals.needs_all};
    for (const Literals& part : literals.parts) {
        Literals of_part = indexed_runs_of(part);
        if (of_part.is_empty() && !literals.needs_all) return {};
        if (!of_part.is_empty()) runs.parts.push_back(std::move(of_part));
    }
    const std::string padded = literals.text + std::string(SearchedText::padding_bytes, '\0');
    const std::string_view text(padded.data(), literals.text.size());
    for_each_run_of_letters(text, [&](std::string_view run) {
        if (is_listed_word(run)) runs.require({std::string(run)});
    });
    for_each_id(text, [&](std::string_view id) { runs.require({std::string(id)}); });
    return runs;
}

}  // namespace

WordIndexBuilder::WordIndexBuilder() : list_(" "), slots_(word_slots) {}

// Nearly every word is short, and is found in its first slot.
[[gnu::always_inline]] inline void WordIndexBuilder::add_word(std::string_view word) {
    const std::size_t head_size = std::min<std::size_t>(word.size(), 8);
    const std::uint64_t head = leading_bytes(word.data(), head_size);
    const std::uint64_t tail = leading_bytes(word.data() + word.size() - head_size, head_size);
    const std::size_t home = (head + std::rotl(tail, 23)) * 0x9e3779b97f4a7c15 >> (64 - std::countr_zero(word_slots));
    const Slot& slot = slots_[home];
    if (((slot.head ^ head) | (slot.tail ^ tail) | (slot.size ^ word.size())) != 0 || word.size() > 16)
        list_word(word, home, head, tail);
}

// A word that finds no slot is listed again, so words that collide cost space, but no time.
void WordIndexBuilder::list_word(std::string_view word, std::size_t home, std::uint64_t head, std::uint64_t tail) {
    if (!is_listed_word(word)) return;
    Slot* slot = nullptr;
    for (std::size_t probe = 0; probe < word_probes_max; ++probe) {
        slot = &slots_[(home + probe) % word_slots];
        if (slot->size == 0) break;
        if (slot->head == head && std::string_view(list_).substr(slot->place, slot->size) == word) return;
    }
    *slot = {head, tail, static_cast<std::uint32_t>(list_.size()), static_cast<std::uint32_t>(word.size())};
    list_.append(word) += ' ';
}

void WordIndexBuilder::add(std::size_t row, const record::Record& record) {
    const bool is_too_large = record.value.size() + record.key.size() + record.headers.size() > indexed_event_bytes_max;
    if (is_too_large || row - first_row_ >= section_rows_max || list_.size() > section_list_bytes_max ||
        pieces_.size() > section_pieces_max)
        end_section(row);
    if (is_too_large) {
        list_.clear();
        return end_section(row + 1);
    }
    const std::string_view text = text_.of(record);
    for_each_run_of_letters(text, [this](std::string_view run) { add_word(run); });
    for_each_id(text, [this](std::string_view id) {
        for (std::size_t at = 0; at + id_piece_bytes <= id.size(); at += id_piece_step)
            pieces_.push_back(index_hash(leading_bytes(id.data() + at, id_piece_bytes)));
    });
}

void WordIndexBuilder::end_section(std::size_t next_row) {
    if (next_row == first_row_) return;
    words_.codes.push_back(words_.append_text(list_));
    ids_.codes.push_back(ids_.append_text(filter_of_pieces(pieces_)));
    words_.codes.resize(next_row);
    ids_.codes.resize(next_row);
    first_row_ = next_row;
    list_.assign(1, ' ');
    std::ranges::fill(slots_, Slot{});
    pieces_.clear();
}

std::pair<parquet::Chunk, parquet::Chunk> WordIndexBuilder::finish(std::size_t rows) {
    end_section(rows);
    return {std::move(words_), std::move(ids_)};
}

WordIndexSearch::WordIndexSearch(const Literals& literals) : runs_(indexed_runs_of(literals)) {}

Status WordIndexSearch::narrow(const ColumnFile& file, std::size_t first_row, Selection& rows) const {
    const parquet::Chunk words = TRY(file.read_marked(words_mark));
    std::optional<Result<parquet::Chunk>> ids;  // much larger, and often not needed
    for (std::size_t end = words.codes.size(), begin = end; begin-- > 0 && end > first_row;) {
        if (words.codes[begin] == 0) continue;
        const std::string_view list = words.text(words.codes[begin]);
        const auto finds = [&](const std::string& run) {
            if (is_listed_word(run)) return has_literal(list, run);
            if (!ids) ids.emplace(file.read_marked(ids_mark));
            return !*ids || may_have_id(ids->value().text(ids->value().codes[begin]), run);
        };
        if (!list.empty() && !runs_.are_found_by(finds))
            rows.erase(std::ranges::lower_bound(rows, begin - std::min(begin, first_row)),
                       std::ranges::lower_bound(rows, end - first_row));
        end = begin;
    }
    return ids && !*ids ? Status(ids->error()) : Status();
}

}  // namespace weir::query

// The numbers that `id` is compared with are the field ids of parquet.thrift.
#include "parquet/detail/column_values.h"

#include "base/limits.h"
#include "base/varint.h"
#include "parquet/detail/thrift.h"
#include "record/compress.h"

#include <algorithm>
#include <array>
#include <bit>
#include <lz4.h>
#include <utility>

namespace weir::parquet::detail {
namespace {

constexpr std::size_t any_page_bytes_max = 256 * limits::mib, page_header_bytes_max = 64 * limits::kib;
constexpr std::size_t all_pages_bytes_max = 1024 * limits::mib;

// Parquet's numbers.
namespace kinds {
constexpr std::int64_t first = 0, dictionary = 2, second = 3;
}
namespace encodings {
constexpr std::int64_t plain = 0, old_dictionary = 2, runs = 3, deltas = 5, delta_lengths = 6, delta_prefixes = 7,
                       dictionary = 8, split = 9;
}
namespace codecs {
constexpr std::int64_t none = 0, snappy = 1, gzip = 2, lzo = 3, brotli = 4, zstd = 6, lz4_block = 7;
}

// Returns `width` bits from the bit `at` on. The caller has checked that they are there.
std::uint64_t bits_at(std::string_view bytes, std::size_t at, unsigned width) {
    std::uint64_t value = 0;
    for (unsigned done = 0; done < width;) {
        const auto skipped = static_cast<unsigned>((at + done) % 8);
        value |= std::uint64_t{static_cast<std::uint8_t>(bytes[(at + done) / 8])} >> skipped << done;
        done += 8 - skipped;
    }
    return width == 64 ? value : value & ((std::uint64_t{1} << width) - 1);
}

// Reads DELTA_BINARY_PACKED. Returns nothing if it is damaged, or has more than `count_max` numbers.
std::optional<std::vector<std::uint64_t>> read_deltas(WireReader& in, std::size_t count_max) {
    const std::uint64_t block = read_varint(in), parts = read_varint(in), count = read_varint(in);
    auto last = static_cast<std::uint64_t>(read_zigzag(in));
    if (count > count_max || parts == 0 || block < parts || block > limits::mib || block / parts % 8 != 0)
        return std::nullopt;
    const std::size_t part_values = block / parts;
    std::vector<std::uint64_t> numbers;
    if (count > 0) numbers.push_back(last);
    while (numbers.size() < count && in.ok()) {
        const auto least = static_cast<std::uint64_t>(read_zigzag(in));
        for (const char byte : in.take(parts)) {
            if (numbers.size() == count) break;
            const unsigned width = static_cast<std::uint8_t>(byte);
            const std::size_t wanted = std::min<std::size_t>(part_values, count - numbers.size());
            const std::string_view bits = in.take(std::min(part_values * width / 8, in.left()));
            if (width > 64 || wanted * width > bits.size() * 8) return std::nullopt;
            for (std::size_t i = 0; i < wanted; ++i)
                numbers.push_back(last += least + bits_at(bits, i * width, width));
        }
    }
    return in.ok() ? std::optional(std::move(numbers)) : std::nullopt;
}

// Writes delta-coded values as plain ones. Returns false if they are damaged or too large.
bool undo_deltas(WireReader& in, std::int64_t encoding, Physical type, std::size_t count_max, std::string& plain) {
    WireWriter out(plain);
    const auto first = read_deltas(in, count_max);
    if (!first) return false;
    if (encoding == encodings::deltas) {
        for (const std::uint64_t number : *first)
            type == Physical::int32 ? out.u32(static_cast<std::uint32_t>(number)) : out.u64(number);
        return type == Physical::int32 || type == Physical::int64;
    }
    const bool has_prefixes = encoding == encodings::delta_prefixes;
    const auto lengths = has_prefixes ? read_deltas(in, count_max) : first;
    if (!lengths || lengths->size() != first->size() || type < Physical::bytes) return false;
    std::string value;
    for (std::size_t i = 0; i < lengths->size(); ++i) {
        const std::size_t shared = has_prefixes ? static_cast<std::uint32_t>((*first)[i]) : 0;
        if (shared > value.size() || plain.size() > any_page_bytes_max) return false;
        value.resize(shared);
        value += in.take(static_cast<std::uint32_t>((*lengths)[i]));
        type == Physical::bytes ? out.bytes(value) : out.raw(value);
    }
    return in.ok();
}

// Writes BYTE_STREAM_SPLIT, which has the first bytes of all values first, as plain values.
std::string joined_streams(std::string_view split, std::size_t width) {
    const std::size_t count = split.size() / width;
    std::string plain(count * width, '\0');
    for (std::size_t i = 0; i < plain.size(); ++i)
        plain[i] = split[i % width * count + i / width];
    return plain;
}

}  // namespace

std::optional<std::uint32_t> Runs::next() {
    while (left_ == 0) {
        const std::uint64_t head = read_varint(in_);
        is_packed_ = (head & 1) != 0;
        left_ = is_packed_ ? (head >> 1) * 8 : head >> 1;
        bits_ = in_.take(is_packed_ ? std::min<std::size_t>((head >> 1) * width_, in_.left()) : (width_ + 7) / 8);
        at_ = 0;
        if (!in_.ok() || width_ > 32) return std::nullopt;
    }
    if (at_ + width_ > bits_.size() * 8) return std::nullopt;
    const auto value = static_cast<std::uint32_t>(bits_at(bits_, at_, width_));
    if (is_packed_) at_ += width_;
    left_--;
    return value;
}

bool Runs::read(std::span<std::uint32_t> values) {
    for (std::size_t i = 0; i < values.size();) {
        const std::optional<std::uint32_t> first = next();  // which may begin a run
        if (!first) return false;
        values[i++] = *first;
        const std::size_t begin = i, end = i + std::min<std::uint64_t>(left_, values.size() - i);
        if (!is_packed_) {
            std::ranges::fill(values.subspan(i, end - i), *first);
            i = end;
        }
        const std::uint64_t mask = (std::uint64_t{1} << width_) - 1;
        std::size_t at = at_;
        for (; i < end && at / 8 + 8 <= bits_.size(); at += width_)
            values[i++] = static_cast<std::uint32_t>(WireReader({bits_.data() + at / 8, 8}).u64() >> at % 8 & mask);
        at_ = at;
        left_ -= i - begin;
    }
    return true;
}

struct ColumnValues::Header {
    std::int64_t kind = -1, size = -1, plain_size = 0, count = 0, encoding = 0;
    std::int64_t repetition_bytes = 0, definition_bytes = 0;  // of version 2, which does not compress them
    std::int64_t definition_encoding = encodings::runs, repetition_encoding = encodings::runs;  // of version 1
    bool is_compressed = true;
};

Error ColumnValues::damaged() const {
    return {Errc::corrupt,
            "the Parquet column " + column_.name + " is damaged, or has an encoding that is not supported"};
}

Result<ValueLevels> ColumnValues::peek() {
    if (peeked_) return *peeked_;
    while (left_ <= 0)
        TRY(read_page());
    left_--;
    const std::optional<std::uint32_t> definition = most_.definition == 0 ? 0 : definitions_.next();
    const std::optional<std::uint32_t> repetition = most_.repetition == 0 ? 0 : repetitions_.next();
    if (!definition || !repetition || *definition > most_.definition) return damaged();
    return peeked_.emplace(ValueLevels{*definition, *repetition});
}

Result<PlainValue> ColumnValues::next() {
    const ValueLevels levels = TRY(peek());
    peeked_.reset();
    taken_++;
    if (levels.definition < most_.definition) return PlainValue();
    const std::optional<std::uint32_t> code = has_codes_ ? codes_.next() : 0;
    if (!code || (has_codes_ && *code >= dictionary_.size())) return damaged();
    const std::string_view value = has_codes_ ? dictionary_[*code] : take_plain();
    if (!plain_.ok()) return damaged();
    return PlainValue(value);
}

Status ColumnValues::next_flat(std::vector<PlainValue>& values) {
    if (is_at_end()) return damaged();
    while (left_ <= 0)
        TRY(read_page());
    const std::int64_t count = std::min({left_, chunk_.statistics.values - taken_, flat_values_max});
    left_ -= count;
    taken_ += count;
    values.assign(static_cast<std::size_t>(count), PlainValue());
    std::array<std::uint32_t, flat_values_max> all_levels{}, codes{};
    const std::span levels(all_levels.data(), values.size());
    if (most_.definition > 0 && (!definitions_.read(levels) || std::ranges::max(levels) > most_.definition))
        return damaged();
    const auto present = static_cast<std::size_t>(std::ranges::count(levels, most_.definition));
    if (has_codes_ && !codes_.read(std::span(codes).first(present))) return damaged();
    for (std::size_t i = 0, taken = 0; i < values.size(); ++i) {
        if (levels[i] < most_.definition) continue;
        if (has_codes_ && codes[taken] >= dictionary_.size()) return damaged();
        values[i] = has_codes_ ? dictionary_[codes[taken++]] : take_plain();
        __builtin_prefetch(values[i]->data());
    }
    return plain_.ok() ? Status() : damaged();
}

std::size_t ColumnValues::value_bytes() const {
    if (column_.type == Physical::fixed) return static_cast<std::size_t>(column_.fixed_bytes);
    if (column_.type == Physical::int96) return 12;
    return column_.type == Physical::int32 || column_.type == Physical::real32 ? 4 : 8;
}

std::string_view ColumnValues::take_plain() {
    if (column_.type == Physical::bytes) return plain_.bytes();
    if (column_.type != Physical::boolean) return plain_.take(value_bytes());
    if (booleans_ % 8 == 0) boolean_bits_ = plain_.u8();
    return {(boolean_bits_ >> booleans_++ % 8 & 1U) != 0 ? "\1" : "\0", 1};
}

Result<std::string> ColumnValues::read(std::size_t size) const {
    std::string bytes(std::min<std::uint64_t>(size, source_.size - std::min(offset_, source_.size)), '\0');
    if (bytes.empty() || TRY(source_.read_at(offset_, bytes)) != bytes.size()) return damaged();
    return bytes;
}

Result<std::string> ColumnValues::inflated(std::string bytes, const Header& page) const {
    const std::int64_t codec = chunk_.codec;
    if (codec == codecs::none) return bytes;
    if (codec == codecs::lz4_block) {
        std::string plain(static_cast<std::size_t>(page.plain_size), '\0');
        const int size = LZ4_decompress_safe(bytes.data(), plain.data(), static_cast<int>(bytes.size()),
                                             static_cast<int>(plain.size()));
        if (size < 0) return damaged();
        plain.resize(static_cast<std::size_t>(size));
        return plain;
    }
    if (codec != codecs::snappy && codec != codecs::gzip && codec != codecs::zstd)
        return make_error(Errc::corrupt, "the Parquet column ", column_.name, " is compressed with ",
                          codec == codecs::brotli ? "Brotli"
                          : codec == codecs::lzo  ? "LZO"
                                                  : "Hadoop's LZ4 or an unknown codec",
                          "; write the file with snappy, gzip, zstd or LZ4_RAW");
    const record::Codec ours = codec == codecs::snappy ? record::Codec::snappy
                               : codec == codecs::gzip ? record::Codec::gzip
                                                       : record::Codec::zstd;
    auto plain = record::inflate(ours, bytes, any_page_bytes_max);
    return plain ? std::move(plain) : damaged();
}

Result<ColumnValues::Header> ColumnValues::read_header() {
    const std::string head = TRY(read(page_header_bytes_max));
    WireReader in(head);
    ThriftReader reader(in);
    Header page;
    const auto first = [&](int id) {
        if (id == 1 || id == 2) (id == 1 ? page.count : page.encoding) = reader.number();
        if (page.kind == kinds::first && (id == 3 || id == 4))
            (id == 3 ? page.definition_encoding : page.repetition_encoding) = reader.number();
    };
    const auto second = [&](int id) {
        if (id == 1 || id == 4) (id == 1 ? page.count : page.encoding) = reader.number();
        if (id == 5 || id == 6) (id == 5 ? page.definition_bytes : page.repetition_bytes) = reader.number();
        if (id == 7) page.is_compressed = reader.flag();
    };
    reader.fields([&](int id) {
        if (id >= 1 && id <= 3) (id == 1 ? page.kind : id == 2 ? page.plain_size : page.size) = reader.number();
        if (id == 5 || id == 7) reader.fields(first);
        if (id == 8) reader.fields(second);
    });
    offset_ += head.size() - in.left();
    if (!in.ok() || std::min({page.size, page.plain_size, page.definition_bytes, page.repetition_bytes}) < 0 ||
        page.definition_bytes > page.size || page.repetition_bytes > page.size - page.definition_bytes ||
        column_.type > Physical::fixed || (most_.definition > 0 && page.definition_encoding != encodings::runs) ||
        (most_.repetition > 0 && page.repetition_encoding != encodings::runs))
        return damaged();
    if (static_cast<std::uint64_t>(std::max(page.size, page.plain_size)) > any_page_bytes_max)
        return make_error(Errc::corrupt, "the Parquet column ", column_.name,
                          " has a page of more than 256 MiB; write the file with smaller pages");
    return page;
}

Status ColumnValues::read_page() {
    const Header page = TRY(read_header());
    const bool is_dictionary = page.kind == kinds::dictionary;
    if (!is_dictionary && page.kind != kinds::first && page.kind != kinds::second) return damaged();
    std::string& body = is_dictionary ? dictionary_page_ : page_;
    body = page.size == 0 ? "" : TRY(read(static_cast<std::size_t>(page.size)));
    if (std::ssize(body) != page.size) return damaged();
    offset_ += body.size();
    level_bytes_ = body.substr(0, static_cast<std::size_t>(page.repetition_bytes + page.definition_bytes));
    body.erase(0, level_bytes_.size());
    if (page.is_compressed && !body.empty()) body = TRY(inflated(std::move(body), page));
    plain_ = WireReader(body);
    booleans_ = 0;
    if (is_dictionary) {
        if (static_cast<std::uint64_t>(page.count) > std::min(body.size(), any_page_bytes_max / 8)) return damaged();
        dictionary_.resize(static_cast<std::size_t>(page.count));
        std::ranges::generate(dictionary_, [this] { return take_plain(); });
    } else {
        TRY(begin_values(page));
    }
    held_bytes_ -= own_bytes_;
    own_bytes_ = dictionary_page_.size() + page_.size() + level_bytes_.size() + decoded_.size() +
                 dictionary_.size() * sizeof(std::string_view);
    held_bytes_ += own_bytes_;
    if (held_bytes_ > all_pages_bytes_max)
        return Error{Errc::corrupt,
                     "one page of each Parquet column is more than 1 GiB together; write the file with smaller pages"};
    return plain_.ok() ? Status() : damaged();
}

Status ColumnValues::begin_values(const Header& page) {
    left_ = page.count;
    WireReader apart(level_bytes_);
    const auto levels = [&](std::uint32_t most, std::int64_t size) {
        const auto width = static_cast<unsigned>(std::bit_width(most));
        if (page.kind == kinds::second) return Runs(apart.take(static_cast<std::size_t>(size)), width);
        return most == 0 ? Runs() : Runs(plain_.bytes(), width);
    };
    repetitions_ = levels(most_.repetition, page.repetition_bytes);
    definitions_ = levels(most_.definition, page.definition_bytes);
    const std::int64_t encoding = page.encoding;
    const bool has_boolean_runs = encoding == encodings::runs && column_.type == Physical::boolean;
    has_codes_ = encoding == encodings::old_dictionary || encoding == encodings::dictionary || has_boolean_runs;
    decoded_.clear();
    if (encoding == encodings::plain || plain_.at_end()) {  // a page of NULLs may have nothing more
        codes_ = {};
    } else if (has_boolean_runs) {
        dictionary_ = {std::string_view("\0", 1), std::string_view("\1", 1)};
        codes_ = Runs(plain_.bytes(), 1);
    } else if (has_codes_) {
        const unsigned width = plain_.u8();
        codes_ = Runs(plain_.take(plain_.left()), width);
    } else if (encoding == encodings::deltas || encoding == encodings::delta_lengths ||
               encoding == encodings::delta_prefixes) {
        const std::size_t count_max = std::min(static_cast<std::size_t>(page.count), any_page_bytes_max / 16);
        if (!undo_deltas(plain_, encoding, column_.type, count_max, decoded_)) return damaged();
        plain_ = WireReader(decoded_);
    } else if (encoding == encodings::split && value_bytes() > 0 && column_.type != Physical::bytes) {
        decoded_ = joined_streams(plain_.take(plain_.left()), value_bytes());
        plain_ = WireReader(decoded_);
    } else {
        return damaged();
    }
    return {};
}

}  // namespace weir::parquet::detail

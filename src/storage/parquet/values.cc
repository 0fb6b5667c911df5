// The numbers that `id` is compared with are the field ids of parquet.thrift.
#include "parquet/values.h"

#include "base/limits.h"
#include "base/varint.h"
#include "base/wire.h"
#include "parquet/detail/thrift.h"
#include "record/compress.h"

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

namespace weir::parquet {
namespace {

constexpr std::size_t any_page_bytes_max = 128 * limits::mib, page_header_bytes_max = 16 * limits::kib;

Error unreadable_column(const Footer::Column& column) {
    return {Errc::corrupt,
            "the Parquet column " + column.name + " is damaged, or has an encoding that is not supported"};
}

// Parquet's hybrid of run lengths and packed bits.
class Runs {
  public:
    Runs(std::string_view bytes, unsigned width) : in_(bytes), width_(width) {}

    std::optional<std::uint32_t> next() {  // nullopt: there are no more
        while (left_ == 0) {
            const std::uint64_t head = read_varint(in_);
            is_packed_ = (head & 1) != 0;
            left_ = is_packed_ ? (head >> 1) * 8 : head >> 1;
            bits_ = in_.take(is_packed_ ? std::min<std::size_t>((head >> 1) * width_, in_.left()) : (width_ + 7) / 8);
            at_ = 0;
            if (!in_.ok() || width_ > 32) return std::nullopt;
        }
        if (at_ + width_ > bits_.size() * 8) return std::nullopt;
        std::uint32_t value = 0;
        for (std::size_t bit = 0; bit < width_; bit++)
            value |= (std::uint32_t{static_cast<std::uint8_t>(bits_[(at_ + bit) / 8])} >> (at_ + bit) % 8 & 1U) << bit;
        if (is_packed_) at_ += width_;
        left_--;
        return value;
    }

  private:
    WireReader in_;
    unsigned width_;
    std::string_view bits_;  // of the run
    bool is_packed_ = false;
    std::uint64_t left_ = 0;
    std::size_t at_ = 0;
};

class ColumnValues {
  public:
    ColumnValues(const Source& source, const Footer::Column& column, const Footer::StoredChunk& chunk)
        : source_(source), column_(column), codec_(chunk.codec), offset_(chunk.offset) {}

    Result<PlainValue> next() {
        while (left_ <= 0)
            TRY(read_page());
        left_--;
        const std::optional<std::uint32_t> level = column_.is_required ? 1 : levels_.next();
        if (level == 0U) return PlainValue();
        const std::optional<std::uint32_t> code = has_codes_ ? codes_.next() : 0;
        if (!level || !code || (has_codes_ && *code >= dictionary_.size())) return unreadable_column(column_);
        const std::string_view value = has_codes_ ? dictionary_[*code] : take_plain();
        if (!plain_.ok()) return unreadable_column(column_);
        return PlainValue(value);
    }

  private:
    std::string_view take_plain() {
        if (column_.type == Physical::bytes) return plain_.bytes();
        if (column_.type == Physical::fixed) return plain_.take(static_cast<std::size_t>(column_.fixed_bytes));
        if (column_.type != Physical::boolean) return plain_.take(column_.type == Physical::int32 ? 4 : 8);
        if (booleans_ % 8 == 0) boolean_bits_ = plain_.u8();
        return {(boolean_bits_ >> booleans_++ % 8 & 1U) != 0 ? "\1" : "\0", 1};
    }

    Result<std::string> read(std::size_t size) const {
        std::string bytes(std::min<std::uint64_t>(size, source_.size - std::min(offset_, source_.size)), '\0');
        if (bytes.empty() || TRY(source_.read_at(offset_, bytes)) != bytes.size()) return unreadable_column(column_);
        return bytes;
    }

    Result<std::string> inflated(std::string bytes) const {
        if (codec_ == 0) return bytes;
        if (codec_ != 1 && codec_ != 2 && codec_ != 6) return unreadable_column(column_);
        using enum record::Codec;
        auto plain = record::inflate(codec_ == 1 ? snappy : codec_ == 2 ? gzip : zstd, bytes, any_page_bytes_max);
        return plain ? std::move(plain) : unreadable_column(column_);
    }

    struct Header {
        std::int64_t kind = -1, size = -1, count = 0, encoding = 0;
        std::int64_t level_bytes = 0;  // of version 2, which does not compress them
        bool is_compressed = true;
    };

    Result<Header> read_header() {
        const std::string head = TRY(read(page_header_bytes_max));
        WireReader in(head);
        detail::ThriftReader reader(in);
        Header page;
        const auto first = [&](int id) {
            if (id == 1 || id == 2) (id == 1 ? page.count : page.encoding) = reader.number();
        };
        const auto second = [&](int id) {
            if (id == 1 || id == 4 || id == 5)
                (id == 1 ? page.count : id == 4 ? page.encoding : page.level_bytes) = reader.number();
            if (id == 7)
                page.is_compressed = (head[head.size() - in.left() - 1] & 15) == 1;  // a flag is in its field's head
        };
        reader.fields([&](int id) {
            if (id == 1 || id == 3) (id == 1 ? page.kind : page.size) = reader.number();
            if (id == 5 || id == 7) reader.fields(first);
            if (id == 8) reader.fields(second);
        });
        offset_ += head.size() - in.left();
        const bool is_known_type = column_.type <= Physical::int64 || column_.type >= Physical::real;
        if (!in.ok() || page.level_bytes < 0 || page.level_bytes > page.size ||
            static_cast<std::uint64_t>(page.size) > any_page_bytes_max || !is_known_type)
            return unreadable_column(column_);
        return page;
    }

    Status read_page() {
        const Header page = TRY(read_header());
        const bool is_dictionary = page.kind == 2,
                   has_boolean_runs = page.encoding == 3 && column_.type == Physical::boolean;
        has_codes_ = page.encoding == 2 || page.encoding == 8 || has_boolean_runs;
        if (!is_dictionary && !((page.kind == 0 || page.kind == 3) && (has_codes_ || page.encoding == 0)))
            return unreadable_column(column_);
        std::string& body = is_dictionary ? dictionary_page_ : page_;
        body = page.size == 0 ? "" : TRY(read(static_cast<std::size_t>(page.size)));
        offset_ += static_cast<std::uint64_t>(page.size);
        level_bytes_ = body.substr(0, static_cast<std::size_t>(page.level_bytes));
        body.erase(0, level_bytes_.size());
        if (page.is_compressed && !body.empty()) body = TRY(inflated(std::move(body)));
        plain_ = WireReader(body);
        booleans_ = 0;
        if (is_dictionary) {
            if (static_cast<std::uint64_t>(page.count) > body.size()) return unreadable_column(column_);
            dictionary_.resize(static_cast<std::size_t>(page.count));
            std::ranges::generate(dictionary_, [this] { return take_plain(); });
            return plain_.ok() ? Status() : unreadable_column(column_);
        }
        left_ = page.count;
        if (!column_.is_required) levels_ = Runs(page.kind == 3 ? std::string_view(level_bytes_) : plain_.bytes(), 1);
        if (has_boolean_runs) {
            dictionary_ = {std::string_view("\0", 1), std::string_view("\1", 1)};
            codes_ = Runs(plain_.bytes(), 1);
        } else if (has_codes_) {
            const unsigned width = plain_.at_end() ? 0 : plain_.u8();
            codes_ = Runs(plain_.take(plain_.left()), width);
        }
        return plain_.ok() ? Status() : unreadable_column(column_);
    }

    const Source& source_;
    const Footer::Column& column_;
    const std::int64_t codec_;
    std::uint64_t offset_;  // of the next page
    std::string dictionary_page_, page_, level_bytes_;
    std::vector<std::string_view> dictionary_;
    // Of page_.
    std::int64_t left_ = 0;
    bool has_codes_ = false;
    Runs levels_{{}, 1}, codes_{{}, 0};
    WireReader plain_{std::string_view()};
    unsigned booleans_ = 0, boolean_bits_ = 0;
};

}  // namespace

Status read_rows(const Source& source, const Footer& footer,
                 const std::function<Status(std::span<const PlainValue>)>& on_row) {
    std::vector<PlainValue> values(footer.columns.size());
    for (const Footer::RowGroup& group : footer.row_groups) {
        std::deque<ColumnValues> columns;
        for (std::size_t c = 0; c < values.size(); c++)
            columns.emplace_back(source, footer.columns[c], group.chunks[c]);
        for (std::size_t row = 0; row < group.rows; row++) {
            for (std::size_t c = 0; c < values.size(); c++)
                values[c] = TRY(columns[c].next());
            TRY(on_row(values));
        }
    }
    return {};
}

}  // namespace weir::parquet

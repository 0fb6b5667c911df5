// The text of an event as searches see it, and the literals that it must contain to pass a condition. They only rule
// events out: the condition itself decides about the others. Private to query/.
//
// pushdown/detail/text_search.cc finds the patterns that a condition needs, and store/regex_literals.h gives their
// literals. The word index and the scan both look for those in this text.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/tables.h"
#include "record/batch.h"
#include "record/schema.h"
#include "store/table_source.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

using Bytes16 = unsigned char __attribute__((vector_size(16)));

inline Bytes16 bytes_at(const char* at) {
    Bytes16 bytes;
    std::memcpy(&bytes, at, sizeof bytes);
    return bytes;
}

// One bit for each byte of a comparison of Bytes16.
std::uint64_t bits_where(auto compared) {
#ifdef __SSE2__
    using Chars = char __attribute__((vector_size(16)));
    return static_cast<unsigned>(__builtin_ia32_pmovmskb128(reinterpret_cast<Chars>(compared)));
#else
    static_assert(std::endian::native == std::endian::little);
    using Halves = std::uint64_t __attribute__((vector_size(16)));
    const Halves bits = (reinterpret_cast<Halves>(compared) & 0x8040201008040201U) * 0x0101010101010101U >> 56;
    return bits[0] | bits[1] << 8;
#endif
}

bool has_literal(std::string_view text, std::string_view literal);  // which is not empty

// A record's value, key and headers, with their case folded. A JSON string with escapes is in it twice, as it was sent
// and decoded, so it does not matter whether a search takes the event for JSON. If it still has escapes then, it is
// decoded once more, as the value of key="..." in a message is.
class SearchedText {
  public:
    static constexpr std::size_t padding_bytes = 64;

    // Valid until the next call, and followed by `padding_bytes` of zeros.
    std::string_view of(const record::Record& record);

  private:
    void add_with_strings(std::string_view bytes);
    void add(std::string_view bytes);

    std::string buffer_, folded_;
    std::size_t size_ = 0;
};

// One folded literal, or else all or any of `parts`. It is as deep as its condition, which the parser limits.
struct Literals {
    std::string text = {};
    bool needs_all = true;
    std::vector<Literals> parts = {};

    bool is_empty() const { return text.empty() && parts.empty(); }  // it rules nothing out
    void require(Literals more);
    bool are_found_by(const auto& finds) const {
        if (!text.empty()) return finds(text);
        for (const Literals& part : parts)
            if (part.are_found_by(finds) != needs_all) return !needs_all;
        return needs_all;
    }
};

// `columns` are the stream's, with the hidden ones. `constant` evaluates SQL, and its errors are this function's.
Result<Literals> literals_of(const sql::TextSearch& search, const record::Schema& schema,
                             const std::vector<store::SourceColumn>& columns,
                             const std::function<Result<OwnedValue>(const std::string&)>& constant);

}  // namespace weir::query

// The JSON operators and functions on vectors. Each distinct document is read once.
#include "query/scan/source_rows.h"
#include "query/scan/vector.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "store/native_functions.h"

#include <algorithm>
#include <string>

namespace weir::query {
namespace {

// Calls `read` with each document that one of `rows` has. It returns the value, or nullopt to give up.
template <class Read>
std::optional<Vector> map_documents(const Vector& documents, const Selection& rows, const Read& read) {
    constexpr Code unread = UINT16_MAX;
    static_assert(parquet::group_rows_max < unread);
    std::vector<Code> results = repeated_code(documents.entries.size(), unread), codes(documents.codes.size());
    results[0] = 0;
    VectorBuilder values(rows.size());
    std::string padded;
    for (const Code row : rows) {
        const Code code = documents.codes[row];
        if (results[code] == unread) {
            if (documents.entry(code).type != store::ValueType::text) return std::nullopt;
            const std::optional<store::Value> value = read(padded_text(documents, code, padded));
            if (!value) return std::nullopt;
            values.add(*value);
            results[code] = values.vector().codes.back();
        }
        codes[row] = results[code];
    }
    Vector out = values.take();
    out.codes = std::move(codes);
    return out;
}

}  // namespace

std::string_view padded_text(const Vector& texts, Code code, std::string& copy) {
    const std::string_view text = texts.text(code);
    const auto behind = static_cast<std::size_t>(texts.bytes.data() + texts.bytes.size() - (text.data() + text.size()));
    if (behind >= record::JsonLookUp::padding_bytes) return text;
    return {copy.assign(text).append(record::JsonLookUp::padding_bytes, '\0').data(), text.size()};
}

bool has_no_json_string(const Vector& documents, const Selection& rows) {
    return std::ranges::none_of(rows, [&documents](Code row) { return documents.at(row).text.starts_with('"'); });
}

std::optional<Vector> read_json_vector(Operation operation, const Vector& documents, const store::Value& path,
                                       const Selection& rows) {
    using Read = std::optional<store::Value>;
    std::string scratch;
    if (operation == Operation::json_length) {
        record::JsonElements elements;
        return map_documents(documents, rows, [&elements](std::string_view json) -> Read {
            if (elements.split(json)) return store::Value::of(std::int64_t{std::ssize(elements.found())});
            // The two checks differ in rare arrays.
            const bool is_other = json.find_first_of("{\"") == 0 && record::is_json(json);
            return is_other ? Read(store::Value::of(std::int64_t{0})) : std::nullopt;
        });
    }
    if (operation == Operation::json_text)
        return map_documents(documents, rows, [&scratch](std::string_view json) -> Read {
            if (!record::is_json(json)) return std::nullopt;
            return store::Value::of(std::string_view(scratch = record::compact_json(json)));
        });
    const bool is_index = path.type == store::ValueType::integer;
    if (!is_index && path.type != store::ValueType::text) return std::nullopt;
    auto ways = store::json_ways(is_index ? std::to_string(path.integer) : std::string(path.text), is_index);
    if (!ways) return std::nullopt;
    return map_documents(documents, rows, [&](std::string_view json) -> Read {
        record::JsonPiece piece;
        for (auto way = ways->begin(); way != ways->end() && piece.kind == record::JsonPiece::Kind::absent; ++way)
            piece = way->find(json);
        if (piece.kind == record::JsonPiece::Kind::malformed) return std::nullopt;
        return operation == Operation::json_part ? store::json_of_piece(piece, scratch)
                                                 : store::value_of_piece(piece, scratch);
    });
}

}  // namespace weir::query

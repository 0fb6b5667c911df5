#include "dialect/envelope.h"

#include "base/json_cursor.h"
#include "dialect/detail/line_writer.h"
#include "record/json_syntax.h"

#include <utility>

namespace weir::dialect {

Result<record::Translated> read_envelopes(std::string_view body, const std::vector<record::JsonStep>& path,
                                          std::size_t bytes_max) {
    if (body.starts_with("\xEF\xBB\xBF")) body.remove_prefix(3);
    LineWriter out(bytes_max, body.size() + record::JsonDecoder::padding_bytes);
    record::JsonLookUp look_up(path);
    for (JsonCursor in(body); !in.at_end() && !out.is_full();) {
        const std::string_view envelope = in.skip();
        if (envelope.empty()) {
            out.refuse(body.substr(in.position()), "the envelope is not complete JSON");
            break;
        }
        if (!record::is_json(envelope)) {
            out.refuse(envelope, "the envelope is not valid JSON");
            continue;
        }
        const record::JsonPiece array = look_up.find(envelope);
        if (array.kind != record::JsonPiece::Kind::array) {
            out.refuse(envelope, "the envelope has no readable array at the path that ?each= names");
            continue;
        }
        JsonCursor elements(array.raw.substr(1));
        for (bool has_more = elements.peek() != ']'; has_more; has_more = elements.take(',')) {
            out.flattened(elements.skip());
            out.end_line();
        }
    }
    return std::move(out).finish();
}

}  // namespace weir::dialect

#include "query/record_values.h"

#include "base/encodings.h"
#include "query/dead_letter_table.h"
#include "record/batch.h"
#include "record/json.h"
#include "record/json_string.h"

namespace weir::query {

store::Value text_or_blob(std::string_view bytes) {
    return is_text(bytes) ? store::Value::of(bytes) : store::Value::of_blob(bytes);
}

std::string headers_json(std::string_view raw) {
    const auto headers = record::read_headers(raw);
    if (!headers) return "[]";
    std::string out = "[";
    for (const record::Header& header : headers.value()) {
        out += out.size() > 1 ? ",[" : "[";
        record::append_json_string(record::is_utf8(header.key) ? header.key : "\uFFFD", out);
        out += ',';
        if (header.value.data() == nullptr) {
            out += "null";
        } else if (is_text(header.value)) {
            record::append_json_string(header.value, out);
        } else {
            out += '"';
            append_base64(out, header.value);
            out += R"(","base64")";
        }
        out += ']';
    }
    return out + "]";
}

}  // namespace weir::query

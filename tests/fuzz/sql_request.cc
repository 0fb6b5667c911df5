// Any bytes as what the URL and the JSON body of POST /v1/sql ask for. What is read is written in one plain way, and
// read again to the same; a body that is taken is JSON to the door's own checker, too. Input: what stands behind the
// URL's '?', up to the first line end, then the body.
#include "http/detail/sql_request.h"

#include "base/json_text.h"
#include "base/number_text.h"
#include "http/detail/routes.h"
#include "record/json_syntax.h"
#include "require.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;
using namespace weir::http;

namespace {

std::string escaped(std::string_view text) {
    std::string out;
    for (const char c : text) {
        out += '%';
        out += "0123456789abcdef"[static_cast<unsigned char>(c) >> 4];
        out += "0123456789ABCDEF"[static_cast<unsigned char>(c) & 15];
    }
    return out;
}

void check_url(std::string_view text) {
    if (text.find('\0') != std::string_view::npos) return;  // no request line has one
    require(match_route("GET", text).parameter.find('\0') == std::string::npos);
    const auto read = parse_query(text);
    if (!read) return;
    std::string plain;
    for (const auto& [name, value] : read.value()) {
        require((name + value).find('\0') == std::string::npos);
        plain += escaped(name) + '=' + escaped(value) + '&';
    }
    require(parse_query(plain).value() == read.value());
}

std::string body_of(const SqlRequest& request) {
    std::string out = "{";
    append_member(out, "query", request.statement);
    append_member(out, "timeout_ms", request.timeout_ms);
    append_member(out, "max_rows", request.rows_max);
    std::string index;
    for (const ShardIndex& one : request.min_index)
        index += (index.empty() ? "" : ",") + index_text(one.shard, one.index);
    if (!index.empty()) append_member(out, "min_index", index);
    append_name(out, "params");
    out += '[';
    for (const query::OwnedValue& value : request.parameters) {
        append_comma(out);
        if (value.type == store::ValueType::integer) append_integer(out, value.integer);
        if (value.type == store::ValueType::real) append_json_real(out, value.real);
        if (value.type == store::ValueType::text) append_json_string(out, value.text);
        if (value.type == store::ValueType::null) out += "null";
    }
    return out + "]}";
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const std::string_view url = text.substr(0, text.find('\n'));
    const std::string_view body = text.substr(std::min(url.size() + 1, size));
    check_url(url);
    const auto read = read_sql_request("application/json", body, {});
    if (!read) {
        require(!read.error().detail.empty());
        return 0;
    }
    require(record::is_json(body.substr(body.starts_with("\xEF\xBB\xBF") ? 3 : 0)));
    require(read.value().timeout_ms > 0 && read.value().rows_max > 0);
    const std::string plain = body_of(read.value());
    const auto again = read_sql_request("application/json", plain, {});
    require(again.has_value() && again.value().parameters.size() == read.value().parameters.size());
    require(body_of(again.value()) == plain);
    return 0;
}

#include "http/routes/page_route.h"

#include "base/ascii.h"
#include "base/check.h"
#include "http/access_rules.h"
#include "http/detail/media_type.h"
#include "page/page.h"
#include "record/inflate.h"

#include <algorithm>
#include <string>

namespace weir::http {
namespace {

constexpr std::string_view assets = "/assets/";
constexpr std::string_view placeholder = "@assets@";  // in index.html, where the folder of the files belongs

// No inline script or style, and nothing from elsewhere; what is shown is text, never markup (trusted types).
constexpr std::string_view policy =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors ";
constexpr std::string_view policy_end =
    "; require-trusted-types-for 'script'\r\n"
    "Cross-Origin-Opener-Policy: same-origin\r\n";
constexpr std::string_view fences =
    "X-Content-Type-Options: nosniff\r\n"
    "Referrer-Policy: no-referrer\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n";

bool takes_gzip(std::string_view accept_encoding) {
    return is_accepted(accept_encoding, "gzip") || is_accepted(accept_encoding, "*");
}

// From `path` to the folder of this version's files.
std::string folder_of(const RequestHead& head, std::string_view path) {
    std::string out;
    if (is_plain_path(head.forwarded_prefix)) {
        out = head.forwarded_prefix.substr(0, head.forwarded_prefix.find_last_not_of('/') + 1);
        out += '/';
    } else {
        for (std::size_t i = std::min<std::size_t>(1, path.size()); i < path.size(); ++i)
            if (path[i] == '/') out += "../";
    }
    return concat(out, assets.substr(1), page::version(), '/');
}

std::string inflated(const page::File& file) {
    auto bytes = record::gunzip(file.gzip, file.size);
    CHECK(bytes && bytes.value().size() == file.size);  // our own bytes
    return std::move(bytes.value());
}

}  // namespace

bool is_plain_path(std::string_view prefix) {
    return prefix.size() < 200 && prefix.starts_with('/') && !prefix.starts_with("//") && is_word_with(prefix, "/-_.~");
}

std::string with_replaced(std::string text, std::string_view mark, std::string_view value) {
    for (std::size_t at = text.find(mark); at != std::string::npos; at = text.find(mark, at + value.size()))
        text.replace(at, mark.size(), value);
    return text;
}

bool wants_html(std::string_view accept) {
    return is_accepted(accept, "text/html");
}

Answer page_shell(const RequestHead& head, std::string_view path, std::string_view ancestors) {
    const std::string folder = folder_of(head, path);
    const std::string tag = concat('"', page::version(), '"');
    const std::string fields = concat("Cache-Control: no-cache\r\nVary: Accept, X-Forwarded-Prefix\r\nETag: ", tag,
                                      "\r\n", policy, ancestors, policy_end, fences);
    if (head.if_none_match.find(tag) != std::string_view::npos)
        return {.status = 304, .content_type = {}, .headers = fields};
    const page::File* index = page::find("index.html");
    CHECK(index != nullptr);
    return {.content_type = "text/html; charset=utf-8",
            .headers = fields,
            .body = with_replaced(inflated(*index), placeholder, folder)};
}

Answer api_description(std::string_view version) {
    const page::File* file = page::find("openapi.json");
    CHECK(file != nullptr);
    return {.content_type = file->content_type, .body = with_replaced(inflated(*file), "@version@", version)};
}

Answer page_asset(const RequestHead& head, std::string_view path) {
    CHECK(path.starts_with(assets));
    path.remove_prefix(assets.size());
    const std::size_t slash = path.find('/');
    const page::File* file = nullptr;
    if (path.substr(0, slash) == page::version() && slash != std::string_view::npos)
        file = page::find(path.substr(slash + 1));
    if (file == nullptr)
        return refused({Errc::not_found, "the page has no such file; reload the page if the server was upgraded"});
    const std::string fields =
        concat("Cache-Control: public, max-age=31536000, immutable\r\nVary: Accept-Encoding\r\n", fences);
    if (!takes_gzip(head.accept_encoding)) return {200, file->content_type, fields, inflated(*file)};
    return {200, file->content_type, fields + "Content-Encoding: gzip\r\n", std::string(file->gzip)};
}

}  // namespace weir::http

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

// No inline script or style, nothing from elsewhere, no frame; what is shown is text, never markup (trusted types).
constexpr std::string_view policy =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'\r\n"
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
    out += assets.substr(1);
    out += page::version();
    return out + '/';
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

bool wants_html(std::string_view accept) {
    return is_accepted(accept, "text/html");
}

Answer page_shell(const RequestHead& head, std::string_view path) {
    const std::string folder = folder_of(head, path);
    const std::string tag = '"' + std::string(page::version()) + '"';
    Answer answer{.status = 200, .content_type = "text/html; charset=utf-8", .headers = {}, .body = {}};
    answer.headers = "Cache-Control: no-cache\r\nVary: Accept, X-Forwarded-Prefix\r\nETag: " + tag + "\r\n";
    answer.headers += policy;
    answer.headers += fences;
    if (head.if_none_match.find(tag) != std::string_view::npos) {
        answer.status = 304;
        answer.content_type = {};
        return answer;
    }
    const page::File* index = page::find("index.html");
    CHECK(index != nullptr);
    answer.body = inflated(*index);
    for (std::size_t at = answer.body.find(placeholder); at != std::string::npos; at = answer.body.find(placeholder))
        answer.body.replace(at, placeholder.size(), folder);
    return answer;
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
    Answer answer{.status = 200, .content_type = file->content_type, .headers = {}, .body = {}};
    answer.headers = "Cache-Control: public, max-age=31536000, immutable\r\nVary: Accept-Encoding\r\n";
    answer.headers += fences;
    if (takes_gzip(head.accept_encoding)) {
        answer.headers += "Content-Encoding: gzip\r\n";
        answer.body = file->gzip;
    } else {
        answer.body = inflated(*file);
    }
    return answer;
}

}  // namespace weir::http

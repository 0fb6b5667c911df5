// The page and its files, as the door answers them.
//
//   GET /, /streams, /s/orders, ...     the shell (index.html), which becomes that view in the browser
//   GET /strems                         the same with 404, to a browser: there it says so, with ways on
//   GET /assets/VERSION/app.js          a file of the page; its address names the version, so it never changes
//
// Addresses in the shell are relative, and the page finds its prefix from where its script came from. So a proxy that
// removes a prefix needs no configuration, and nothing of a request becomes markup. X-Forwarded-Prefix is read for the
// one case that this leaves: the prefix without its last slash.
//
// Nothing in them tells what the server holds, so they ask for no key: what they show they fetch from the API.
#pragma once

#include "http/detail/parser.h"
#include "http/detail/problem.h"

#include <string_view>

namespace weir::http {

std::string with_replaced(std::string text, std::string_view mark, std::string_view value);  // at each `mark`
// Whether this client shows HTML: who asks for `/` without saying so gets text.
bool wants_html(std::string_view accept);
// The shell at `path`. Addresses in it are relative, so it works below any prefix that a proxy takes away; where the
// proxy tells the prefix (X-Forwarded-Prefix), also at the prefix without its last slash.
// `ancestors`: the origins that may show it in a frame, as a Content-Security-Policy lists them.
Answer page_shell(const RequestHead& head, std::string_view path, std::string_view ancestors = "'none'");
// A file; `path` is "/assets/VERSION/NAME". Another version, or no such name: 404.
Answer page_asset(const RequestHead& head, std::string_view path);
// The OpenAPI description, which is built with the page from web-ui/api/. `version` is the program's.
Answer api_description(std::string_view version);

}  // namespace weir::http

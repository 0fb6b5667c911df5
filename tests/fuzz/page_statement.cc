// Any text as a statement that may run in the server's own process. What passes has nothing but names, comparisons and
// literals; its text with the literals back in their places passes again, and comes to the same.
#include "binder/tokens.h"
#include "query/short_reads.h"
#include "require.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;
using namespace weir::query;

namespace {

std::string written(const OwnedValue& literal) {
    if (literal.type == store::ValueType::integer) return std::to_string(literal.integer);
    require(literal.type == store::ValueType::text);
    std::string out = "'";
    for (const char c : literal.text)
        out += c == '\'' ? "''" : std::string(1, c);
    return out + '\'';
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const auto page = parse_page_statement({reinterpret_cast<const char*>(data), size});
    if (!page) return 0;
    require(!page->table.empty() && (page->literals.empty() || page->compared.size() == page->literals.size()));
    const auto tokens = sql::tokenize(page->text);
    std::string whole;
    std::size_t from = 0, used = 0;
    for (const sql::Token& token : tokens.value()) {
        constexpr std::string_view harmless[] = {"*", ",", "=", "<", ">", "<=", ">=", ";"};
        require(token.kind != sql::TokenKind::op || std::ranges::find(harmless, token.text) != std::end(harmless));
        if (token.kind != sql::TokenKind::parameter || page->literals.empty()) continue;
        whole += page->text.substr(from, token.position - from) + written(page->literals.at(used++));
        from = token.end();
    }
    require(used == page->literals.size());
    whole += page->text.substr(from);
    const auto again = parse_page_statement(whole);
    require(again && again->table == page->table && again->text == page->text && again->compared == page->compared);
    require(std::ranges::equal(again->literals, page->literals, {}, written, written));
    return 0;
}

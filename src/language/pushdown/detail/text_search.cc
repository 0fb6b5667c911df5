// Finds the searches for text without which a condition cannot hold.
#include "base/ascii.h"
#include "pushdown/detail/scan_terms.h"
#include "types/words.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

bool is_written_false(ScanNode node) {
    return (node->kind == syntax::Kind::number && node->text == "0") ||
           (node->path.size() == 1 && same_word(node->path[0].text, "false"));
}

// Completes `search` if it looks for a constant in nothing but columns.
TextSearch search_in(ScanTerms& terms, TextSearch search, ScanNode sought, std::span<const ScanNode> places) {
    if (!terms.is_constant(sought)) return {};
    for (ScanNode place : places) {
        if (place->is_call("log_message") && place->args.size() == 1 && !search.decodes) {
            search.decodes = search.is_in_field = true;
            place = scan_node(place->args[0]);
        }
        if (terms[place].column == ScanTerms::none) return {};
        search.columns.push_back(terms[place].column);
    }
    search.constant = terms.text(sought);
    return search;
}

}  // namespace

// Recurses as deep as the condition is, which the parser limits.
TextSearch text_search_of(ScanTerms& terms, ScanNode node) {
    using SearchKind = TextSearch::Kind;
    const std::vector<ScanNode> operands = operands_of(node);
    const std::span sides(operands);
    if (node->kind == syntax::Kind::all_of || node->kind == syntax::Kind::any_of) {
        TextSearch joined{node->kind == syntax::Kind::all_of ? SearchKind::all_of : SearchKind::any_of};
        for (const ScanNode side : sides) {
            TextSearch part = text_search_of(terms, side);
            if (part.is_empty() && joined.kind == SearchKind::any_of) return {};
            if (!part.is_empty()) joined.parts.push_back(std::move(part));
        }
        return joined;
    }
    if (sides.size() < 2) return {};
    if (node->is_call("coalesce") && sides.size() == 2 && terms.is_constant(sides[1]) && is_written_false(sides[1]))
        return text_search_of(terms, sides[0]);
    if (node->is_call("weir_has_word") || node->is_call("weir_has_any_text"))
        return search_in(terms, {.kind = SearchKind::pattern, .decodes = true}, sides[0], sides.subspan(1));
    if (node->is_call("weir_has_field") && sides.size() > 3 && sides[1]->kind == syntax::Kind::string &&
        types::has_word("is term = has", sides[1]->text)) {
        const SearchKind kind = sides[1]->text == "has" ? SearchKind::pattern : SearchKind::value;
        return search_in(terms, {.kind = kind, .decodes = true, .is_in_field = true}, sides[2], sides.subspan(3));
    }
    // Other flags may be wrong, and skipped rows would hide that error.
    if (sides.size() > 2 && (sides[2]->kind != syntax::Kind::string || sides[2]->text != "i")) return {};
    const bool decodes = node->is_call("json_regexp_like");
    if (!decodes && !node->is_call("regexp_like")) return {};
    return search_in(terms, {.kind = SearchKind::pattern, .decodes = decodes}, sides[1], sides.first(1));
}

}  // namespace weir::sql

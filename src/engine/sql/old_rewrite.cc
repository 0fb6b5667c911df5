#include "sql/old_rewrite.h"

#include "sql/detail/comparisons.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/meanings.h"
#include "sql/detail/operands.h"
#include "sql/detail/scopes.h"
#include "sql/detail/translate.h"
#include "sql/tokens.h"

#include <utility>
#include <vector>

namespace weir::sql::old {
namespace {

Error at_origin(Error error, const Places& places) {
    if (error.position >= 0) error.position = origin_of(places, error.position);
    return error;
}

// The first two steps of SEMANTICS 3. `scopes_of` makes the Scopes of a Cursor.
template <class ScopesOf>
Result<Translated> with_meanings(std::string_view text, const ScopesOf& scopes_of, std::vector<std::string>& warnings) {
    const Translated first = TRY(translate(text));
    const auto convert = [&]() -> Result<Translated> {
        const Cursor cursor(TRY(tokenize(first.text)));
        const Scopes scopes = TRY(scopes_of(cursor));
        std::vector<Edit> edits;
        TRY(convert_by_type(cursor, scopes, edits, warnings));
        keep_names(first.text, cursor, scopes, edits);
        Places places;
        std::string converted = apply_edits(first.text, 0, first.text.size(), edits, &places);
        return Translated{std::move(converted), through(places, first.places)};
    };
    auto second = convert();
    if (!second) return at_origin(std::move(second).error(), first.places);
    return second;
}

}  // namespace

std::string expression_type(const std::string& text, const TableShape& shape, int semantics) {
    const auto scopes_of = [&shape](const Cursor& cursor) { return Scopes::of_expression(cursor, shape); };
    std::vector<std::string> unread;
    const auto translated =
        semantics >= 3 ? with_meanings(text, scopes_of, unread) : Result<Translated>(Translated{text, {}});
    if (!translated) return {};
    auto tokens = tokenize(translated.value().text);
    if (!tokens) return {};
    const Cursor cursor(std::move(tokens).value());
    const auto scopes = scopes_of(cursor);
    if (!scopes) return {};
    const Operands operands(cursor, scopes.value());
    return operands.count() > 0 ? operands.type_of({0, operands.count()}) : std::string();
}

Result<std::string> rewrite_expression(std::string_view text, const TableShape& shape, Places* places, int semantics) {
    const auto scopes_of = [&shape](const Cursor& cursor) { return Scopes::of_expression(cursor, shape); };
    std::vector<std::string> unread;  // a definition has no warnings
    Translated meant{std::string(text), {{0, 0}}};
    if (semantics >= 3) meant = TRY(with_meanings(text, scopes_of, unread));
    const Cursor cursor(TRY(tokenize(meant.text)));
    const Scopes scopes = TRY(scopes_of(cursor));
    std::vector<Edit> edits;
    if (auto converted = convert_compared(cursor, scopes, semantics, edits, unread); !converted)
        return at_origin(std::move(converted).error(), meant.places);
    Places inner;
    std::string out = apply_edits(meant.text, 0, meant.text.size(), edits, &inner);
    if (places != nullptr) *places = through(inner, meant.places);
    return out;
}

}  // namespace weir::sql::old

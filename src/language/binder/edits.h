// Replacements in a statement's text.
#pragma once

#include "binder/places.h"
#include "binder/tokens.h"
#include "syntax/tree.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// One replacement in the user's text: bytes [from, to) become `text`.
struct Edit {
    // Of edits at one place: what ends there before what begins there.
    enum class Order : unsigned char { closes, names, closes_query, opens } order = Order::opens;
    std::size_t from = 0;
    std::size_t to = 0;
    std::string text;
};

// A column without a name is called by its text, which is the user's and not what became of it: where an edit changes
// one, its text as it was becomes its name, unless an edit names it.
void keep_names(const syntax::Tree& tree, std::vector<Edit>& edits);
// The same for a text that is stored, where `t.a` keeps the name `a`. Without `names_all`, it leaves out the subqueries
// of expressions, whose names nothing reads.
void keep_item_names(const syntax::Tree& tree, std::vector<Edit>& edits, bool names_all);

Edit replacing(const syntax::Tree& tree, TokenSpan span, std::string text);
// Gives each parameter the number that SQLite would, so that it can move.
std::vector<Edit> number_parameters(const syntax::Tree& tree);

// Bytes [from, to) of `text` with the edits, in order of place; one within another is left out. What were two tokens
// without a space between them stays two.
Placed apply_edits(std::string_view text, std::size_t from, std::size_t to, std::vector<Edit>& edits);
// The same for all of a text. The result's places are in what that text was made from.
Placed apply_edits(const Placed& text, std::vector<Edit>& edits);

}  // namespace weir::sql

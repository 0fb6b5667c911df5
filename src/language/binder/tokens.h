// The tokenizer under this room's name, for those who read or write statements.
#pragma once

#include "syntax/tokens.h"

namespace weir::sql {

using syntax::bad_token_reason;
using syntax::error_at;
using syntax::find_named;
using syntax::first_word;
using syntax::format_size;
using syntax::has_operator;
using syntax::names_in;
using syntax::next_token;
using syntax::only_token;
using syntax::parameters_in;
using syntax::parse_size_bytes;
using syntax::place_of;
using syntax::quote_string;
using syntax::quoted_if_needed;
using syntax::quoted_name;
using syntax::run_together;
using syntax::same_word;
using syntax::Token;
using syntax::token_value;
using syntax::tokenize;
using syntax::TokenKind;
using syntax::TokenSpan;

}  // namespace weir::sql

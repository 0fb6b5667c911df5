// The search language, and the conditions that search('...') stands for. How a term is read depends only on its form
// and on the relation's definition, never on its events. Of a search's text, only string and number literals reach SQL.
//
//   search/terms.cc       text to terms and operators
//   search/conditions.cc  those to SQL
//   looser_readings.h     other spellings, for the warning about a near miss
//   search_calls.cc       the calls in a query or an expression
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"
#include "base/warning.h"
#include "binder/rewrite.h"
#include "record/stream.h"

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// What a year or a month without a day means in a term (periods.h).
enum class Periods : std::uint8_t {
    whole,    // the whole year or month
    as_text,  // as before SEMANTICS 10: text that sorts before every day of the period
};
inline Periods periods_of(int semantics) {
    return semantics == 0 || semantics >= since::whole_periods ? Periods::whole : Periods::as_text;
}

// How one term was read.
struct SearchTerm {
    std::size_t from = 0, to = 0;  // bytes of the search
    std::string_view kind = {};    // word, phrase, pattern, field or level
    std::string field = {};
    bool is_negated = false;
    std::string meaning = {};
    std::vector<std::string> highlights = {};
    std::string member = {};  // the name that it looks for in each event, which a sample may not know
    std::string warning = {};
    bool may_match = false;  // despite its warning, because of how some events are stored
};

struct Search {
    std::string sql;
    bool may_be_null = false;  // which means that it does not match
    std::vector<SearchTerm> terms = {};
};

// It reads only the columns of `shape`, each with `prefix` before it. Errors: invalid_argument.
Result<Search> compile_search(std::string_view text, const TableShape& shape, const std::string& prefix = {});

// The SQL that reads these parts of a row. Empty: the relation does not have it.
struct LogSql {
    std::string event, level, message;
    std::string level_column, message_column;  // names
};
LogSql log_sql(const TableShape& shape, const std::string& prefix = {});

std::vector<FieldColumn> field_columns(const record::Schema& schema);
std::string field_name(const std::vector<record::PathStep>& path);  // "items[0].sku"

struct ExpandedSearches {
    Placed text;  // its parameters have their numbers
    std::vector<Member> members = {};
    Warnings warnings = {};
    std::vector<Member> excluded = {};  // the fields under NOT that are no columns
    bool has_parameter = false;         // as the text of a search
    std::vector<CalledSearch> searches = {};
};

// Replaces each search() by its condition. `is_view`: the query is that of a materialized view.
// Errors: invalid_argument, also for a search that is a parameter.
Result<ExpandedSearches> write_searches(const Placed& query, const FindShape& find, bool is_view = false,
                                        Periods periods = Periods::whole);

}  // namespace weir::sql

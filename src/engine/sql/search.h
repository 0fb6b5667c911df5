// The search language, and the conditions that search('...') stands for. How a term is read depends only on its form
// and on the relation's definition, never on its events. Of a search's text, only string and number literals reach SQL.
//
//   search/terms.cc       text to terms and operators
//   search/conditions.cc  those to SQL
//   search/calls.cc       the calls in a query or a flow
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/joined_row.h"
#include "sql/rewrite.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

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
    std::vector<std::string> warnings = {};
    std::vector<Member> excluded = {};  // the fields under NOT that are no columns
    bool has_parameter = false;         // as the text of a search
};

// These replace each search() by its condition, which is what a flow stores. Errors: invalid_argument.
Status write_searches(FlowQuery& query, const FindStream& find);
Status write_searches(CreateView& view, const FindStream& find);
Result<ExpandedSearches> write_searches(const Placed& query, const FindShape& find);

// A flow that calls a function of search() sees _key, _headers and _value as three more columns of its streams. These
// return what such a flow is planned with, and change nothing for other flows.
FindStream with_record_columns(const FlowQuery& query, const FindStream& find);
FindStream with_record_columns(const CreateView& view, const FindStream& find);
record::Stream with_record_columns(const CreateView& view, record::Stream stream);

}  // namespace weir::sql

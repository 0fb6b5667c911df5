// Warnings of the statements that put one stream or view in the place of another: a copy, SWAP, OR REPLACE
// and REBUILD. Each is asked before its statement changes anything. A query of theirs that fails does not stop the
// statement.
#pragma once

#include "base/warning.h"
#include "record/stream.h"
#include "statement/detail/run.h"

#include <string>
#include <vector>

namespace weir::statement {

// `shown` are the columns of SELECT * FROM `source`, which may be in another shard.
Warnings copy_warnings(const Run& run, const record::Stream& target, const std::string& source,
                       const std::vector<query::QueryColumn>& shown);

// Errors: conflict, if a name would lose a mask that the statement does not drop.
Result<Warnings> check_swap(const Run& run, const sql::AlterStream& alter);

// Errors: conflict, if OR REPLACE gives a derived stream or table another SELECT after it has read events, and does not
// say what becomes of those. It takes REBUILD out of `next` if the SELECT stays, so a script can run twice.
Status check_new_select(const Run& run, const catalog::CatalogSnapshot& present, const record::Stream& stream,
                        sql::CreateStream& next);

// Errors: conflict, if the view has joined its events on arrival with rows that have changed since, and would join them
// again. `next`: the statement of OR REPLACE, or null for REBUILD.
Status check_same_partners(const Run& run, const std::string& view_name, const sql::CreateView* next = nullptr);

Warnings replaced_view_warnings(const Run& run, const std::string& name);

// This one is asked afterwards, because apply decides from when on a new column counts.
Warnings partial_column_warnings(const Run& run, const sql::AlterView& alter);

}  // namespace weir::statement

// The schema registry as a query sees it, from view.db inside the query's snapshot.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "query/tables.h"
#include "record/registered_schemas.h"
#include "sql/stream_scope.h"
#include "store/reader.h"

#include <memory>
#include <vector>

namespace weir::query {

// What record::Schema::registered is for this stream.
Result<std::shared_ptr<const record::RegisteredSchemas>> read_stream_schemas(store::Reader& reader, ObjectId stream);

// The rows of sys.schemas: subject, version, id, type, deleted, created_at, schema.
Result<std::vector<std::vector<OwnedValue>>> read_schema_rows(store::Reader& reader, const sql::StreamScope& scope);

}  // namespace weir::query

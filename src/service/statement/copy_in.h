// COPY FROM: any number of rows go into one stream or table, a batch at a time. Each row becomes an event as in an
// INSERT, and each batch is committed by itself. The query log lists the whole as one statement.
//
// Owner: one thread at a time. open() and store() block.
#pragma once

#include "auth/authenticator.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/warning.h"
#include "query/query_log.h"
#include "statement/context.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::statement {

struct CopyTarget {
    std::string stream;
    std::vector<std::string> columns;
    std::string time_zone = {};   // as in Request
    ObjectId id = {};             // CopyIn finds it
    bool needs_new_keys = false;  // a row must not replace one of a table
};

class CopyIn {
  public:
    // `context` and `caller` outlive it.
    CopyIn(const Context& context, const auth::Caller& caller, CopyTarget target);
    ~CopyIn();

    // Checks the caller's rights and the columns. Errors: those of an INSERT.
    Status open();
    // `values` has whole rows (packed_values.h). Errors: overloaded (nothing was stored, so try again later);
    // invalid_argument (a row was rejected, and so the batch); already_exists (so has a key that is not
    // new); cancelled; those of ingest.
    Status store(const std::string& values);
    // Returns the warnings.
    Result<Warnings> finish();
    void fail(Error error);  // for the query log, if it has not ended yet

    std::int64_t done() const { return stored_ + duplicates_; }  // the rows of the committed batches
    std::int64_t stored() const { return stored_; }

  private:
    const Context& context_;
    const auth::Caller& caller_;
    CopyTarget target_;
    ShardId shard_;
    query::QueryLog::Running listed_;
    std::int64_t stored_ = 0, duplicates_ = 0;
    Warnings warnings_;
    bool is_audited_ = false, has_ended_ = false;
};

}  // namespace weir::statement

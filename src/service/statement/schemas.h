// The schema registry lives in shard 0. Every other shard copies its schemas and subjects into its own log, where a
// version reaches streams just as it does in shard 0 (apply/defining/stream_schemas.cc).
//
// A shard copies when shard 0 tells it of a change, and every two seconds in case it missed one. These functions block.
#pragma once

#include "base/result.h"
#include "os/inbox.h"
#include "statement/context.h"

#include <string>
#include <string_view>
#include <thread>

namespace weir::statement {

// In shard 0, after a request that may have changed `subject`: returns when the shards that answer have the change.
// Errors: not_leader, if the stream that the subject is named after is in a shard that does not.
Status spread_schemas(const Context& context, std::string_view subject);
// Does nothing in shard 0. Errors: not_leader, and those of Catalog::put_object().
Status copy_schemas(const Context& context);
Result<std::string> answer_schemas(const Context& context, std::string_view bytes);

// The thread weir-schemas, which copies while this node leads a shard other than shard 0.
class SchemaCopier {
  public:
    SchemaCopier(const Context& context, std::string node);  // `context` outlives it
    ~SchemaCopier() { stop_.close(); }

  private:
    os::Inbox<bool> stop_{0};
    std::jthread thread_;
};

}  // namespace weir::statement

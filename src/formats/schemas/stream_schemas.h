// The schemas by which one stream reads its values. Each is compiled when a record first needs it.
#pragma once

#include "record/registered_schemas.h"
#include "schemas/schema.h"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::schemas {

struct StreamVersion {
    std::int32_t id = 0;
    Source source;
    // By partition: the first offset that it applies to. Partitions beyond the list begin at 0.
    std::vector<std::int64_t> from = {};
    bool is_retired = false;  // the stream's subject no longer has it: it decodes records, but none is valid by it
    std::vector<std::uint32_t> null_columns = {};  // by their numbers: see RegisteredSchemas::would_misread()
};

// `latest`: the id that validates events which name none; 0: all versions were deleted.
std::shared_ptr<const record::RegisteredSchemas> make_stream_schemas(std::string subject, std::int32_t latest,
                                                                     std::vector<StreamVersion> versions);

}  // namespace weir::schemas

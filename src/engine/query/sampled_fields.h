// The fields that a stream's sample has (durable/field_sampler.h), under the names that a search gives them. Each node
// has its own sample, so only warnings and suggestions may depend on it.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "store/reader.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

struct SampledField {
    std::string name;
    std::string path;       // of a member; empty: it is a pair, the key or a header
    std::string_view type;  // the SQL type that holds its values. Empty: it is an object whose members are listed
    double share = 0;
};

// The most frequent come first.
Result<std::vector<SampledField>> sampled_fields(store::Reader& reader, ObjectId stream);

struct UnknownField {
    std::string warning;
    std::string suggestion;  // may be empty
};
// Nothing: the sample has this field, or cannot tell.
std::optional<UnknownField> unknown_field(const record::Stream& stream, const std::vector<SampledField>& sample,
                                          const std::string& name);

}  // namespace weir::query

// The sinks with RETURNING INTO, for the code below connect/ that follows the lineage of their answers.
// connect/detail/model.cc writes the stored text.
#pragma once

#include "base/ids.h"
#include "definitions/catalog_kind.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::apply {

struct AnsweringSink {
    std::string name;
    ObjectId input, answers;

    bool operator==(const AnsweringSink&) const = default;
};

// Returns all such sinks, or only those that fill `answers`.
std::vector<AnsweringSink> answering_sinks(const ObjectMap& objects, std::optional<ObjectId> answers = std::nullopt);

}  // namespace weir::apply

#include "definitions/answering_sinks.h"

#include "base/json.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>

namespace weir::apply {

std::vector<AnsweringSink> answering_sinks(const ObjectMap& objects, std::optional<ObjectId> answers) {
    constexpr std::size_t text_member = 2;  // of kinds/revised.cc
    const std::string digits = answers ? concat(answers->packed()) : "";
    std::vector<AnsweringSink> sinks;
    for (const auto& named : objects_of(objects, *find_catalog_kind("connector"))) {
        const std::string& text = named.second->body[text_member];
        if (text.find(digits) == std::string::npos) continue;  // saves parsing the others
        const Json stored = json_or_null<Json>(text);
        const std::uint64_t filled = stored.is_object() ? stored.value("answers_id", std::uint64_t{0}) : 0;
        if (filled == 0 || (answers && answers->packed() != filled)) continue;
        sinks.push_back({std::string(named.first), ObjectId::from_packed(stored.value("relation_id", std::uint64_t{0})),
                         ObjectId::from_packed(filled)});
    }
    return sinks;
}

}  // namespace weir::apply

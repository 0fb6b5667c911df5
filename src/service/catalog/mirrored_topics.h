// What the other rooms must know of a source that mirrors Kafka topics (connect/detail/topic_mirrors.h). These are
// catalog objects of the kind connector_state with the source's id, so they go when the source is dropped.
//
//   topic.NAME          a TopicMark. It is stored before the stream is created, so no local event can come first.
//                       Kafka's first offsets may follow it (definitions/kept_offsets.h)
//   group.ID.RANDOM     a request for the newest position of the group in its text
//   promote.ID.RANDOM   a request to promote the topics in its text, one pattern in each line. A line
//                       `accepted_loss_line` may come first
//
// The source answers a request with revision 2, whose text is empty or says why it has failed. The caller drops it.
#pragma once

#include "catalog/catalog.h"

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::catalog {

inline constexpr const char* connector_state_kind = "connector_state";
inline constexpr std::string_view topic_mark_prefix = "topic.";
inline constexpr std::string_view group_request_prefix = "group.", promote_request_prefix = "promote.";
inline constexpr std::string_view accepted_loss_line = "accept loss\n";  // no topic has a space
inline constexpr std::size_t group_requests_max = 1000;

struct TopicMark {
    std::string source_id, source;
    bool is_closed = true;  // to local writers
    bool has_groups = false;

    std::string text() const;
};
std::optional<TopicMark> find_topic_mark(const CatalogSnapshot& present, std::string_view topic);
std::vector<apply::NamedObject> states_with_prefix(const apply::ObjectMap& objects, std::string_view prefix);

// Errors: recovering, which clients retry, while a source mirrors the topic.
Status check_topic_is_open(const CatalogSnapshot& present, std::string_view topic);
// The same for the mirror of a database's table. Errors: conflict.
Status check_not_mirror(const Catalog& catalog, const record::Stream& stream);
// Returns what makes a stream change or leave out records, such as "a MASK", or null if it stores them as they are.
const char* obstacle_to_mirroring(const record::Schema& schema);

}  // namespace weir::catalog

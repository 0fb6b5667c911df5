#include "catalog/mirrored_topics.h"

#include "binder/tokens.h"
#include "definitions/kept_offsets.h"
#include "record/now_default.h"

namespace weir::catalog {

std::string TopicMark::text() const {
    return concat(is_closed ? 'c' : '-', has_groups ? 'g' : '-', source);
}

std::optional<TopicMark> find_topic_mark(const CatalogSnapshot& present, std::string_view topic) {
    if (present.objects == nullptr) return std::nullopt;
    const Revised mark = find_object(*present.objects, connector_state_kind, concat(topic_mark_prefix, topic));
    if (mark.text.size() < 2) return std::nullopt;
    return TopicMark{mark.id, mark.text.substr(0, mark.text.find(apply::kept_offsets_separator)).substr(2),
                     mark.text[0] == 'c', mark.text[1] == 'g'};
}

std::vector<apply::NamedObject> states_with_prefix(const apply::ObjectMap& objects, std::string_view prefix) {
    std::vector<apply::NamedObject> found;
    for (auto at = objects.lower_bound({connector_state_kind, std::string(prefix)});
         at != objects.end() && at->first.first == connector_state_kind && at->first.second.starts_with(prefix); ++at)
        found.push_back(*at);
    return found;
}

Status check_topic_is_open(const CatalogSnapshot& present, std::string_view topic) {
    const std::optional<TopicMark> mark = find_topic_mark(present, topic);
    if (!mark || !mark->is_closed) return {};
    return make_error(Errc::recovering, "source ", mark->source, " still mirrors ", topic,
                      " from Kafka. Try again after ALTER SOURCE ", sql::quoted_if_needed(mark->source), " PROMOTE ",
                      sql::quote_string(topic));
}

Status check_not_mirror(const Catalog& catalog, const record::Stream& stream) {
    if (!stream.is_table() || !catalog.is_mirror || !catalog.is_mirror(*catalog.snapshot(), stream.id)) return {};
    return make_error(Errc::conflict, stream.name,
                      " is a mirror, so only its source writes to it: change the row in the source's database, or "
                      "keep your own rows in another table");
}

const char* obstacle_to_mirroring(const record::Schema& schema) {
    if (!schema.keeps_all()) return "an ON ERROR other than KEEP";
    if (!schema.dedup_key.empty()) return "a DEDUP KEY";
    if (!schema.masks.empty()) return "a MASK";
    if (record::has_now_defaults(schema)) return "a DEFAULT now()";
    const bool keeps_times =
        schema.event_time >= 0 &&
        schema.columns[static_cast<std::size_t>(schema.event_time)].source == record::ColumnSource::timestamp;
    return keeps_times ? nullptr : "an EVENT TIME that is not FROM TIMESTAMP";
}

}  // namespace weir::catalog
